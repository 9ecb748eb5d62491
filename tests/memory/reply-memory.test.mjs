// A large reply competes for memory with the command's events and log records, which are written after it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { memory } from "../../dist/storage/memory.js";
import { EngineConnection } from "../simulator/wire.mjs";
import { sampledTest } from "./support/selection.mjs";
import { MB, range } from "./support/values.mjs";

const KB = 1024;
const NAME = "n".repeat(200 * KB);
const VALUE = "v".repeat(50 * KB);
const NAMES = range(3000, (at) => `${at}`.padEnd(100, "n"));
const repeat = (count, ...words) => range(count, () => words).flat();

const SMALL = ["SET", "value", VALUE];
const expiring = (key) => ["SET", key, 1, "EX", 1];
const list = (key) => range(50, () => ["RPUSH", key, VALUE]);
const hash = range(50, (at) => ["HSET", "hash", at, VALUE]);
const fields = NAMES.map((name) => ["HSET", "hash", name, 1]);
const sort = (...options) => ["SORT", "list", "ALPHA", ...options, ...repeat(10, "GET", "#")];

/** The commands that prepare each case, and last the command itself. */
const CASES = {
  "MGET of a long missing key": [SMALL, ["MGET", ...repeat(50, "value"), NAME]],
  "MGET that starts with a long expired key": [SMALL, expiring(NAME), ["MGET", NAME, ...repeat(50, "value")]],
  "MGET that ends with a long expired key": [SMALL, expiring(NAME), ["MGET", ...repeat(50, "value"), NAME]],
  "MGET of many missing keys": [SMALL, ["MGET", ...repeat(50, "value"), ...NAMES]],
  "MGET of many expired keys": [SMALL, ...NAMES.map(expiring), ["MGET", ...repeat(50, "value"), ...NAMES]],
  "JSON.MGET of a long missing key": [
    ["JSON.SET", "json", "$", `"${VALUE}"`],
    ["JSON.MGET", ...repeat(50, "json"), NAME, "$"],
  ],
  "LPOP of a long key": [...list(NAME), ["LPOP", NAME, 49]],
  "LMPOP of a long key": [...list(NAME), ["LMPOP", 1, NAME, "LEFT", "COUNT", 49]],
  "GETEX of a long key": [
    ["SETRANGE", NAME, 2 * MB, "x"],
    ["GETEX", NAME, "EX", 99],
  ],
  "HGETEX of many fields": [
    ...hash,
    ...fields,
    ["HGETEX", "hash", "EX", 99, "FIELDS", 3050, ...range(50, String), ...NAMES],
  ],
  "SORT BY a long missing key": [["RPUSH", "list", NAME], sort("BY", "*")],
  "SORT BY a long expired key": [["RPUSH", "list", NAME], expiring(NAME), sort("BY", "*")],
  "SORT GET of a long expired key": [["RPUSH", "list", NAME], expiring(NAME), sort("GET", "*")],
  "SORT STORE by a long expired key": [["RPUSH", "list", NAME], expiring(NAME), sort("BY", "*", "STORE", "sorted")],
};

function attempt(db, command) {
  try {
    db.call(...command);
    return true;
  } catch (error) {
    if (error.code !== "OOM") throw error;
    return false;
  }
}

/** Runs a case beside so many other keys, and returns whether its command was accepted. */
async function isAccepted(commands, events, fillers) {
  let now = 1e12;
  const config = { "notify-keyspace-events": events, "auto-aof-rewrite-percentage": 0, save: "" };
  const db = await open({ memoryLimit: 14 * MB, seed: 1, now: () => now, storage: memory(), config });
  try {
    await db.psubscribe("nothing:*", () => {});
    for (const command of commands.slice(0, -1)) db.call(...command);
    await db.durable();
    for (let at = 0; at < fillers; at++) if (!attempt(db, ["SETRANGE", `filler:${at}`, 20 * KB, "x"])) return false;
    now += 2000;
    return attempt(db, commands.at(-1));
  } finally {
    await db.close();
  }
}

const replyTest = sampledTest(/SORT BY a long expired/);

for (const [name, commands] of Object.entries(CASES)) {
  replyTest(`${name} succeeds or is refused, however little memory its reply leaves`, async () => {
    for (const events of ["", "KEAm"]) {
      let accepted = 0;
      for (let fillers = 100; fillers < 650; fillers += 7) accepted += await isAccepted(commands, events, fillers);
      assert.ok(accepted > 0, `it was never accepted with the events "${events}"`);
    }
  });
}

test("a read that evicts for its reply publishes each event once", async (t) => {
  let now = 1e12;
  const config = { "notify-keyspace-events": "Exm", "maxmemory-policy": "allkeys-lru" };
  const db = await open({ memoryLimit: 16 * MB, seed: 1, now: () => now, config });
  t.after(() => db.close());
  for (let at = 0; at < 400; at++) db.set(`filler:${at}`, VALUE);
  now += 5000;
  db.call(...SMALL);
  db.call(...expiring("expired"));
  const events = [];
  await db.psubscribe("__keyevent@0__:*", ({ channel, message }) => events.push(`${channel.slice(15)} ${message}`));
  now += 2000;

  const reply = db.call("MGET", "expired", "missing", ...repeat(30, "value"));
  assert.deepEqual(reply, [null, null, ...repeat(30, VALUE)]);
  await new Promise(setImmediate);
  assert.deepEqual(events, ["expired expired", "keymiss expired", "keymiss missing"]);
});

const IDS = range(3000, (at) => `${at + 1}-1`);
const WIDE_WRITES = [
  [(id) => ["HSET", "key", id, 1], ["HEXPIRE", "key", 99, "FIELDS"]],
  [(id) => ["HSETEX", "key", "EX", 99, "FIELDS", 1, id, 1], ["HPERSIST", "key", "FIELDS"]],
  [(id) => ["XADD", "key", id, "f", 1], ["XDELEX", "key", "IDS"]],
];

for (const [add, write] of WIDE_WRITES) {
  test(`${write[0]} after a large reply changes data only if it can say so`, async () => {
    for (let kilobytes = 2000; kilobytes < 3200; kilobytes += 100) {
      const db = await open({ memoryLimit: 8 * MB, seed: 1, now: () => 1e12 });
      try {
        for (const id of IDS) db.call(...add(id));
        db.call("SETRANGE", "large", kilobytes * KB, "x");
        const before = db.call("DUMP", "key");
        const connection = new EngineConnection(db);
        // The new value keeps the output from growing in place.
        const commands = [
          ["MULTI"],
          ["GET", "large"],
          ["SETRANGE", "new", 300 * KB, "x"],
          [...write, IDS.length, ...IDS],
          ["EXEC"],
        ];
        const { frame } = (await connection.send(commands.map((command) => command.map(String)))).at(-1);
        const isAccepted = frame.items[2].items !== undefined;
        assert.equal(db.call("DUMP", "key") !== before, isAccepted, `after ${kilobytes} KB`);
      } finally {
        await db.close();
      }
    }
  });
}
