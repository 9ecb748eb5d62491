// The soak driver for IndexedDB in a page and OPFS in its worker. Chromium is killed with all its child processes.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { startIn } from "../js/chromium.mjs";

const path = (name) => JSON.stringify(fileURLToPath(new URL(name, import.meta.url)));
const common = `import { open } from ${path("../../dist/platform/browser.js")};
import { services } from ${path("operations.mjs")};
const opened = async (storage, seed) => {
  const module = await WebAssembly.compileStreaming(fetch("/cachelet.wasm"));
  return services(await open({ module, storage, config: { appendfsync: "always", save: "2 100" } }), seed, true);
};
`;
const scripts = {
  "/page.js": `${common}import { indexedDB } from ${path("../../dist/storage/indexeddb.js")};
let asked;
const waiting = new Map();
window.start = async (kind, seed) => {
  if (kind === "indexeddb") return void (asked = await opened(indexedDB("soak"), seed));
  const worker = new Worker("/worker.js");
  let last = 0;
  worker.onmessage = ({ data: [id, value, error] }) => {
    const { resolve, reject } = waiting.get(id);
    waiting.delete(id);
    if (error === undefined) resolve(value);
    else reject(new Error(error));
  };
  const call = (name) => (...args) => new Promise((resolve, reject) => (waiting.set(++last, { resolve, reject }), worker.postMessage([last, name, args])));
  asked = new Proxy({}, { get: (_, name) => call(name) });
  await asked.start(seed);
};
window.ask = (name, args) => asked[name](...args);
`,
  "/worker.js": `${common}import { opfs } from ${path("../../dist/storage/opfs.js")};
let asked;
self.onmessage = async ({ data: [id, name, args] }) => {
  try {
    if (name === "start") self.postMessage([id, void (asked = await opened(opfs("soak"), ...args))]);
    else self.postMessage([id, await asked[name](...args)]);
  } catch (error) {
    self.postMessage([id, undefined, String(error)]);
  }
};
`,
};

let url;
async function serve() {
  const work = mkdtempSync(join(tmpdir(), "cachelet-soak-"));
  const bundles = {};
  for (const [name, text] of Object.entries(scripts)) {
    writeFileSync(join(work, name), text);
    bundles[name] = (
      await build({
        entryPoints: [join(work, name)],
        bundle: true,
        write: false,
        format: "iife",
        target: "es2025",
        conditions: ["browser"],
        logLevel: "error",
        define: { "import.meta.url": "location.href" },
      })
    ).outputFiles[0].text;
  }
  rmSync(work, { recursive: true });
  const wasm = readFileSync(new URL("../../dist/wasm/cachelet.wasm", import.meta.url));
  const server = createServer((request, response) => {
    if (request.url === "/cachelet.wasm") return response.setHeader("content-type", "application/wasm").end(wasm);
    response.setHeader("content-type", bundles[request.url] ? "text/javascript" : "text/html");
    response.end(
      bundles[request.url] ??
        '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><title>soak</title><script src="/page.js"></script>',
    );
  });
  await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
  server.unref();
  return `http://127.0.0.1:${server.address().port}/`;
}

/** Starts the browser on the profile in `folder`. */
export async function start(kind, folder, seed) {
  url ??= await serve();
  const { context, kill } = await startIn(join(folder, "profile"));
  try {
    const page = await context.newPage();
    await page.goto(url);
    await page.evaluate(([kind, seed]) => window.start(kind, seed), [kind, seed]);
    const session = await context.newCDPSession(page);
    return {
      async ask(name, ...args) {
        // Clears the site's data, as a user would. durable() returns when the database has noticed.
        if (name === "clear")
          await session.send("Storage.clearDataForOrigin", { origin: new URL(url).origin, storageTypes: "all" });
        return page.evaluate(([name, args]) => window.ask(name, args), [name === "clear" ? "durable" : name, args]);
      },
      kill,
    };
  } catch (error) {
    await kill();
    throw error;
  }
}
