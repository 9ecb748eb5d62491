// Runs `npm start` as a new user does, then uses the server, loads the playground, and starts it again. CI runs this
// before anything is installed or built, so it cannot import from node_modules or dist.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { root } from "../scripts/shell.mjs";
import { freePort } from "./js/ports.mjs";

const TIMEOUT_MS = 20 * 60_000;

const start = performance.now();
const [port, httpPort] = [await freePort(), await freePort()];
const origin = `http://127.0.0.1:${httpPort}`;
const dir = mkdtempSync(join(tmpdir(), "cachelet-first-start-"));
setTimeout(() => assert.fail("npm start timed out"), TIMEOUT_MS).unref();

/** Resolves once the server listens, with a function that stops it. */
async function npmStart() {
  const npm = spawn("npm", ["start", "--", "--port", port, "--http-port", httpPort, "--dir", dir], {
    cwd: root,
    stdio: ["ignore", "pipe", "inherit"],
    detached: true,
  });
  let running = true;
  const closed = once(npm, "close").then(() => (running = false));
  // Signals the process group, as Ctrl+C does.
  const interrupt = () => running && process.kill(-npm.pid, "SIGINT");
  process.on("exit", interrupt).on("SIGINT", interrupt).on("SIGTERM", interrupt);
  await new Promise((resolve, reject) => {
    let output = "";
    npm.stdout.on("data", (bytes) => (output += bytes).includes(origin) && resolve()).pipe(process.stdout);
    closed.then(() => reject(new Error("npm start exited before it listened")));
  });
  return () => {
    interrupt();
    return closed;
  };
}

/** Sends inline commands, and returns their replies. @param {string} commands */
function send(commands) {
  const socket = connect(port, "127.0.0.1");
  socket.write(`${commands}QUIT\r\n`);
  return text(socket);
}

const stop = await npmStart();
assert.equal(await send("PING\r\nSET greeting hello\r\nGET greeting\r\n"), "+PONG\r\n+OK\r\n$5\r\nhello\r\n+OK\r\n");
const seconds = (performance.now() - start) / 1000;

const page = await fetch(origin, { headers: { accept: "text/html" } });
const assets = [...(await page.text()).matchAll(/(?:src|href)="([^":]+\.(js|css|wasm))"/g)];
assert.deepEqual(new Set(assets.map(([, , type]) => type)), new Set(["js", "css", "wasm"]));
for (const [, path] of assets) {
  const response = await fetch(new URL(path, page.url));
  assert.ok(response.ok && (await response.arrayBuffer()).byteLength > 0, `${path}: status ${response.status}`);
}

await stop();
const stopAgain = await npmStart();
assert.equal(await send("GET greeting\r\n"), "$5\r\nhello\r\n+OK\r\n");
await stopAgain();
rmSync(dir, { recursive: true });
console.log(`npm start answered SET and GET after ${seconds.toFixed(1)} s, served the playground and kept its data`);
