// Slot migration of lists, streams and sorted sets in parts, while they are written.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Slots } from "../../../dist/database/slots.js";
import { Chance } from "../../js/oracle/generate.mjs";
import { MB, Place, range, text } from "./place.mjs";
import { addJobs, checkJobs, QUEUES } from "./queues.mjs";

const ALL_SLOTS = [[0, 16383]];
const OWNER = { name: "source", slots: ALL_SLOTS };
const LISTS = ["{t}jobs", "{t}active"];
const STREAM = "{t}events";
const BOARD = "{t}board";
const KEYS = [...LISTS, STREAM, BOARD, "{t}top", "{t}short", "{t}copy"];

/** Tiny nodes and parts, so that a few KB make a tree. */
const TINY = { config: { "list-max-listpack-size": "4", "stream-node-max-entries": "4" }, partBytes: 128 };

/** Two stores, and a migration of all slots between them. Either side can restart. */
class Move {
  /** The size of all batches that have arrived. */
  bytes = 0;
  #partBytes;

  constructor(t, { partBytes, ...options } = TINY) {
    this.#partBytes = partBytes;
    this.source = new Place(options);
    this.target = new Place(options);
    this.restartSource();
    this.restartTarget();
    t.after(() => [this.source, this.target].forEach((place) => place.sleep()));
  }

  #wake(place, nodes) {
    const slots = new Slots(place.wake().instance);
    if (this.#partBytes) place.db.call("DEBUG", "PART-SIZE", this.#partBytes);
    slots.set({ epoch: 1, nodes });
    return slots;
  }

  restartSource() {
    this.sender = this.#wake(this.source, [OWNER]);
    this.export = undefined;
    this.arrived = 0;
  }

  restartTarget() {
    this.receiver = this.#wake(this.target, [{ name: "target", slots: [] }, OWNER]);
  }

  call = (...argv) => this.source.db.call(...argv);

  pass(milliseconds) {
    this.source.pass(milliseconds);
    this.target.pass(milliseconds);
  }

  /** Transfers a batch, and returns what is left. */
  send({ size = 2_000, isLost = false } = {}) {
    this.export ??= this.sender.export(ALL_SLOTS);
    const batch = this.export.next(this.arrived, size);
    if (isLost) return Infinity;
    const keys = this.receiver.import(ALL_SLOTS);
    keys.apply(batch);
    keys.end();
    while (this.receiver.isDropping) this.target.db.instance.tick();
    this.arrived++;
    this.bytes += batch.length;
    return this.export.left;
  }

  /** Holds the slots, sends the rest and compares both sides. Returns the bytes that were sent during the hold. */
  finish(contentsOf = contents) {
    const before = this.bytes;
    this.sender.hold(ALL_SLOTS);
    while (this.send() > 0);
    this.export.end();
    this.sender.release(ALL_SLOTS);
    this.restartTarget();
    this.receiver.set({ epoch: 2, nodes: [{ name: "target", slots: ALL_SLOTS }] });
    assert.deepEqual(contentsOf(this.target.db), contentsOf(this.source.db));
    return this.bytes - before;
  }
}

function streamState(db, key) {
  const info = db.call("XINFO", "STREAM", key);
  const counters = ["length", "last-generated-id", "max-deleted-entry-id", "entries-added", "iids-tracked"];
  const pending = db.call("XPENDING", key, "g", "-", "+", 100_000).map(([id, owner, , count]) => [id, owner, count]);
  const field = (name) => (Array.isArray(info) ? info[info.indexOf(name) + 1] : info[name]);
  return [counters.map(field), db.call("XRANGE", key, "-", "+"), db.call("XINFO", "GROUPS", key), pending];
}

const READERS = {
  list: (db, key) => db.call("LRANGE", key, 0, -1),
  stream: streamState,
  zset: (db, key) => db.call("ZRANGE", key, 0, -1, "WITHSCORES"),
};

function contents(db) {
  return KEYS.map((key) => {
    const type = db.call("TYPE", key);
    return { key, type, value: READERS[type]?.(db, key), expiry: db.call("PEXPIRETIME", key) };
  });
}

const job = (index) => text(index, 40);

const addPlayers = (call, key, count) =>
  call("ZADD", key, ...range(count).flatMap((index) => [index % 100, job(index)]));

function fill({ call }, count) {
  addPlayers(call, BOARD, count);
  for (const key of LISTS) call("RPUSH", key, ...range(count).map(job));
  call("XGROUP", "CREATE", STREAM, "g", 0, "MKSTREAM");
  for (const index of range(count)) call("XADD", STREAM, "*", "job", job(index));
  call("XREADGROUP", "GROUP", "g", "early", "COUNT", 30, "STREAMS", STREAM, ">");
}

const UNREPLICATED = "redis.set_repl(redis.REPL_AOF) return redis.call('RPUSH', KEYS[1], ARGV[1])";

/** Runs a write that replaces none of the large keys. */
function write({ call }, chance) {
  const list = chance.pick(LISTS);
  const end = () => chance.pick(["LEFT", "RIGHT"]);
  const element = chance.percent(20) ? chance.below(1_000) : job(chance.below(1_000));
  const pendingId = () => chance.pick([["0-1"], ...call("XPENDING", STREAM, "g", "-", "+", 10)])[0];
  const someId = () => call("XRANGE", STREAM, "-", "+", "COUNT", 1 + chance.below(100)).at(-1)[0];
  chance.pick([
    () => call(chance.pick(["LPUSH", "RPUSH"]), list, element, element),
    () => call(chance.pick(["LPOP", "RPOP"]), list),
    () => call("LMOVE", list, chance.pick([...LISTS, "{t}short"]), end(), end()),
    () => call("RPOPLPUSH", chance.pick([...LISTS, "{t}short"]), list),
    () => call("BLMOVE", list, chance.pick(LISTS), end(), end(), 0),
    () => call("LMPOP", 2, "{t}none", list, end(), "COUNT", 2),
    () => call("LSET", list, chance.below(100), element),
    () => call("LREM", list, chance.pick([1, -1]), element),
    () => call("LINSERT", list, "BEFORE", job(chance.below(1_000)), element),
    () => call("LTRIM", list, 1, -2),
    () => call("EVAL", UNREPLICATED, 1, list, element),
    () => [["MULTI"], ["LPOP", list], ["XADD", STREAM, "*", "job", element], ["EXEC"]].forEach((argv) => call(...argv)),
    () =>
      call(
        ...chance.pick([
          ["PEXPIRE", list, 3_600_000],
          ["PERSIST", list],
        ]),
      ),
    () => call("XADD", STREAM, "MAXLEN", "~", call("XLEN", STREAM) - 2, "*", "job", element),
    () => call("XADD", STREAM, "IDMP", "producer", chance.below(20), "*", "job", element),
    () => call("XREADGROUP", "GROUP", "g", `c${chance.below(3)}`, "COUNT", 2, "STREAMS", STREAM, chance.pick([">", 0])),
    () => call("XACK", STREAM, "g", pendingId()),
    () => call("XAUTOCLAIM", STREAM, "g", "claimer", 0, 0, "COUNT", 2),
    () => call("XDEL", STREAM, someId()),
    () => call("ZADD", BOARD, chance.pick(["CH", "GT", "NX"]), chance.below(100), element),
    () => call("ZINCRBY", BOARD, 0.1, element),
    () => call("ZREM", BOARD, element),
    () =>
      call(
        ...chance.pick([
          ["ZPOPMIN", BOARD],
          ["BZPOPMAX", BOARD, 0],
          ["ZMPOP", 2, "{t}none", BOARD, "MIN", "COUNT", 2],
        ]),
      ),
    () => call("ZREMRANGEBYRANK", BOARD, 200, 201),
    () => call("GEOADD", BOARD, 13, 38, element),
    () => call("ZRANGESTORE", "{t}top", BOARD, 0, 2, "REV"),
    () => call("DEBUG", chance.pick(["UNLOAD-VALUES", "UNLOAD-KEYS"])),
  ])();
}

/** Sends batches between writes until nothing is left. */
function sendWhileWriting(move, chance, disturb = () => {}) {
  for (let round = 0; move.send({ size: 500 + chance.below(5_000), isLost: chance.percent(10) }) > 0; round++) {
    assert.ok(round < 5_000, "the migration does not converge");
    range(chance.below(8)).forEach(() => write(move, chance));
    move.pass(chance.below(300));
    disturb(round);
  }
  range(3).forEach(() => write(move, chance));
}

test("keys are sent once despite writes, lost batches and restarts of the target", (t) => {
  const quiet = new Move(t);
  fill(quiet, 2_000);
  const size = quiet.finish();
  for (const seed of range(3)) {
    const move = new Move(t);
    const chance = new Chance(seed);
    fill(move, 2_000);
    move.call("DEBUG", "UNLOAD-VALUES");
    sendWhileWriting(move, chance, () => chance.percent(5) && move.restartTarget());
    assert.ok(move.finish() < 3_000, `seed ${seed}`);
    assert.ok(move.bytes < 1.25 * size, `seed ${seed} sent ${move.bytes} bytes instead of ${size}`);
  }
});

test("a key that is replaced starts again, as does a source that restarts", (t) => {
  for (const seed of range(5)) {
    const move = new Move(t);
    const chance = new Chance(100 + seed);
    const { call } = move;
    const refill = (key) => call("RPUSH", key, ...range(500).map(job));
    fill(move, 1_000);
    const replacements = [
      (key) => [call("DEL", "{t}none", key), refill(key)],
      (key) => [call("LTRIM", key, 1, 0), refill(key)],
      (key) => [call("PEXPIRE", key, 1), move.pass(2), refill(key)],
      (key) => [refill("{t}copy"), call("RENAME", "{t}copy", key)],
      (key) => call("COPY", key, "{t}copy", "REPLACE"),
      (key) => call("RESTORE", key, 0, move.source.db.binary().call("DUMP", LISTS[0]), "REPLACE"),
      () => call("ZUNIONSTORE", BOARD, 1, BOARD, "WEIGHTS", 2),
      () => [call("ZREMRANGEBYRANK", BOARD, 3, -1), addPlayers(call, BOARD, 500)],
      () => [call("FLUSHALL"), fill(move, 500)],
      () => move.restartSource(),
    ];
    const disturb = (round) => round < 60 && chance.percent(20) && chance.pick(replacements)(chance.pick(LISTS));
    sendWhileWriting(move, chance, disturb);
    move.finish();
  }
});

test("a key whose TTL is renewed does not expire on the target", (t) => {
  const move = new Move(t);
  fill(move, 1_000);
  const renew = () => KEYS.forEach((key) => move.call("PEXPIRE", key, 1_000));
  const wait = () => range(3).forEach(() => [renew(), move.pass(500)]);
  for (renew(); move.send() > 0;) wait();
  wait();
  // This hold is withdrawn after the target has got the TTLs.
  move.sender.hold(ALL_SLOTS);
  while (move.send() > 0);
  move.sender.release(ALL_SLOTS);
  wait();
  move.finish();
  assert.equal(move.target.db.call("LLEN", LISTS[0]), 1_000);
});

test("a list and a backlog that both exceed memory move once, and leave nothing in the source's store", (t) => {
  const move = new Move(t, { memoryLimit: 8 * MB });
  const [key] = LISTS;
  let next = 0;
  const push = () => move.call("RPUSH", key, ...range(100).map(() => text(next++, 1_000)));
  range(200).forEach(push);
  while (move.bytes < MB) move.send({ size: MB });
  range(120).forEach(() => [push(), move.call("LPOP", key, 100), move.pass(100)]);
  // One command can be larger than the backlog's share of memory.
  move.call("RPUSH", key, ...range(12).map((index) => text(index, 90_000)));
  while (move.send({ size: MB }) > 0);
  move.finish((db) => [
    db.call("LLEN", key),
    ...range(200).map((at) => db.call("LRANGE", key, at * 100, at * 100 + 1)),
  ]);
  assert.ok(move.bytes < 35e6, `${move.bytes} bytes`);
  move.call("DEL", key);
  move.pass(600_000);
  assert.ok(move.source.size < MB, `${move.source.size} bytes`);
});

test("a sorted set that exceeds memory moves once while it is written", (t) => {
  const move = new Move(t, { memoryLimit: 8 * MB });
  const { db } = move.source;
  const length = 10_000;
  let taken = 0;
  addJobs(db, "zset", BOARD, length);
  while (move.send({ size: MB / 2 }) > 0) {
    addJobs(db, "zset", BOARD, 100, length + taken);
    taken += QUEUES.zset.consume(db, BOARD).length;
    move.pass(100);
  }
  assert.ok(move.finish((side) => side.call("ZCARD", BOARD)) < MB / 2);
  assert.ok(move.bytes < 1.1 * 1000 * (length + taken), `${move.bytes} bytes for ${length + taken} members`);
  checkJobs(move.target.db, "zset", BOARD, range(length + taken).slice(taken));
  move.call("DEL", BOARD);
  move.pass(600_000);
  assert.ok(move.source.size < MB, `${move.source.size} bytes`);
});

test("a backlog that the store refuses stays in memory, and the key is sent again once that is too much", (t) => {
  const move = new Move(t, { memoryLimit: 8 * MB });
  const [key] = LISTS;
  move.call("RPUSH", key, ...range(1_000).map((index) => text(index, 1_000)));
  while (move.bytes < 100_000) move.send({ size: 20_000 });
  move.source.onCall = (name) => assert.notEqual(name, "put");
  range(200).forEach((index) => move.call("LSET", key, 0, text(index, 10_000)));
  move.source.onCall = undefined;
  assert.ok(move.export.wasted > 0);
  move.finish();
});

test("an unreadable part fails the batch with IOERR, and a later one continues", (t) => {
  const move = new Move(t, { memoryLimit: 8 * MB });
  move.call("RPUSH", LISTS[0], ...range(1_000).map((index) => text(index, 1_000)));
  while (move.bytes < 100_000) move.send({ size: 20_000 });
  move.source.onCall = (name) => assert.notEqual(name, "get");
  assert.throws(() => range(100).forEach(() => move.send()), /IOERR cannot read the stored value of key '\{t\}jobs'/);
  move.source.onCall = undefined;
  move.finish();
});

test("MIGRATE changes nothing if the key does not fit in memory or cannot be read", (t) => {
  const place = new Place();
  const db = place.wake();
  t.after(() => place.sleep());
  const push = (key) => db.call("RPUSH", key, ...range(100).map((index) => text(index, 10_000)));
  // Both fail before they connect, and this database has no network.
  const migrate = (key) => db.call("MIGRATE", "127.0.0.1", 0, key, 0, 1_000);
  push("small");
  range(20).forEach(() => push("large"));
  assert.throws(() => migrate("large"), /OOM not enough memory to serialize the keys for MIGRATE/);
  place.onCall = (name) => assert.notEqual(name, "get");
  assert.throws(() => migrate("small"), /IOERR cannot read the stored value of key 'small'/);
  place.onCall = undefined;
  assert.deepEqual([db.call("LLEN", "small"), db.call("LLEN", "large")], [100, 2_000]);
});
