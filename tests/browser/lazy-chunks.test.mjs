// The package's dynamic imports in Chromium, when their download fails or never ends.
// needs: chromium
/* global lib */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, test } from "node:test";
import { build } from "esbuild";
import { launch } from "../js/chromium.mjs";
import { installed } from "../js/package.mjs";

const folder = installed();
const { outputFiles, metafile } = await build({
  stdin: { contents: 'export * from "cachelet/slim"; export { connect } from "cachelet/remote";', resolveDir: folder },
  absWorkingDir: folder,
  outdir: "app",
  bundle: true,
  splitting: true,
  metafile: true,
  write: false,
  format: "esm",
  logLevel: "error",
});
const files = new Map(outputFiles.map(({ path, contents }) => [path.slice(folder.length), contents]));
const browser = await launch();
after(() => browser.close());

/** Opens a page whose requests for the chunk of one module go to `onChunk`. The site has no wasm file. */
async function openPage(t, module, onChunk) {
  const server = createServer(({ url }, response) => {
    const send = () => response.writeHead(200, { "content-type": "text/javascript" }).end(files.get(url));
    if (metafile.outputs[url.slice(1)]?.entryPoint?.endsWith(module)) onChunk(response, send);
    else if (files.has(url)) send();
    else response.writeHead(url === "/" ? 200 : 404, { "content-type": "text/html" }).end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const page = await browser.newPage();
  t.after(() => page.close().then(() => server.close().closeAllConnections()));
  await page.goto(`http://127.0.0.1:${server.address().port}/`);
  await page.evaluate(async () => void (window.lib = await import("/app/stdin.js")));
  if (module === "replica.js") await page.evaluate(() => lib.open().then(() => {}));
  return page;
}

/** Runs in a page. */
function shortenTimeouts() {
  window.schedule = setTimeout;
  window.setTimeout = (work, ms) => window.schedule(work, ms / 1_000);
}

const IMPORTERS = {
  "slim-packed.js": () => lib.open(),
  "replica.js": () => lib.open({ replicaOf: `redis://${location.host}` }),
  "trusted.js": () => lib.connect(`ws://${location.host}`),
};

for (const [module, work] of Object.entries(IMPORTERS)) {
  test(`a missing ${module} is reported`, async (t) => {
    const page = await openPage(t, module, (response) => response.writeHead(404).end());
    await assert.rejects(page.evaluate(work), /status 404|Failed to fetch dynamically imported module/);
  });

  test(`a stalled ${module} is reported`, async (t) => {
    const page = await openPage(t, module, () => {});
    await page.evaluate(shortenTimeouts);
    await assert.rejects(page.evaluate(work), /the browser did not download the .* within 75 s/);
  });
}

test("an embedded engine that arrives after the timeout serves the next open()", async (t) => {
  let onRequest;
  const requested = new Promise((resolve) => (onRequest = resolve));
  const page = await openPage(t, "slim-packed.js", (_, send) => onRequest(send));
  await page.evaluate(shortenTimeouts);
  await assert.rejects(page.evaluate(IMPORTERS["slim-packed.js"]), /did not download/);
  await page.evaluate(() => void (window.setTimeout = window.schedule));
  (await requested)();
  assert.equal(await page.evaluate(async () => (await lib.open()).ping()), "PONG");
});

test("the embedded engine is downloaded again after a failure", async (t) => {
  let isDown = true;
  const page = await openPage(t, "slim-packed.js", (response, send) =>
    isDown ? response.writeHead(503).end() : send(),
  );
  await assert.rejects(page.evaluate(() => lib.open()));
  isDown = false;
  assert.equal(await page.evaluate(async () => (await lib.open()).ping()), "PONG");
});
