// `maxstorage` on real OPFS, with more data than memory, in a worker that is terminated while it writes.
// needs: chromium
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { build } from "esbuild";
import { launchIn } from "../js/chromium.mjs";
import { installed } from "../js/package.mjs";

const KEYS = 600;

const WORKER = `
import { open } from "cachelet";
import { opfs } from "cachelet/storage/opfs";

const pageOf = (number) => (number + " ").repeat(20_000).slice(0, 40_000);

async function run(writes) {
  const module = await WebAssembly.compileStreaming(fetch("/cachelet.wasm"));
  const db = await open({ module, storage: opfs("pages"), memoryLimit: "16mb", config: { maxstorage: "1gb" } });
  const found = Number(db.get("written"));
  const wrong = [];
  for (let at = Math.max(0, found - ${KEYS}); at < found; at++) if (db.get("page:" + (at % ${KEYS})) !== pageOf(at)) wrong.push(at);
  for (let written = found; ; ) {
    if (written === found + writes) postMessage({ found, wrong, written });
    const batch = db.multi();
    for (let count = 0; count < 50; count++) batch.set("page:" + (written % ${KEYS}), pageOf(written++));
    batch.set("written", written).exec();
    await db.durable();
  }
}

onmessage = ({ data }) => run(data).catch((error) => postMessage({ error: error.stack }));
`;

test("durable values survive the termination of their worker", async (t) => {
  const resolveDir = installed();
  const stdin = { contents: WORKER, resolveDir };
  const { outputFiles } = await build({ stdin, bundle: true, write: false, format: "esm" });
  const wasm = readFileSync(join(resolveDir, "node_modules/cachelet/dist/wasm/cachelet.wasm"));
  const files = {
    "/worker.js": ["text/javascript", outputFiles[0].text],
    "/cachelet.wasm": ["application/wasm", wasm],
  };
  const server = createServer(({ url }, response) => {
    const [type, body] = files[url] ?? ["text/html", "<!doctype html>"];
    response.setHeader("content-type", type).end(body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const profile = mkdtempSync(join(tmpdir(), "cachelet-opfs-"));
  const context = await launchIn(profile);
  t.after(() => context.close().then(() => rmSync(profile, { recursive: true, force: true, maxRetries: 5 })));
  const page = await context.newPage();

  let durable = 0;
  for (const writes of [KEYS, KEYS / 2, 0]) {
    await page.goto(`http://127.0.0.1:${server.address().port}/`);
    const { error, found, wrong, written } = await page.evaluate(async (count) => {
      const worker = new Worker("/worker.js", { type: "module" });
      worker.postMessage(count);
      const { data } = await new Promise((resolve) => worker.addEventListener("message", resolve));
      worker.terminate();
      return data;
    }, writes);
    assert.deepEqual([error, wrong], [undefined, []]);
    assert.ok(found >= durable, `${found} of ${durable} writes were found`);
    durable = written;
  }
});
