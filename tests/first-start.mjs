// Runs `npm start` as a new user does, then uses the server and loads the playground. CI runs this before anything
// is installed or built, so it cannot import from node_modules or dist.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { root } from "../scripts/shell.mjs";
import { freePort } from "./js/ports.mjs";

const TIMEOUT_MS = 20 * 60_000;

const start = performance.now();
const [port, httpPort] = [await freePort(), await freePort()];
const npm = spawn("npm", ["start", "--", "--port", port, "--http-port", httpPort], {
  cwd: root,
  stdio: ["ignore", "pipe", "inherit"],
  detached: true,
});
let running = true;
const closed = once(npm, "close").then(() => (running = false));
// Signals the process group, as Ctrl+C does.
const stop = () => running && process.kill(-npm.pid, "SIGINT");
process.on("exit", stop).on("SIGINT", stop).on("SIGTERM", stop);
setTimeout(() => assert.fail("npm start timed out"), TIMEOUT_MS).unref();

const origin = `http://127.0.0.1:${httpPort}`;
await new Promise((resolve, reject) => {
  let output = "";
  npm.stdout.on("data", (bytes) => (output += bytes).includes(origin) && resolve()).pipe(process.stdout);
  closed.then(() => reject(new Error("npm start exited before it listened")));
});

const socket = connect(port, "127.0.0.1");
socket.write("PING\r\nSET greeting hello\r\nGET greeting\r\nQUIT\r\n");
assert.equal(await text(socket), "+PONG\r\n+OK\r\n$5\r\nhello\r\n+OK\r\n");
const seconds = (performance.now() - start) / 1000;

const page = await fetch(origin, { headers: { accept: "text/html" } });
const assets = [...(await page.text()).matchAll(/(?:src|href)="([^":]+\.(js|css|wasm))"/g)];
assert.deepEqual(new Set(assets.map(([, , type]) => type)), new Set(["js", "css", "wasm"]));
for (const [, path] of assets) {
  const response = await fetch(new URL(path, page.url));
  assert.ok(response.ok && (await response.arrayBuffer()).byteLength > 0, `${path}: status ${response.status}`);
}

stop();
await closed;
console.log(`npm start answered SET and GET after ${seconds.toFixed(1)} s, and served the playground`);
