// Tests @upstash/redis in a cross-origin page. The browser sends a CORS preflight request, and the token grants access.
// needs: chromium
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, test } from "node:test";
import { build } from "esbuild";
import { launch } from "../js/chromium.mjs";
import { root, startServer } from "./_server.mjs";

const script = `import { Redis } from "@upstash/redis";
window.program = async (url, token) => {
  const redis = new Redis({ url, token, retry: false, enableAutoPipelining: false });
  await redis.ping();
  const subscriber = redis.subscribe(["news"]);
  const heard = new Promise((done) => subscriber.on("message", ({ message }) => done(message)));
  await new Promise((done) => subscriber.on("subscribe", done));
  await redis.set("greeting", "grüezi");
  await redis.publish("news", "hello");
  return [await redis.get("greeting"), await redis.pipeline().incr("n").incr("n").exec(), await heard, redis.readYourWritesSyncToken !== ""];
};`;

const browser = await launch();
after(() => browser.close());

async function inPage(args, token) {
  const { outputFiles } = await build({
    stdin: { contents: script, resolveDir: root },
    bundle: true,
    write: false,
    format: "iife",
    logLevel: "error",
  });
  const site = createServer((request, response) => {
    response.setHeader("content-type", request.url === "/page.js" ? "text/javascript; charset=utf-8" : "text/html");
    response.end(
      request.url === "/page.js"
        ? outputFiles[0].text
        : '<!doctype html><link rel="icon" href="data:,"><script src="/page.js"></script>',
    );
  }).listen(0, "127.0.0.1");
  await once(site, "listening");
  const server = await startServer({ args });
  try {
    const page = await browser.newPage();
    await page.goto(`http://127.0.0.1:${site.address().port}/`);
    return await page.evaluate(([url, token]) => window.program(url, token), [server.url, token]);
  } finally {
    site.close();
    site.closeAllConnections();
    await server.stop();
  }
}

test("a cross-origin page can authenticate with the HTTP token or the default user's password", async () => {
  const expected = ["grüezi", [1, 2], "hello", true];
  assert.deepEqual(await inPage(["--http-token", "secret"], "secret"), expected);
  assert.deepEqual(await inPage(["--requirepass", "secret"], "secret"), expected);
});

test("a server without authentication refuses cross-origin pages", async () => {
  await assert.rejects(inPage([], "any"), /Failed to fetch/);
});
