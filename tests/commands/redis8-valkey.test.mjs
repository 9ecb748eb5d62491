// @ts-check
// The additions of Redis 8.8 and Valkey 9.1: generated commands beside both servers, and what transcripts cannot show.
// `npm run oracle -- --server redis8` compares more commands.
// needs: redis8-server, valkey-server
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { memory } from "../../dist/storage/memory.js";
import { referenceServer } from "../../scripts/servers.mjs";
import { oracle } from "../js/oracle/main.mjs";

const START_MS = 1_700_000_000_000;

for (const [server, commands, addition] of /** @type {const} */ ([
  ["redis8", 4000, "increx"],
  ["valkey", 2000, "delifeq"],
])) {
  test(`generated commands get the same replies as from ${server}`, async () => {
    const { findings, answers } = await oracle({ commands, seed: 1, program: await referenceServer(server) });
    assert.deepEqual([...findings.keys()], []);
    for (const name of [addition, "hsetex"]) assert.ok(answers.get(name).ok > 0, `${name} never succeeded`);
  });
}

test("INCREX limits the requests of each window", () => {
  let now = START_MS;
  const db = openSync({ now: () => now });
  const request = () => db.call("INCREX", "requests", "UBOUND", 2, "EX", 60, "ENX");
  assert.deepEqual(request(), [1, 1]);
  now += 59_000;
  assert.deepEqual(request(), [2, 1]);
  assert.deepEqual(request(), [2, 0]);
  now += 1001;
  assert.deepEqual(request(), [1, 1]);
  db.close();
});

for (const policy of ["allkeys-lrm", "volatile-lrm"]) {
  test(`${policy} evicts keys that are only read before keys that are written`, () => {
    let now = START_MS;
    const db = openSync({ now: () => now, config: { "maxmemory-policy": policy, "maxmemory-samples": 64 } });
    const [read, written] = ["read", "written"].map((name) => Array.from({ length: 100 }, (_, i) => `${name}:${i}`));
    for (const key of [...written, ...read]) db.call("SET", key, "x".repeat(10_000), "EX", 1000);
    now += 10_000;
    for (const key of written) db.call("SETRANGE", key, 0, "y");
    now += 10_000;
    for (const key of read) db.call("GET", key);
    const used = Number(/used_memory:(\d+)/.exec(String(db.call("INFO", "memory")))?.[1]);
    db.call("CONFIG", "SET", "maxmemory", used - 400_000);
    db.call("SET", "trigger", 1);
    assert.equal(db.call("EXISTS", ...written), 100);
    assert.ok(Number(db.call("EXISTS", ...read)) < 90);
    db.close();
  });
}

test("a BITOP whose result does not fit in the log fails with OOM, and loses nothing", async () => {
  const outcomes = new Set();
  for (const megabytes of [1, 2, 3, 4, 5, 6, 8]) {
    const objects = new Map();
    const config = { save: "", appendonly: "yes" };
    const db = openSync({ storage: memory(objects), memoryLimit: "32mb", config });
    db.call("SETBIT", "large", megabytes * 2 ** 23 - 1, 1);
    db.call("SET", "result", "unchanged");
    try {
      db.call("BITOP", "DIFF", "result", "large", "missing");
      outcomes.add("stored");
    } catch (error) {
      assert.match(String(error), /OOM/);
      assert.equal(db.call("GET", "result"), "unchanged");
      outcomes.add("refused");
    }
    const digest = db.call("DIGEST", "result");
    await db.close();
    const reopened = openSync({ storage: memory(objects), memoryLimit: "32mb", config });
    assert.equal(reopened.call("DIGEST", "result"), digest);
    await reopened.close();
  }
  assert.deepEqual([...outcomes], ["stored", "refused"]);
});
