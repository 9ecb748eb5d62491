// Runs the playground's code runtime in a Node worker. It has no isolation: sandbox.test.mjs tests that in Chromium.
import { isMainThread, Worker, workerData } from "node:worker_threads";
import { Sandbox } from "../../../www/code/sandbox.js";

export function startSandbox(onLog = () => {}) {
  const { port1, port2 } = new MessageChannel();
  const worker = new Worker(new URL(import.meta.url), { workerData: port2, transferList: [port2] });
  return new Sandbox({ port: port1, terminate: () => worker.terminate() }, onLog);
}

if (!isMainThread) {
  const { reportUncaught, serve } = await import("../../../www/code/runtime.js");
  process.on("unhandledRejection", reportUncaught);
  serve(workerData);
}
