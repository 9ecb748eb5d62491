// Runs files of the workspace in Chromium. Importing this module starts the browser, which the importer must close.
import { once } from "node:events";
import { createServer } from "node:http";
import { launch } from "../chromium.mjs";
import { bundle, wasm } from "./runtimes.mjs";

const HTML =
  '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><script type="module" src="/page.js"></script>';

const script = async (entry) => ["text/javascript", await bundle(entry, { conditions: ["browser"] })];

export const browser = await launch();

/** Loads `entry` in a page with empty storage, and calls the function `page` that it defines. */
export async function callInPage(entry, ...args) {
  const routes = {
    "/page.js": await script(entry),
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
