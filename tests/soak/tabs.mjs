// A million commands from four Chromium tabs that share a database, while tabs are closed, opened and frozen at random.
// No acknowledged write may be lost or run twice, and no read may be stale. Each round ends with a wipe or a deletion
// under load, which no data may survive.
// needs: chromium
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { build } from "esbuild";
import { pipedIn } from "../js/chromium.mjs";
import { installed } from "../js/package.mjs";
import { randomOf } from "../js/shards/world.mjs";
import { sleep, until } from "../support/wait.mjs";

const COMMANDS = Number(process.env.CACHELET_OPERATIONS ?? 1_000_000);
const MIN_ROUNDS = Number(process.env.CACHELET_ROUNDS ?? 6);
const FAULTS_PER_ROUND = 8;
const STEP_TIMEOUT_MS = 120_000;

const random = randomOf(Number(process.env.CACHELET_SEED ?? 1));
const pick = (list) => list[Math.floor(random() * list.length)];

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
const server = createServer(({ url }, response) => {
  const [type, body] = files[url] ?? ["text/plain", ""];
  if (url === "/sign-out") response.setHeader("clear-site-data", '"storage"');
  response.setHeader("content-type", type).end(body);
});
await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
const origin = `http://127.0.0.1:${server.address().port}`;
const profile = mkdtempSync(join(tmpdir(), "cachelet-tabs-"));
const browser = await pipedIn(profile);
after(async () => {
  await browser.kill();
  server.close();
  rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
});

const total = { commands: 0, interrupted: 0, closed: 0, frozen: 0, rounds: 0 };

/** Turns a step that hangs into an error that names the step and lists the Web Locks. */
async function watched(what, step) {
  const expired = Symbol();
  const timeout = new AbortController();
  const timer = delay(STEP_TIMEOUT_MS, expired, { signal: timeout.signal }).catch(() => {});
  const result = await Promise.race([step, timer]).finally(() => timeout.abort());
  if (result !== expired) return result;
  const locks = browser.page(`${origin}/locks`).then((page) => page.evaluate(() => navigator.locks.query()));
  const state = JSON.stringify({ ...total, locks: await Promise.race([locks, sleep(5_000, "no answer")]) });
  throw new Error(`${what} did not finish: ${state}`);
}

async function openTab(name) {
  const page = await watched("Opening a tab", browser.page(`${origin}/`));
  const tab = {};
  for (const [method, call] of Object.entries(page))
    tab[method] = (...args) => watched(`${method}(${args[0] ?? ""})`, call(...args));
  await tab.evaluate((options) => window.join(options), { name, isDeaf: random() < 0.5 });
  return tab;
}

const start = (tab) => tab.evaluate((isWriter) => window.start(isWriter), random() < 0.5);

async function collect(tab) {
  const { commands, interrupted, failures } = await tab.evaluate(() => window.takeTally());
  assert.deepEqual(failures.slice(0, 5), []);
  total.commands += commands;
  total.interrupted += interrupted;
}

/** Picks the leader more often than the others. */
async function victim(tabs) {
  const leads = await Promise.all(tabs.map((tab) => tab.evaluate(() => window.isLeader())));
  return (random() < 0.6 && tabs[leads.indexOf(true)]) || pick(tabs);
}

/** Chromium freezes only hidden tabs. */
async function whileFrozen(tabs, work) {
  const tab = await victim(tabs);
  const other = pick(tabs.filter((each) => each !== tab));
  await other.show();
  await until(() => tab.evaluate(() => document.hidden));
  await tab.freeze(true);
  await work(other);
  await tab.freeze(false);
  total.frozen++;
}

async function replace(tabs, name) {
  const tab = await victim(tabs);
  await collect(tab);
  await tab.close();
  await start((tabs[tabs.indexOf(tab)] = await openTab(name)));
  total.closed++;
}

const CLEARINGS = [
  (tab) => tab.evaluate(() => window.wipe()),
  (tab) => tab.evaluate(() => fetch("/sign-out").then(() => {})),
  (tab, name) => tab.evaluate((id) => void window.indexedDB.deleteDatabase(`cachelet:${id}`), name),
];

/** After Clear-Site-Data, a new tab has other Web Locks than the old ones. */
async function checkNewTab(tabs, name) {
  const at = tabs.indexOf(await victim(tabs));
  await tabs[at].close();
  tabs[at] = await openTab(name);
  let count = 0;
  for (const tab of [...tabs, ...tabs]) assert.equal(await tab.evaluate(() => window.increment()), ++count);
  await pick(tabs).evaluate(() => window.wipe());
  for (const tab of tabs) assert.deepEqual(await tab.evaluate(() => window.remainingKeys()), []);
}

async function round(name, clear) {
  const tabs = [await openTab(name)];
  await tabs[0].evaluate(() => window.fill());
  while (tabs.length < 4) tabs.push(await openTab(name));
  for (const tab of tabs) await start(tab);
  for (let fault = 0; fault < FAULTS_PER_ROUND; fault++) {
    await sleep(random() * 1500);
    await (random() < 0.5 ? replace(tabs, name) : whileFrozen(tabs, () => sleep(random() * 1500)));
  }
  await (random() < 0.5 ? clear(pick(tabs), name) : whileFrozen(tabs, (other) => clear(other, name)));
  for (const tab of tabs) assert.deepEqual(await tab.evaluate(() => window.remainingKeys()), []);
  assert.equal(
    await tabs[0].evaluate((id) => window.storedText(id).then((text) => text.includes("secret")), name),
    false,
  );
  for (const tab of tabs) await collect(tab);
  await checkNewTab(tabs, name);
  for (const tab of tabs) await tab.close();
}

test("shared tabs stay consistent under faults, and a clearing leaves nothing", { timeout: 1_200_000 }, async (t) => {
  for (; total.commands < COMMANDS || total.rounds < MIN_ROUNDS; total.rounds++) {
    await round(`soak ${total.rounds}`, CLEARINGS[total.rounds % CLEARINGS.length]);
  }
  t.diagnostic(JSON.stringify(total));
});
