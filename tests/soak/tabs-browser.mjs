// The web server and the browser of tests/soak/tabs.test.mjs, with one interface for Chromium and Firefox.
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { build } from "esbuild";
import { crash, launchIn, name, pipedIn } from "../js/browser.mjs";
import { installed } from "../js/package.mjs";

async function startServer() {
  const folder = installed();
  const { outputFiles } = await build({
    stdin: { contents: readFileSync(new URL("tabs-page.mjs", import.meta.url), "utf8"), resolveDir: folder },
    bundle: true,
    write: false,
    format: "esm",
    define: { "globalThis.CACHELET_INLINE": "false" },
  });
  const files = {
    "/": ["text/html", '<!doctype html><script type="module" src="/app/page.js"></script>'],
    "/app/page.js": ["text/javascript", outputFiles[0].contents],
    "/wasm/slim.wasm": ["application/wasm", readFileSync(join(folder, "node_modules/cachelet/dist/wasm/slim.wasm"))],
  };
  const server = createServer(async (request, response) => {
    const [path] = request.url.split("?");
    if (path === "/crash") return void server.emit("crash", { report: await text(request), response });
    if (path === "/sign-out") response.setHeader("clear-site-data", '"storage"');
    const [type, body] = files[path] ?? ["text/html", "<!doctype html>"];
    response.setHeader("content-type", type).end(body);
  });
  await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
  return server;
}

/** Gives Firefox the interface of `pipedIn()`, except for `freeze`. */
async function firefoxIn(profile) {
  const { processOf } = await import("../js/firefox.mjs");
  const browser = await launchIn(profile);
  return {
    kill: browser.kill,
    async page(url) {
      const page = await browser.newPage();
      await page.goto(url);
      return {
        evaluate: (work, given) => page.evaluate(work, given),
        close: () => page.close(),
        crash: () => crash(page),
        process: () => processOf(page),
      };
    },
  };
}

export async function startBrowser() {
  // The browser is killed on exit, which the default handlers of these signals skip.
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
  if (name === "webkit") throw new Error("The tabs soak test runs in Chromium and Firefox only");
  const server = await startServer();
  const origin = `http://127.0.0.1:${server.address().port}`;
  const profile = mkdtempSync(join(tmpdir(), "cachelet-tabs-"));
  const browser = await (pipedIn ?? firefoxIn)(profile);
  return {
    name,
    canFreeze: pipedIn !== undefined,
    open: (path) => browser.page(origin + path),
    /** Resolves to the last `report` of the next page that is ready to be killed, and the `response` that it waits for. */
    nextCrashReport: () => new Promise((resolve) => server.once("crash", resolve)),
    async close() {
      await browser.kill();
      server.close().closeAllConnections();
      rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}
