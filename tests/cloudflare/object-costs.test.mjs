// The Worker of docs/getting-started.md in workerd, under inputs that could lock up or stall its object.
// Work is counted in rows, because tests assert no timings.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { transform } from "esbuild";
import { runsAllCases } from "../memory/support/selection.mjs";
import { parseExamples } from "../packaging/doc-examples.mjs";
import { MB, range, text } from "../persistence/maxstorage/place.mjs";
import { batches } from "../simulator/data.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

/** Adds a meter, a clock that skips ahead and a route for the tests to the documented Worker. */
const INSTRUMENTS = `
import { meterStorage, takeCounts, untilIdle } from ${JSON.stringify(join(import.meta.dirname, "../bench/cloudflare/meter.mjs"))};

const state = { skippedMs: 0, isDefault: false, sqlitePages: 0, starts: {} };
const realNow = Date.now;
Date.now = () => realNow() + state.skippedMs;

export class Measured extends Cache {
  constructor(ctx, env) {
    meterStorage(ctx.storage);
    if (state.sqlitePages) ctx.storage.sql.setMaxPageCountForTest(state.sqlitePages);
    state.starts[ctx.id] = (state.starts[ctx.id] ?? 0) + 1;
    super(ctx, env);
    if (state.isDefault) Object.assign(this, { memoryLimit: "96mb", config: {} });
  }
  inside(commands) {
    return commands.map((command) => {
      try {
        return this.db.call(...command);
      } catch (error) {
        return error;
      }
    });
  }
  /** Leaves out the background work that runs while the reply is on its way, which depends on the machine's load. */
  countKeys() {
    return [this.db.dbsize(), takeCounts().rowsRead];
  }
  restart() {
    this.ctx.abort("restart");
  }
}

const actions = {
  configure: (env, name, changes) => void Object.assign(state, changes),
  // The timers of an object's background work are shorter than this.
  idle: () => untilIdle(1_200),
  restart: (env, name) => env.CACHE.getByName(name).restart().catch(() => {}),
  starts: (env, name) => [state.starts[env.CACHE.idFromName(name)]],
  inside: (env, name, commands) => env.CACHE.getByName(name).inside(commands),
  countKeys: (env, name) => env.CACHE.getByName(name).countKeys(),
  pipeline(env, name, commands) {
    const db = cacheletClient(env.CACHE, name);
    return Promise.all(commands.map((command) => db.call(...command).catch((error) => error)));
  },
};

export default {
  async fetch(request, env, ctx) {
    if (new URL(request.url).pathname !== "/test") return app.fetch(request, env, ctx);
    const [action, ...args] = await request.json();
    takeCounts();
    const results = (await actions[action](env, ...args)) ?? [];
    const replies = results.map((reply) => (reply instanceof Error ? "-" + reply.message : reply));
    return Response.json({ replies, ...takeCounts() });
  },
};
`;

const { examples } = parseExamples(readFileSync("docs/getting-started.md", "utf8"));
const { code } = await transform(examples.find((example) => example.code.includes("class Cache")).code, {
  loader: "ts",
});
const bundle = await bundleWorker(code.replace("export default app;", INSTRUMENTS));

// Each test has its own isolate. An earlier test's engine would lower the memory target until it is garbage-collected.
let worker;
beforeEach(() => {
  worker = startWorker(bundle, {
    durableObjects: { CACHE: "Measured" },
    compatibilityFlags: ["experimental"],
    production: { except: { memory: "a restarted object's engine and the test's requests share the isolate" } },
  });
});
afterEach(() => worker.dispose());

async function act(...action) {
  const response = await worker.dispatchFetch("http://worker/test", { method: "POST", body: JSON.stringify(action) });
  assert.ok(response.ok, await response.clone().text());
  return response.json();
}

const pipeline = (name, commands) => act("pipeline", name, commands);
const call = async (name, ...command) => (await pipeline(name, [command])).replies[0];
const isError = (reply) => typeof reply === "string" && reply.startsWith("-OOM");

const BATCH = 1_000;
const keyOf = (at) => `session:${String(Math.imul(at, 0x9e3779b1) >>> 0).padStart(32, "0")}`;

/** Writes sessions in pipelines, and returns the counts of each. */
async function fill(name, count, ttl = 86_400) {
  const requests = [];
  for (let first = 0; first < count; first += BATCH) {
    const commands = range(BATCH).map((at) => ["SET", keyOf(first + at), text(first + at, 300), "EX", ttl]);
    const { replies, ...counts } = await pipeline(name, commands);
    assert.deepEqual(new Set(replies), new Set(["OK"]));
    requests.push(counts);
  }
  return requests;
}

async function assertSignsIn() {
  const signedIn = await worker.dispatchFetch("http://worker/sign-in/ada", { method: "POST" });
  assert.equal(await signedIn.text(), "Signed in\n");
  const cookie = signedIn.headers.get("set-cookie").split(";")[0];
  assert.equal(await (await worker.dispatchFetch("http://worker/", { headers: { cookie } })).text(), "Hello, ada\n");
}

/** Adds 500 fields to each hash in turn, until all are refused. Returns their sizes. */
async function growUntilRefused(name, keys) {
  const sizes = new Map(keys.map((key) => [key, 0]));
  for (const growing = new Set(keys); growing.size > 0;) {
    for (const key of growing) {
      const fields = range(500).flatMap((at) => [`player:${sizes.get(key) + at}`, "profile".repeat(20)]);
      const reply = await call(name, "HSET", key, ...fields);
      if (reply === 500) {
        sizes.set(key, sizes.get(key) + 500);
        continue;
      }
      assert.match(reply, /^-OOM value too large to move to storage/);
      growing.delete(key);
    }
  }
  return sizes;
}

const ORDERS = { "one after another": [["a"], ["b"], ["c"]], ...(runsAllCases && { together: [["a", "b", "c"]] }) };

for (const [order, groups] of Object.entries(ORDERS)) {
  test(`hashes that grow ${order} until they are refused block no other key`, async () => {
    for (const batch of range(60))
      await call("app", "RPUSH", "jobs", ...range(BATCH).map((at) => text(batch * BATCH + at, 100)));
    const sizes = [];
    for (const keys of groups) sizes.push(...(await growUntilRefused("app", keys)));
    for (const round of range(2)) {
      await assertSignsIn();
      for (const [at, [key, size]] of sizes.entries()) {
        assert.equal(await call("app", "HDEL", key, `player:${round}`), 1);
        assert.equal(await call("app", "HLEN", key), size - round - 1);
        assert.equal(await call("app", "SET", "session:1", "ada"), "OK");
        assert.equal(await call("app", "LPOP", "jobs"), text(round * sizes.length + at, 100));
      }
      assert.equal(await call("app", "SET", "page", text(round, 2 * MB)), "OK");
      await act("restart", "app");
    }
  });
}

test("no pipeline of sessions writes more rows than it has keys, and expired ones leave the count", async (t) => {
  const count = runsAllCases ? 200_000 : 120_000;
  const requests = await fill("sessions", count, 1_800);
  assert.deepEqual(
    requests.filter(({ rowsWritten }) => rowsWritten > BATCH),
    [],
  );

  await act("restart", "sessions");
  await act("configure", "sessions", { skippedMs: 3_600_000 });
  const [keys, rowsRead] = (await act("countKeys", "sessions")).replies;
  t.diagnostic(`${keys} keys after ${rowsRead} rows`);
  assert.ok(keys > 0 && rowsRead > 0 && rowsRead < 2 * BATCH);
  await act("idle");
  assert.equal(await call("sessions", "DBSIZE"), 0);
});

test("a default object that is deployed again with less memory and maxstorage keeps all keys", async () => {
  const count = 100_000;
  await act("configure", "deployed", { isDefault: true });
  await fill("deployed", count);
  await call("deployed", "APPEND", keyOf(0), "!");
  await act("configure", "deployed", { isDefault: false });
  for (const stride of [97, runsAllCases ? 1 : 89]) {
    await act("restart", "deployed");
    assert.match(await call("deployed", "INFO", "memory"), /^maxmemory:16777216\r$/m);
    assert.equal(await call("deployed", "DBSIZE"), count);
    for (let first = 0; first < count; first += stride * BATCH) {
      const indexes = range(BATCH)
        .map((at) => first + at * stride)
        .filter((at) => at < count);
      assert.deepEqual(
        await call("deployed", "MGET", ...indexes.map(keyOf)),
        indexes.map((at) => text(at, 300) + (at === 0 ? "!" : "")),
      );
    }
  }
});

for (const removal of ["expire", "are deleted"]) {
  test(`a full SQLite refuses writes without a restart, until a tenth of the sessions ${removal}`, async () => {
    const name = `full until they ${removal}`;
    const startsOf = async () => (await act("starts", name)).replies[0];
    await act("configure", name, { sqlitePages: (12 * MB) / 4_096 });
    // Such values take far less space in a snapshot than in a page.
    const set = (at) => ["SET", keyOf(at), `${at}:`.repeat(60), "EX", at % 10 === 0 ? 600 : 86_400];
    const stored = [];
    for (let first = 0, refusals = 0; refusals < 3; first += BATCH) {
      const indexes = range(BATCH).map((at) => first + at);
      const { replies } = await pipeline(name, indexes.map(set));
      stored.push(...indexes.filter((_, at) => replies[at] === "OK"));
      refusals += Number(replies.every(isError));
    }
    const starts = await startsOf();
    assert.ok(starts <= 2, `${starts} starts`);
    assert.match(await call(name, "INFO", "persistence"), /^stored_keys:\d{5}/m);
    let accepted = 0;
    for (let refusals = 0; refusals < 100;) {
      const reply = await call(name, "SET", `small:${accepted}`, text(accepted, 900));
      assert.match(reply, /^(?:OK|-OOM command not allowed when storage is full\.)$/);
      if (reply === "OK") accepted++;
      else refusals++;
    }

    const removed = stored.filter((at) => at % 10 === 0);
    if (removal === "expire") await act("configure", name, { skippedMs: 3_600_000 });
    else
      for (const part of batches(removed, BATCH))
        assert.equal(await call(name, "DEL", ...part.map(keyOf)), part.length);
    await call(name, "DBSIZE");
    await act("idle");
    assert.equal(await call(name, "SET", "page", text(0, 200_000)), "OK");
    assert.equal(await startsOf(), starts);
    await act("restart", name);
    await call(name, "DBSIZE");
    await act("idle");
    assert.equal(await call(name, "DBSIZE"), stored.length - removed.length + accepted + 1);
  });
}

test("KEYS is refused before it moves data out, if its reply exceeds the memory", async () => {
  if (runsAllCases) await fill("keys", 1_000_000);
  // Long names make as large a reply from fewer keys.
  for (const batch of range(runsAllCases ? 0 : 50)) {
    const commands = range(BATCH).map((at) => ["SET", text(batch * BATCH + at, 800), 1]);
    await pipeline("keys", commands);
  }
  await act("idle");
  const { replies, rowsWritten } = await pipeline("keys", [["KEYS", "*"]]);
  assert.deepEqual([replies, rowsWritten], [["-OOM the reply does not fit in memory"], 0]);
});

test("a value that is too large names the limit, and the next write is stored", async () => {
  const { replies } = await pipeline("large", [["SET", "large", text(0, 10.5 * MB)]]);
  assert.match(replies[0], /^-OOM .*'memoryLimit'/);
  assert.deepEqual((await act("inside", "large", [["SET", "small", "1"]])).replies, ["OK"]);
  await act("restart", "large");
  assert.equal(await call("large", "GET", "small"), "1");
});

test("an object's first write is stored even if memory had to be freed for it", async () => {
  for (const megabytes of [2, 4, 6, 8]) {
    const name = `first ${megabytes}`;
    const commands = range(3).map((at) => ["SET", `key:${at}`, text(at, at === 1 ? megabytes * MB : 10)]);
    const { replies } = await act("inside", name, commands.slice(megabytes % 4 === 0 ? 1 : 0));
    await act("restart", name);
    assert.equal(await call(name, "DBSIZE"), replies.filter((reply) => !isError(reply)).length);
  }
});
