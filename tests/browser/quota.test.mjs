// Databases in a browser whose storage quota is 3 MB. Arguments select tests by parts of their names.
// needs: chromium
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { build } from "esbuild";
import { until } from "../support/wait.mjs";
import { crash, launchIn, name as browser } from "../js/browser.mjs";
import { prepared } from "../js/package.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const words = process.argv.slice(2);
const scenarioTest =
  words.length > 0
    ? test
    : sampledTest(/^a full store opens after a crash.*\((?:open|opfs)\)/, /exceeds the quota.*\(open\)/);

const QUOTA = 3 << 20;
const LARGE = 500_000;

const folder = prepared(`quota-${browser}`, []);
const entryPoints = [join(folder, "js/storage/quota-page.mjs")];
const options = { entryPoints, bundle: true, write: false, format: "esm", conditions: ["browser"], logLevel: "error" };
const script = (await build(options)).outputFiles[0].contents;

function serve(request, response) {
  if (request.url.endsWith(".wasm")) {
    const bytes = readFileSync(join(dirname(folder), "node_modules/cachelet/dist/wasm", request.url));
    return response.setHeader("content-type", "application/wasm").end(bytes);
  }
  if (request.url === "/page.js") return response.setHeader("content-type", "text/javascript").end(script);
  response.setHeader("content-type", "text/html");
  response.end('<!doctype html><link rel="icon" href="data:,"><script type="module" src="/page.js"></script>');
}

/** Runs a test on an origin of its own. Firefox has one limit for all origins, so there each test also gets a browser. */
function scenario(name, body) {
  // Chromium charges an open OPFS file in steps of at least 1 MB.
  const quota = name.includes("opfs") ? 4 * QUOTA : QUOTA;
  if (words.length > 0 && !words.some((word) => name.includes(word))) return;
  scenarioTest(name, { timeout: 120_000 }, async (t) => {
    const server = createServer(serve);
    await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
    t.after(() => (server.close(), server.closeAllConnections()));
    const origin = `http://127.0.0.1:${server.address().port}`;
    const context = shared ?? (await launch((close) => t.after(close), quota));
    const setQuota = async (page, quotaSize) =>
      (await context.newCDPSession(page)).send("Storage.overrideQuotaForOrigin", { origin, quotaSize });
    const pages = [];
    const newPage = async () => {
      const page = await context.newPage();
      pages.push(page);
      await page.goto(origin);
      await page.waitForFunction(() => "ask" in globalThis);
      return page;
    };
    // The override ends with the page that has set it.
    const control = await newPage();
    if (shared) await setQuota(control, quota);
    const tab = async (settings) => {
      const page = await newPage();
      const ask = (...args) => page.evaluate((list) => globalThis.ask(...list), args);
      // A page that has just been closed may still hold its lock.
      const opened = await until(async () => (await ask("open", settings)).replace(/^StorageTakenError.*/s, ""));
      assert.equal(opened, "OK");
      return { page, ask, call: (...args) => ask("call", ...args) };
    };
    try {
      const skipTime = (ms) =>
        Promise.all(pages.map((page) => page.evaluate((by) => globalThis.ask("skipTime", by), ms)));
      const setFull = (isFull) =>
        shared
          ? setQuota(control, isFull ? 1 : quota)
          : control.evaluate((method) => globalThis.ask(method), isFull ? "occupy" : "vacate");
      await body(tab, { control, setFull, skipTime });
    } finally {
      for (const page of pages) await page.close();
    }
  });
}

async function launch(after, quota = QUOTA) {
  const profile = mkdtempSync(join(tmpdir(), "cachelet-quota-"));
  const context = await launchIn(profile, { "dom.quotaManager.temporaryStorage.fixedLimit": quota >> 10 });
  after(async () => {
    await context.close();
    rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
  });
  return context;
}

const shared = browser === "chromium" ? await launch(test.after) : undefined;

/** Writes keys until one is not stored, and returns the number of stored ones. */
async function fill({ ask }, size, ...rest) {
  const [count, error] = await ask("fill", size, 100, ...rest);
  assert.match(error, /quota exceeded|InterruptedError/);
  assert.ok(count >= 2, `only ${count} keys were stored`);
  return count;
}

const resumes = ({ ask }, size) =>
  until("writes resume", async () => (await ask("set", "new", size)) === "OK", { intervalMs: 100, timeoutMs: 30_000 });

for (const settings of [
  { kind: "open" },
  { kind: "open", slim: true },
  { kind: "opfs" },
  { kind: "shared" },
  { kind: "shared", slim: true, follows: true },
]) {
  const label = Object.entries(settings).map(([key, value]) => (value === true ? key : value));
  const open = async (tab, more) => {
    const first = await tab({ ...settings, ...more });
    return settings.follows ? tab({ ...settings, ...more }) : first;
  };

  scenario(`DEL works in a full store, and writes resume after expiration (${label})`, async (tab, { skipTime }) => {
    const db = await open(tab);
    await fill(db, LARGE, "PX", 600_000);
    assert.match(await db.call("SET", "small", "1"), /MISCONF .*quota exceeded\. Delete keys/);
    assert.equal(await db.call("DEL", "key:0"), 1);
    assert.equal(await db.call("STRLEN", "key:1"), LARGE);
    await skipTime(600_000);
    await resumes(db, LARGE);
    assert.equal(await db.call("DBSIZE"), 1);
  });

  scenario(`with an eviction policy, the cache shrinks to fit (${label})`, async (tab) => {
    const db = await open(tab, { config: { "maxmemory-policy": "allkeys-lru" } });
    assert.deepEqual(await db.ask("fill", LARGE, 30), [30, ""]);
    assert.equal(await db.ask("set", "huge", 5 * QUOTA), "OK");
    assert.equal(await db.call("EXISTS", "huge"), 0);
    assert.equal(await db.ask("set", "last", 100), "OK");
  });
}

for (const kind of ["open", "shared", "opfs"]) {
  scenario(`a full store opens after a crash, without its deleted keys, and recovers (${kind})`, async (tab) => {
    let db = await tab({ kind });
    const count = await fill(db, LARGE);
    for (let deleted = 0; deleted < count; deleted++) {
      assert.equal(await db.call("DEL", `key:${deleted}`), 1);
      await crash(db.page);
      db = await tab({ kind });
      for (let key = 0; key < count; key++)
        assert.equal(await db.call("STRLEN", `key:${key}`), key > deleted ? LARGE : 0);
    }
    await resumes(db, LARGE);
  });
}

scenario("writes resume when half of the keys are deleted from the log", async (tab) => {
  const db = await tab({ kind: "open" });
  const count = await fill(db, LARGE);
  const deleted = Math.ceil((count + 1) / 2);
  for (let key = 0; key < deleted; key++) assert.equal(await db.call("DEL", `key:${key}`), 1);
  await resumes(db, 10);
  assert.equal(await db.call("STRLEN", `key:${count}`), LARGE);
});

scenario("writes resume when keys are deleted from the snapshot", async (tab) => {
  const db = await tab({ kind: "open" });
  let count = 0;
  while ((await db.ask("set", `key:${count}`, LARGE)) === "OK" && (await db.call("SAVE")) === "OK") count++;
  assert.equal(await db.call("DEL", "key:0", "key:1"), 2);
  await resumes(db, LARGE);
  assert.equal(await db.call("STRLEN", "key:2"), LARGE);
});

scenario("overwriting one key never fills the store", async (tab) => {
  const db = await tab({ kind: "open" });
  for (let round = 0; round < 15; round++) assert.equal(await db.ask("set", "key", LARGE), "OK");
});

for (const kind of ["open", "opfs"]) {
  scenario(`a key that exceeds the quota fails, and deleting it is enough (${kind})`, async (tab) => {
    const db = await tab({ kind });
    assert.equal(await db.ask("set", "kept", 100), "OK");
    assert.match(await db.ask("set", "huge", 5 * QUOTA), /^StorageError: .*quota exceeded/);
    assert.equal(await db.call("DEL", "huge"), 1);
    assert.equal(await db.ask("set", "new", LARGE), "OK");
    assert.equal(await db.call("STRLEN", "kept"), 100);
  });

  scenario(`many small values can be deleted from a full store (${kind})`, async (tab) => {
    const db = await tab({ kind });
    const [count, error] = await db.ask("fill", 8000, 2000);
    assert.match(error, /quota exceeded/);
    assert.equal(await db.call("DEL", "key:0"), 1);
    assert.equal(await db.call("STRLEN", `key:${count - 1}`), 8000);
    assert.equal(await db.call("FLUSHALL"), "OK");
    await resumes(db, 100);
  });
}

scenario("a store opens, and recovers later, when other data has filled the quota", async (tab, { setFull }) => {
  const first = await tab({ kind: "open" });
  assert.equal(await first.ask("set", "kept", 100), "OK");
  await first.page.close();
  await setFull(true);
  const db = await tab({ kind: "open" });
  assert.equal(await db.call("STRLEN", "kept"), 100);
  // For a while, Chromium uses the free space that it has last seen.
  await until(async () => /quota exceeded/.test(await db.ask("set", "other", LARGE)));
  await setFull(false);
  await resumes(db, 100);
  await db.page.close();
  assert.equal(await (await tab({ kind: "open" })).call("EXISTS", "kept", "new"), 2);
});

for (const kind of ["open", "shared"]) {
  scenario(`a store without space for a single key can be opened and emptied (${kind})`, async (tab) => {
    const first = await tab({ kind });
    assert.equal(await first.call("MSET", "token", "secret", "other", "1"), "OK");
    await first.page.close();
    const db = await tab({ kind, refusesKeys: true });
    assert.equal(await db.call("GET", "token"), "secret");
    assert.match(await db.call("DEL", "token"), /^StorageError: .*quota exceeded/);
    assert.match(await db.call("FLUSHALL"), /^StorageError: .*quota exceeded/);
    assert.deepEqual(await db.ask("objects"), []);
    await db.ask("refuseKeys", false);
    await resumes(db, 100);
    await db.page.close();
    assert.deepEqual(await (await tab({ kind })).call("KEYS", "*"), ["new"]);
  });
}

scenario(
  "a store without space for its ownership record is not mistaken for a deleted one",
  async (tab, { control }) => {
    const first = await tab({ kind: "open" });
    assert.equal(await first.call("SET", "kept", "1"), "OK");
    await first.page.close();
    assert.equal(await control.evaluate(() => globalThis.ask("falseDeletions")), 0);
  },
);

scenario("wipe() deletes a database that small values have filled, so that the browser can free it", async (tab) => {
  const db = await tab({ kind: "shared" });
  await db.call("SET", "token", "secret");
  await db.call("CONFIG", "SET", "maxmemory-policy", "volatile-lru");
  await db.ask("fill", 20_000, 400, "EX", 600);
  assert.deepEqual(await db.ask("deletedByWipe"), ["cachelet:quota"]);
  await resumes(db, 100).catch(async () => {
    // Chromium 148 sometimes goes on counting a deleted database. Nothing else may keep writes from resuming.
    const { usage } = await db.page.evaluate(() => navigator.storage.estimate());
    assert.ok(usage > QUOTA, `writes fail although only ${usage} bytes are used`);
    assert.deepEqual(await db.ask("objects"), []);
  });
});
