// Opens the IndexedDB and OPFS stores of earlier releases (tests/released) in Chromium, and runs their browser programs.
// needs: chromium
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { after } from "node:test";
import { launch } from "../js/chromium.mjs";
import { check } from "../js/released/check.mjs";
import { RELEASES, STORE_SETS } from "../js/released/releases.mjs";
import { bundle, wasm } from "../js/released/runtimes.mjs";
import { fixture, helper, packageDirectory, readJson } from "../js/released/workspace.mjs";

const HTML =
  '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><script type="module" src="/page.js"></script>';

const script = async (entry) => ["text/javascript", await bundle(entry, { conditions: ["browser"] })];
// Unlike Vite and webpack, esbuild does not follow `new Worker(new URL(...))`.
const clusterWorker = await script(join(packageDirectory, "dist/threads/browser-worker.js"));

const browser = await launch();
after(() => browser.close());

/** Loads `entry` in a page with empty storage, and calls the function `page` that it defines. */
async function callInPage(entry, ...args) {
  const routes = {
    "/page.js": await script(entry),
    "/browser-worker.js": clusterWorker,
    "/cachelet.wasm": ["application/wasm", wasm],
  };
  const tab = await browser.newPage();
  const server = createServer((request, response) => {
    const [type, body] = routes[request.url] ?? ["text/html", HTML];
    response.setHeader("content-type", type).end(body);
  });
  try {
    await once(server.listen(0, "127.0.0.1"), "listening");
    await tab.goto(`http://127.0.0.1:${server.address().port}/`);
    await tab.waitForFunction(() => "page" in window);
    return await tab.evaluate((json) => window.page(...JSON.parse(json)), JSON.stringify(args));
  } finally {
    server.close();
    await tab.close();
  }
}

for (const { name, directory, isSynchronous, expected } of STORE_SETS) {
  for (const kind of isSynchronous ? ["opfs"] : ["indexeddb", "opfs"]) {
    check(`${name}: ${kind}`, () =>
      callInPage(helper("stores-in-browser.mjs"), kind, { dump: readJson(join(directory, `${kind}.json`)), expected }),
    );
  }
}

for (const release of RELEASES) {
  check(`${release}: in Chromium`, () =>
    callInPage(
      fixture(release, "programs/browser.ts"),
      readJson(fixture(release, "programs/replies.json")),
      "/cachelet.wasm",
    ),
  );
}

check("05911d7: an IndexedDB store that is deleted while open", () => callInPage(helper("deleted-store.mjs")));
