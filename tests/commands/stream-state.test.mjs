// Idempotency records and released entries over time: expiration, memory, blocking, restarts and slot migration.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Slots } from "../../dist/database/slots.js";
import { openSync } from "../../dist/platform/node.js";
import { exportRdb, importRdbSync } from "../../dist/rdb.js";
import { memory } from "../../dist/storage/memory.js";
import { Fleet } from "../deno/fleet.mjs";
import { Ours } from "../js/oracle/sides.mjs";
import { encode } from "../js/oracle/transcript.mjs";

const START = 1_700_000_000_000;

/** A database on a manual clock. `pass(ms)` runs the ticks that become due. */
function start(t, { objects, clock = { now: START }, ...options } = {}) {
  const config = { appendfsync: "always", ...options.config };
  const prepared = (instance) => (instance.onSchedule = () => {});
  const db = openSync({
    ...options,
    ...(objects && { storage: memory(objects) }),
    config,
    prepared,
    now: () => clock.now,
  });
  t.after(() => db.close());
  const pass = async (ms) => {
    const end = clock.now + ms;
    for (let at; (at = db.instance.door.nextTick()) >= 0 && at <= end;) {
      clock.now = Math.max(clock.now, at);
      await Promise.resolve();
      db.instance.work(() => db.instance.tick());
    }
    clock.now = end;
  };
  return { db, clock, pass, run: (line) => db.call(...line.split(" ")) };
}

test("idempotency records are counted in memory, bounded for each producer, and freed when they expire", async (t) => {
  const { db, pass, run } = start(t);
  const add = (producer, name) => run(`XADD s MAXLEN 1 IDMP ${producer} ${name} * f v`);
  const usage = () => run("MEMORY USAGE s");
  const first = add("p", 0);
  const empty = usage();
  for (let name = 1; name < 100; name++) add("p", name);
  assert.equal(add("p", 0), first);
  for (let name = 100; name < 1000; name++) add("p", name);
  assert.notEqual(add("p", 0), first);
  assert.ok(usage() < empty + 20_000);

  const used = () => Number(/used_memory:(\d+)/.exec(db.info("memory"))[1]);
  const before = used();
  const ids = Array.from({ length: 5000 }, (_, producer) => add(producer, "x"));
  assert.ok(Math.abs(usage() / (used() - before) - 1) < 0.3, `${usage()} of ${used() - before}`);
  await pass(99_999);
  assert.equal(add(7, "x"), ids[7]);
  await pass(2000);
  assert.ok(usage() < empty + 5000);
  assert.notEqual(add(7, "x"), ids[7]);
  await pass(101_000);
  assert.equal(db.instance.door.nextTick(), -1);
});

test("producers that fill the memory limit get an error until their records expire", async (t) => {
  const { run, pass } = start(t, { memoryLimit: 8 << 20 });
  const add = (producer) => run(`XADD s MAXLEN 1 IDMP ${producer} x * f v`);
  const first = add(0);
  assert.throws(() => {
    for (let producer = 1; producer < 1e6; producer++) add(producer);
  }, /OOM/);
  assert.equal(run("XLEN s"), 1);
  await pass(102_000);
  assert.notEqual(add(0), first);
});

test("a blocked XREADGROUP CLAIM is served when an entry becomes idle or is released", async (t) => {
  const { db, pass, run } = start(t);
  const clients = new Ours(db);
  clients.open(2);
  const block = (index, options) =>
    clients.send(index, encode(`XREADGROUP GROUP g c${index} ${options} STREAMS s >`.split(" ")));
  /** The ID, idle time and delivery count of the entry that a client has received. */
  const received = (index) => {
    const frame = clients.frames(index).shift();
    const entry = frame?.items[0]?.items[1].items[0].items;
    return entry ? [entry[0].body, entry[2]?.body, entry[3]?.body].join(" ").trim() : frame?.text;
  };
  run("XGROUP CREATE s g 0 MKSTREAM");
  block(0, "BLOCK 0");
  block(1, "BLOCK 5000 CLAIM 300");
  run("XADD s 1 f v");
  assert.equal(received(0), "1-0");
  await pass(200);
  run("XCLAIM s g other 0 1");
  await pass(299);
  assert.equal(received(1), undefined);
  await pass(1);
  assert.equal(received(1), "1-0 300 2");

  block(0, "BLOCK 0 CLAIM 60000");
  run("XNACK s g SILENT IDS 1 1");
  assert.equal(received(0), `1-0 ${START + 500} 2`);

  block(1, "BLOCK 1000 CLAIM 300");
  run("XACK s g 1");
  await pass(999);
  assert.equal(received(1), undefined);
  await pass(1);
  assert.equal(received(1), "*-1\r\n");
  assert.equal(db.instance.door.nextTick(), -1);
});

/** Makes a stream with records whose entries are gone, and with released entries. Returns a check of that state. */
function fill({ run }, count) {
  run("XGROUP CREATE s g 0 MKSTREAM");
  run("XCFGSET s IDMP-MAXSIZE 5000 IDMP-DURATION 1000");
  const add = (run, at) => run(`XADD s IDMP p${at % 7} name-${at} * f v`);
  const ids = Array.from({ length: count }, (_, at) => add(run, at));
  run("XREADGROUP GROUP g c STREAMS s >");
  const released = ids.filter((_, at) => at % 2 === 0).reverse();
  run(`XNACK s g FATAL IDS ${released.length} ${released.join(" ")}`);
  run(`XTRIM s MINID ${ids[4]}`);
  const pending = (run) =>
    JSON.stringify(run(`XPENDING s g - + ${count}`), (_, value) => (value?.map ? value : String(value)));
  const expected = pending(run);
  return ({ run }) => {
    assert.equal(pending(run), expected);
    assert.deepEqual(
      ids.map((_, at) => add(run, at)),
      ids,
    );
    const claimed = Object.values(run("XREADGROUP GROUP g d CLAIM 1000000 STREAMS s >"))[0];
    assert.deepEqual(
      claimed.map(([id]) => id),
      released.slice(0, -2),
    );
  };
}

/** The format versions of a store's manifest and log frames. */
function formats(objects) {
  const found = new Set();
  for (const [name, bytes] of objects) {
    const view = Buffer.from(bytes);
    for (let at = 0; /^(?:manifest|log)/.test(name) && at < view.length; at += 12 + view.readUInt32LE(at)) {
      found.add(`${name.split("/")[0]} ${view[at + 13]}`);
    }
  }
  return [...found].sort();
}

const copy = (objects) => new Map([...objects].map(([name, bytes]) => [name, bytes.slice()]));

for (const loadOnDemand of [false, true]) {
  test(`the state survives a restart from the log and from a snapshot, loadOnDemand: ${loadOnDemand}`, async (t) => {
    const objects = new Map();
    const first = start(t, { objects, loadOnDemand });
    const check = fill(first, 3000);
    await first.db.instance.persistence.flush();
    assert.deepEqual(formats(objects), ["log 6", "manifest 6"]);
    check(start(t, { objects: copy(objects), loadOnDemand }));
    first.run("BGSAVE");
    await first.pass(2000);
    assert.deepEqual(formats(objects), ["manifest 6"]);
    check(start(t, { objects: copy(objects), loadOnDemand }));
  });
}

const RETRY = "XREADGROUP GROUP g c STREAMS s 0";
const DELIVER = ["XGROUP CREATE s g 0 MKSTREAM", "XADD s 1 f v", "XREADGROUP GROUP g c STREAMS s >"];

for (const [store, options] of Object.entries({
  "the log": { loadOnDemand: false },
  "a store that loads on demand": { loadOnDemand: true },
  "a snapshot": { config: { appendonly: "no" } },
})) {
  test(`delivery counts and times survive a restart from ${store}, and empty polls write nothing`, async (t) => {
    const [objects, clock] = [new Map(), { now: START }];
    const first = start(t, { objects, clock, ...options });
    DELIVER.forEach(first.run);
    first.run("BGSAVE");
    await first.pass(2000);
    for (let retry = 0; retry < 5; retry++) first.run(RETRY);
    await first.db.close();

    clock.now += 700;
    const second = start(t, { objects, clock, ...options });
    assert.deepEqual(second.run("XPENDING s g - + 1"), [["1-0", "c", 700, 6]]);
    await second.db.instance.persistence.flush();
    const stored = copy(objects);
    for (const id of [">", "1"]) second.run(`XREADGROUP GROUP g c STREAMS s ${id}`);
    await second.db.close();
    assert.deepEqual(copy(objects), stored);
  });
}

test("instances that share a log agree on delivery counts", async (t) => {
  const fleet = new Fleet(t);
  const [first, second] = [await fleet.open(), await fleet.open()];
  for (const line of [...DELIVER, RETRY, RETRY]) await first.call(...line.split(" "));
  for (const db of [first, second]) assert.equal((await db.call("XPENDING", "s", "g", "-", "+", 1))[0][3], 3);
});

test("an idempotency record survives in the patch of a checkpoint", async (t) => {
  const objects = new Map();
  const { run, pass } = start(t, { objects, loadOnDemand: true, config: { "auto-aof-rewrite-min-size": 1000 } });
  for (let at = 0; at < 2000; at++) run(`XADD s * f ${Math.sqrt(at)}`);
  run("BGSAVE");
  await pass(2000);
  const ids = Array.from({ length: 20 }, (_, at) => run(`XADD s IDMP p ${at} * f v`));
  await pass(2000);
  assert.ok([...objects.keys()].some((name) => name.includes("patch")));
  assert.equal(start(t, { objects: copy(objects), loadOnDemand: true }).run("XADD s IDMP p 3 * f v"), ids[3]);
});

test("a database that loads on demand does not wake again for records that it has expired", async (t) => {
  const [objects, clock] = [new Map(), { now: START }];
  let last = start(t, { objects, clock, loadOnDemand: true });
  for (let at = 0; at < 500; at++) last.run(`XADD s IDMP p${at} i * f v`);
  last.run("BGSAVE");
  await last.pass(2000);
  const reopen = async () => {
    await last.db.close();
    last = start(t, { objects, clock, loadOnDemand: true });
  };
  await reopen();
  await last.pass(110_000);
  await reopen();
  assert.equal(last.db.instance.door.nextTick(), -1);
  last.run("XADD s IDMP p7 i * f v");
  assert.equal(last.run("XLEN s"), 501);
});

test("a stream keeps the configured retention after a restart without that configuration", async (t) => {
  const objects = new Map();
  const first = start(t, { objects, config: { "stream-idmp-duration": 5000 } });
  const id = first.run("XADD s MAXLEN 0 IDMP p i * f v");
  await first.db.instance.persistence.flush();
  assert.equal(start(t, { objects: copy(objects), clock: { now: START + 4e6 } }).run("XADD s IDMP p i * f v"), id);
});

test("instances that share a log recognize each other's duplicates until they expire", async (t) => {
  const fleet = new Fleet(t);
  const [a, b] = [await fleet.open(), await fleet.open()];
  const add = (db) => db.call("XADD", "s", "IDMPAUTO", "p", "*", "f", "v");
  const first = await add(a);
  assert.equal(await add(b), first);
  fleet.now += 100_000;
  const second = await add(b);
  assert.notEqual(second, first);
  assert.equal(await add(a), second);
  fleet.now += 100_000;
  assert.deepEqual([await a.xlen("s"), await b.xlen("s")], [2, 2]);
});

test("the state survives an export and an import", (t) => {
  const [source, target] = [start(t), start(t)];
  const check = fill(source, 3000);
  importRdbSync(target.db, exportRdb(source.db));
  check(target);
});

for (const count of [10, 3000]) {
  test(`a stream of ${count} entries migrates with its state`, (t) => {
    const [source, target] = [start(t), start(t)];
    const check = fill(source, count);
    const all = [[0, 16383]];
    const [out, into] = [new Slots(source.db.instance).export(all), new Slots(target.db.instance).import(all)];
    let batches = 0;
    do into.apply(out.next(batches++, 10_000));
    while (out.left > 0);
    assert.equal(batches > 10, count > 10);
    const info = ({ run }) => ({ ...run("XINFO STREAM s"), "radix-tree-keys": 0, "radix-tree-nodes": 0 });
    assert.deepEqual(info(target), info(source));
    check(target);
  });
}

test("consumers can drain a stream that takes most of the memory limit", (t) => {
  const db = openSync({ memoryLimit: "16mb" });
  t.after(() => db.close());
  const count = 10_000;
  db.call("XGROUP", "CREATE", "s", "count", "$", "MKSTREAM");
  for (let index = 0; index < count; index++) db.call("XADD", "s", "*", "f", "v".repeat(1_000));
  const read = (...options) => db.call("XREADGROUP", ...options, "STREAMS", "s", ">");
  // A reply that cannot fit is refused before any entry is delivered.
  assert.throws(() => read("GROUP", "count", "c", "NOACK"), { code: "OOM" });
  for (let left = count; left > 100; left -= 100) {
    assert.equal(read("COUNT", 100, "GROUP", "count", "c", ...(left % 200 ? ["NOACK"] : [])).s.length, 100);
  }
  db.call("XGROUP", "CREATE", "s", "new", "$");
  db.call("XADD", "s", "*", "f", "v");
  assert.equal(read("GROUP", "new", "c", "CLAIM", 0).s.length, 1);
});

test("a group's position is logged after its read counter has wrapped around", async (t) => {
  const fleet = new Fleet(t);
  const [first, second] = [await fleet.open(), await fleet.open()];
  for (const id of ["1-1", "2-1", "3-1"]) await first.call("XADD", "s", id, "f", "v");
  await first.call("XGROUP", "CREATE", "s", "g", "1-1", "ENTRIESREAD", "9223372036854775807");
  const read = (db) => db.call("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "NOACK", "STREAMS", "s", ">");
  assert.equal((await read(first)).s[0][0], "2-1");
  assert.equal((await read(second)).s[0][0], "3-1");
});

test("pending entries can be claimed from a long stream that takes most of the memory limit", (t) => {
  const db = openSync({ memoryLimit: "4mb" });
  t.after(() => db.close());
  db.call("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM");
  for (let index = 1; index <= 50_000; index++) db.call("XADD", "s", `${index}-0`, "f", "v".repeat(30));
  assert.equal(db.call("XREADGROUP", "GROUP", "g", "a", "COUNT", 20, "STREAMS", "s", ">").s.length, 20);
  assert.deepEqual(db.call("XCLAIM", "s", "g", "b", 0, "1-0", "2-0", "JUSTID"), ["1-0", "2-0"]);
  assert.equal(db.call("XAUTOCLAIM", "s", "g", "c", 0, "0", "COUNT", 10)[1].length, 10);
});
