// The contract suite for a follower tab in Chromium.
// needs: chromium
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { build } from "esbuild";
import { pipedIn } from "../js/chromium.mjs";
import { until } from "../support/wait.mjs";
import { testMatrix } from "./matrix.mjs";

const { outputFiles } = await build({
  entryPoints: [join(import.meta.dirname, "page.mjs")],
  bundle: true,
  write: false,
  format: "iife",
  target: "es2025",
  conditions: ["browser"],
  // Otherwise `sideEffects` in package.json makes esbuild drop the imports that declare the features.
  ignoreAnnotations: true,
  logLevel: "error",
});
const FILES = {
  "/": ["text/html", '<!doctype html><link rel="icon" href="data:,"><script src="/page.js"></script>'],
  "/page.js": ["text/javascript", outputFiles[0].contents],
  "/cachelet.wasm": ["application/wasm", readFileSync(new URL(import.meta.resolve("cachelet/engine.wasm")))],
};

let leaderTab;
/** The response that the blocked leader waits for. */
let blocked;

/** What the follower can ask for, at /leader/NAME. */
const LEADER_ACTIONS = {
  join: (names) => leaderTab.evaluate((names) => globalThis.leader.join(names), names),
  mute: () => leaderTab.evaluate(() => globalThis.leader.mute()),
  async block() {
    leaderTab.evaluate(() => globalThis.leader.block()).catch(() => {});
    await until("the leader is blocked", () => blocked);
  },
  unblock() {
    blocked?.end();
    blocked = undefined;
  },
  async freeze() {
    await until("the leader is hidden", () => leaderTab.evaluate(() => document.visibilityState === "hidden"));
    await leaderTab.freeze(true);
  },
  async close() {
    await leaderTab.evaluate(() => globalThis.leader.flush());
    await leaderTab.close();
    leaderTab = undefined;
  },
};

const server = createServer(async (request, response) => {
  if (request.url === "/blocked") return void (blocked = response);
  try {
    if (request.url.startsWith("/leader/")) {
      await LEADER_ACTIONS[request.url.slice("/leader/".length)](await json(request));
      response.end();
    } else {
      const [type, content] = FILES[request.url];
      response.writeHead(200, { "content-type": type }).end(content);
    }
  } catch (error) {
    response.writeHead(500).end(String(error));
  }
});
await once(server.listen(0, "127.0.0.1"), "listening");
const url = `http://127.0.0.1:${server.address().port}/`;

const profile = mkdtempSync(join(tmpdir(), "cachelet-contract-"));
const browser = await pipedIn(profile);
try {
  const followerTab = await browser.page(url);
  const runBatch = async (batch) => {
    leaderTab = await browser.page(url);
    // Chromium slows the timers of a hidden tab, and freezes only hidden tabs.
    await followerTab.show();
    try {
      return await followerTab.evaluate((batch) => globalThis.follower.runBatch(batch), batch);
    } finally {
      LEADER_ACTIONS.unblock();
      await leaderTab?.close();
    }
  };
  // The new leader repeats a write that was not stored in time, so no injection is certain to cause an error.
  await testMatrix(await followerTab.evaluate(() => globalThis.follower.plan()), runBatch, { isDeterministic: false });
  const uncaught = await followerTab.evaluate(() => globalThis.follower.uncaught);
  test("tabs: no error is left uncaught", () => assert.deepEqual(uncaught, []));
} finally {
  await browser.kill();
  server.close();
  server.closeAllConnections();
  rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
}
