// Bundles the function of docs/deno.md, and runs it in Deno with the guide's commands, without KV or file permissions.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { freePort } from "../../js/ports.mjs";
import { enginesIn } from "../../support/downloads.mjs";
import { until } from "../../support/wait.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";
import { parseExamples } from "../doc-examples.mjs";
import { readManual } from "../manual.mjs";
import { deno } from "../doc-runners.mjs";
import { write } from "./open-next-site.mjs";
import { install, shell } from "./projects.test.mjs";

const TOKEN = "a-token-for-this-test";
const WORKER = `import { CacheletObject, stripPrefix } from "cachelet/durable-object";
export class State extends CacheletObject {}
export default { fetch: (request, env) => env.STATE.getByName("main").fetch(stripPrefix("/state", request)) };`;

const { files, commands } = parseExamples(readManual("docs/deno.md")).projects["deno-function"];
const [bundle, start] = commands.map((command) => command.replace(/^deno /, `"${deno}" `));

const work = realpathSync(mkdtempSync(join(tmpdir(), "cachelet-deno-function-")));
after(() => rmSync(work, { recursive: true, force: true }));
const project = join(work, "project");
write(project, { "package.json": { name: "function", private: true, type: "module" }, ...files });
await install(project);
await shell(project, `"${deno}" check main.ts`);
await shell(project, bundle);
// The host gets only the bundle.
const host = join(work, "host");
write(host, { "index.js": readFileSync(join(project, "index.js"), "utf8") });

/**
 * Runs a command until the end of a test, and waits until it listens on a port.
 * @param {import("node:test").TestContext} t
 * @param {string} folder
 * @param {string} command
 * @param {number} port
 */
async function serve(t, folder, command, port) {
  const running = shell(folder, command);
  t.after(running.end);
  const isListening = () =>
    new Promise((done) => {
      const socket = createConnection(port, "127.0.0.1", () => done(socket.destroy()));
      socket.on("error", () => done(false));
    });
  let hasEnded = false;
  void Promise.allSettled([running]).then(() => (hasEnded = true));
  await until(command, () => hasEnded || isListening());
  if (hasEnded) assert.fail(`${command} exited: ${await running}`);
}

/**
 * Starts an instance of the function, and returns a function that calls it.
 * @param {import("node:test").TestContext} t
 * @param {string} variables
 */
async function startInstance(t, variables) {
  const port = await freePort();
  await serve(t, host, `DENO_SERVE_ADDRESS=tcp:127.0.0.1:${port} ${variables} ${start}`, port);
  return async () => (await (await fetch(`http://127.0.0.1:${port}/`)).json()).visits;
}

test("the bundle contains no engine", () => {
  assert.deepEqual(enginesIn([readFileSync(join(host, "index.js"))]), []);
});

test("two instances share a Durable Object, and one with a wrong token does not start", async (t) => {
  const worker = startWorker(await bundleWorker(WORKER), {
    durableObjects: { STATE: "State" },
    bindings: { CACHELET_TOKEN: TOKEN },
  });
  t.after(() => worker.dispose());
  const url = `CACHELET_URL=ws://${(await worker.ready).host}/state`;
  const first = await startInstance(t, `${url} CACHELET_TOKEN=${TOKEN}`);
  const second = await startInstance(t, `${url} CACHELET_TOKEN=${TOKEN}`);
  assert.deepEqual([await first(), await second(), await first()], [1, 2, 3]);
  await assert.rejects(startInstance(t, `${url} CACHELET_TOKEN=wrong`), /WRONGPASS/);
});

test("instances share a server over WebSocket with a token, and over TCP with a password", async (t) => {
  const port = await freePort();
  const httpPort = await freePort();
  const flags = `--port ${port} --http-port ${httpPort} --requirepass secret --http-token ${TOKEN}`;
  await serve(t, project, `npx --no-install cachelet serve ${flags}`, httpPort);
  const overWebSocket = await startInstance(t, `CACHELET_URL=ws://127.0.0.1:${httpPort}/ CACHELET_TOKEN=${TOKEN}`);
  const overTcp = await startInstance(t, `CACHELET_URL=redis://:secret@127.0.0.1:${port}`);
  assert.deepEqual([await overWebSocket(), await overTcp(), await overWebSocket()], [1, 2, 3]);
});
