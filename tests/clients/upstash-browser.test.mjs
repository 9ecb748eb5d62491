// @upstash/redis in a page of another origin than the server's: browsers ask it for leave first, and the token opens the door.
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

test("with a token, and with the default user's password as one", async () => {
  const expected = ["grüezi", [1, 2], "hello", true];
  assert.deepEqual(await inPage(["--http-token", "secret"], "secret"), expected);
  assert.deepEqual(await inPage(["--requirepass", "secret"], "secret"), expected);
});

test("a server that anybody on this machine may use is closed to pages from elsewhere", async () => {
  await assert.rejects(inPage([], "any"), /Failed to fetch/);
});
