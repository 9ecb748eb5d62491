// Runs the playground's code runtime in a Node worker. It has no isolation: sandbox.test.mjs tests that in Chromium.
import { Worker } from "node:worker_threads";
import { build } from "esbuild";
import { root } from "../../../scripts/shell.mjs";
import { Sandbox } from "../../../www/code/sandbox.js";

const contents = `import { workerData } from "node:worker_threads";
import { reportUncaught, serve } from "./www/code/runtime.js";
process.on("unhandledRejection", reportUncaught);
serve(workerData);`;

// The tests start many workers, and a bundle loads faster than its modules.
const bundle = await build({ stdin: { contents, resolveDir: root }, bundle: true, platform: "node", write: false });

export function startSandbox(onLog = () => {}) {
  const { port1, port2 } = new MessageChannel();
  const worker = new Worker(bundle.outputFiles[0].text, { eval: true, workerData: port2, transferList: [port2] });
  return new Sandbox({ port: port1, terminate: () => worker.terminate() }, onLog);
}
