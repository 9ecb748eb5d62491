// @ts-check
// A replica that runs out of memory, on a simulated network and clock: it stops visibly, backs off and recovers.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Network } from "../../dist/database/network.js";
import { openSync } from "../../dist/platform/node.js";
import { serve } from "../../dist/server/index.js";
import { memory } from "../../dist/storage/memory.js";
import { until } from "../support/wait.mjs";
import { connectReplica } from "../memory/support/link.mjs";
import { Simulation } from "../memory/support/simulation.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const test = sampledTest(
  /never visible in part/,
  /promoted/,
  /continues where/,
  /copy of its backlog/,
  /applied once/,
  /fragmented heap/,
  /no key as missing/,
  /reopen .* 60000 bytes/,
);

/** @typedef {import("node:test").TestContext} TestContext */
/** @typedef {(string | number)[]} Command */

const MB = 1 << 20;
const CONFIG = { "enable-debug-command": "yes", appendfsync: "always" };

/**
 * A master without a limit, and a replica of it.
 * @param {TestContext} t
 * @param {object} [options] The options of the replica.
 */
function start(t, options = {}) {
  const network = new Network(1_700_000_000_000);
  /** @type {(ip: string, options?: object, master?: string) => any} */
  const open = (ip, options = {}, master = undefined) => {
    const config = { ...CONFIG, ...(master && { replicaof: `${master} 6379` }) };
    const db = openSync({ ...network.place(ip, 6379), seed: 1, ...options, config });
    t.after(() => db.close());
    return db;
  };
  const master = open("10.0.0.1");
  const openReplica = (more = {}) => open("10.0.0.2", { memoryLimit: 16 * MB, ...options, ...more }, "10.0.0.1");
  const replica = openReplica();
  const pass = (/** @type {number} */ ms) => {
    // In-process commands leave their output for the next microtask.
    master.instance.work(() => {});
    network.pass(ms);
  };
  const write = (/** @type {Command[]} */ ...commands) => {
    for (const command of commands) master.call(...command);
    pass(50);
  };
  /** The seconds from now at which the replica asks its master for data. */
  const attempts = (/** @type {number} */ seconds) => {
    const count = () => Number(field(master, "sync_full")) + Number(field(master, "sync_partial_ok"));
    const times = [];
    for (let second = 1, last = count(); second <= seconds; second++) {
      pass(1000);
      for (; last < count(); last++) times.push(second);
    }
    return times;
  };
  const assertEqual = (db = replica) => {
    assert.equal(field(db, "master_link_status"), "up");
    assert.equal(field(db, "master_sync_last_error"), undefined);
    assert.equal(field(db, "slave_priority"), "100");
    assert.equal(db.call("DEBUG", "DIGEST"), master.call("DEBUG", "DIGEST"));
  };
  pass(100);
  return { master, replica, open, openReplica, pass, write, attempts, assertEqual };
}

/** @type {(db: any, name: string) => string | undefined} */
const field = (db, name) =>
  new RegExp(`^${name}:(.*)`, "m").exec(db.call("INFO", "stats", "replication", "memory"))?.[1];

/** @type {(replica: any, master: any) => boolean} */
const hasCaughtUp = (replica, master) =>
  field(replica, "master_link_status") === "up" &&
  field(replica, "master_repl_offset") === field(master, "master_repl_offset");

/** @type {(...commands: Command[]) => Command[]} */
const transaction = (...commands) => [["MULTI"], ...commands, ["EXEC"]];

/** @type {(count: number, make: (index: number) => any) => any[]} */
const times = (count, make) => Array.from({ length: count }, (_, index) => make(index));

/** A short command that makes a string of 20 MB. */
const HUGE = ["SETRANGE", "large", 20 * MB, "x"];

test("a replica applies ZRANGESTORE of a few members of a large sorted set", (t) => {
  const { replica, master, write, assertEqual } = start(t, { memoryLimit: 32 * MB });
  for (let next = 0; Number(field(replica, "used_memory")) < 13 * MB; next += 1000) {
    write(["ZADD", "board", ...times(1000, (at) => [next + at, String(next + at).padStart(85, "m")]).flat()]);
    assert.ok(next < 1e6);
  }
  write(["ZRANGESTORE", "top", "board", 0, 9], ["SET", "later", 1]);
  assert.deepEqual([replica.zcard("top"), replica.get("later")], [10, "1"]);
  assert.equal(field(master, "sync_partial_ok"), "0");
  assertEqual();
});

/** @type {Record<string, { before: Command[], inside: Command[] }>} */
const TOO_LARGE = {
  "a JSON write": {
    before: [["JSON.SET", "large", "$", JSON.stringify(times(2000, () => 0))]],
    inside: [["JSON.SET", "large", "$[*]", JSON.stringify("v".repeat(10_000))]],
  },
  "a string that grows": { before: [], inside: [HUGE] },
  "copies of a set": {
    before: times(20, (batch) => ["SADD", "set", ...times(1000, (at) => `${batch}:${at}`.padEnd(100))]),
    inside: times(10, (at) => ["COPY", "set", `copy${at}`]),
  },
};

for (const [name, { before, inside }] of Object.entries(TOO_LARGE)) {
  test(`a transaction that runs out of memory in ${name} is never visible in part`, async (t) => {
    const objects = new Map();
    const { master, replica, open, pass, write, assertEqual } = start(t, { storage: memory(objects) });
    const below = open("10.0.0.3", {}, "10.0.0.2");
    for (const command of [["MSET", "first", 0, "last", 0], ...before]) write(command);
    pass(2000);
    assertEqual(below);
    const acknowledged = Number(field(master, "master_repl_offset"));

    write(...transaction(["INCR", "first"], ...inside, ["INCR", "last"]));
    assert.throws(() => replica.mget(["first", "last"]), { code: "MASTERDOWN" });
    assert.match(field(replica, "master_sync_last_error") ?? "", /^Out of memory for the master's command '/);
    assert.equal(field(replica, "master_link_status"), "down");
    assert.equal(field(replica, "slave_priority"), "0");
    assert.equal(replica.lag(), Infinity);
    assert.equal(field(master, "connected_slaves"), "0");
    assert.deepEqual(below.mget(["first", "last"]), ["0", "0"]);
    assert.equal(Number(field(below, "slave_repl_offset")), acknowledged);

    await replica.instance.persistence.flush();
    const stored = memory(new Map([...objects].map(([name, bytes]) => [name, bytes.slice()])));
    const restarted = open("10.0.0.4", { storage: stored }, "10.0.0.1");
    assert.equal(restarted.dbsize(), 0);
    assert.equal(field(restarted, "repl_backlog_active"), "0");
    restarted.instance.close();

    pass(5000);
    assert.throws(() => replica.get("first"), { code: "MASTERDOWN" });
    write(["DEL", "large", ...times(10, (at) => `copy${at}`)]);
    pass(20_000);
    assert.deepEqual(replica.mget(["first", "last"]), ["1", "1"]);
    assertEqual();
    // A server with several connections sends a large snapshot over several turns of the event loop.
    await until(() => (pass(100), field(below, "master_link_status") === "up"), { intervalMs: 1 });
    assertEqual(below);
  });
}

test("a replica that has discarded its data can be promoted by hand, and is then empty", (t) => {
  const { replica, write } = start(t);
  write(...transaction(["SET", "first", 1], HUGE));
  replica.call("REPLICAOF", "NO", "ONE");
  assert.equal(replica.dbsize(), 0);
  assert.equal(field(replica, "master_repl_offset"), "0");
});

test("the delay doubles up to five minutes, and a snapshot replaces a command that never fits", (t) => {
  const { master, replica, write, attempts, assertEqual } = start(t);
  write(["SET", "a", 1]);
  write(["SETRANGE", "large", 17 * MB, "x"], ["SET", "a", 2]);
  assert.equal(replica.get("a"), "1");
  assert.equal(field(replica, "master_sync_last_error"), "Out of memory for the master's command 'setrange'");
  assert.equal(field(replica, "master_sync_retry_in_seconds"), "1");
  assert.deepEqual(attempts(900), [1, 3, 7, 15, 31, 63, 127, 255, 511, 811]);
  assert.equal(field(master, "sync_partial_ok"), "2");
  assert.match(field(replica, "master_sync_last_error") ?? "", /snapshot.*memory/);

  write(["DEL", "large"]);
  assert.equal(attempts(300).length, 1);
  assertEqual();
});

test("the delay keeps growing if the stream fails soon after each snapshot, and not after a quiet minute", (t) => {
  const { replica, write, pass, assertEqual } = start(t);
  const fail = () => {
    write(...transaction(["INCR", "n"], HUGE, ["DEL", "large"]));
    const seconds = Number(field(replica, "master_sync_retry_in_seconds"));
    pass(seconds * 1000 + 1000);
    assertEqual();
    return seconds;
  };
  assert.deepEqual(times(5, fail), [1, 2, 4, 8, 16]);
  pass(60_000);
  assert.equal(fail(), 1);
});

test("a replica continues where it stopped once it has memory, and progress resets the delay", (t) => {
  const { master, replica, write, pass, assertEqual } = start(t);
  replica.call("CONFIG", "SET", "replica-read-only", "no");
  for (let round = 0; round < 3; round++) {
    write(["SELECT", 1], ["DEL", "large"], ["SELECT", 0], ["INCR", "n"]);
    const own = times(125, (at) => `own${at}`);
    for (const key of own) replica.set(key, "v".repeat(100_000));
    write(...transaction(["SELECT", 1], ["SETRANGE", "large", 4 * MB, "x"], ["SELECT", 0], ["INCR", "n"]));
    assert.equal(field(replica, "master_sync_retry_in_seconds"), "1");
    pass(1000);
    assert.equal(field(replica, "master_sync_retry_in_seconds"), "2");
    replica.call("DEL", ...own);
    pass(2000);
    assertEqual();
  }
  assert.equal(field(master, "sync_full"), "1");

  // An ordinary disconnect causes no delay.
  for (let round = 0; round < 5; round++) {
    master.call("CLIENT", "KILL", "TYPE", "replica");
    write(["INCR", "n"]);
    assertEqual();
  }
});

test("a master without memory for a copy of its backlog sends a snapshot", (t) => {
  const { open, pass } = start(t);
  const master = open("10.0.0.3", { memoryLimit: 8 * MB });
  master.call("CONFIG", "SET", "repl-backlog-size", 4 * MB);
  const replica = open("10.0.0.4", {}, "10.0.0.3");
  pass(100);
  replica.call("CLIENT", "KILL", "TYPE", "master");
  for (let at = 0; at < 350; at++) master.set("key", String(at).padEnd(10_000));
  pass(5000);
  assert.deepEqual([field(replica, "master_link_status"), field(master, "sync_full")], ["up", "2"]);
  assert.equal(replica.get("key"), master.get("key"));
});

test("a write whose reply does not fit is applied once", (t) => {
  const { master, write, assertEqual } = start(t);
  for (let batch = 0; batch < 100; batch++)
    write(["RPUSH", "list", ...times(100, (at) => `${batch}:${at}`.padEnd(1000))]);
  write(...transaction(["INCR", "n"], ["LPOP", "list", 9000], ["INCR", "n"]));
  assert.equal(field(master, "sync_full"), "1");
  assertEqual();
});

test("a replica keeps the delivery times of a master whose clock is ahead", (t) => {
  let lag = 5000;
  const clock = { now: () => 0 };
  const { master, replica, write } = start(t, { now: () => 1_700_000_000_000 + clock.now() - lag });
  clock.now = () => master.instance.door.now() - 1_700_000_000_000;
  write(["XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"], ["XADD", "s", 1, "f", "v"]);
  write(...[">", "0"].map((id) => ["XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", id]));
  lag = 0;
  assert.deepEqual(replica.call("XPENDING", "s", "g", "-", "+", 1), [["1-0", "c", 50, 2]]);
});

/** A master that is full to its memory limit, and an empty database with the same limit. @param {TestContext} t */
async function openFullPair(t) {
  const simulation = new Simulation(t);
  const options = { memoryLimit: 32 * MB, config: { "maxmemory-policy": "volatile-lru" } };
  const [master, replica] = [await simulation.open(options), await simulation.open(options)];
  const addPage = (/** @type {number} */ at) =>
    master.set(`page:${at}`, "x".repeat((at * 7919) % 20_000), { ex: 9999 });
  master.set("permanent", "yes");
  times(4000, addPage);
  const isCurrent = () => hasCaughtUp(replica, master);
  return { simulation, master, replica, isCurrent };
}

test("a replica stays connected to a master that is full to the same limit", async (t) => {
  const { simulation, master, replica, isCurrent } = await openFullPair(t);
  const deliver = connectReplica(replica, master);
  // A replica has some state of its own.
  times(20, (at) => replica.call("ACL", "SETUSER", `user${at}`, `~${"x".repeat(10_000)}`));
  for (let round = 0; round < 300; round++) {
    times(20, (at) => master.set(`session:${round}:${at}`, "x".repeat(200)));
    await simulation.until("the replica is current", isCurrent, deliver);
  }
  assert.deepEqual([field(master, "sync_full"), field(master, "sync_partial_ok")], ["1", "0"]);
});

test("a replica that has dropped its data for a snapshot reports no key as missing", async (t) => {
  const { simulation, master, replica, isCurrent } = await openFullPair(t);
  replica.set("permanent", "yes");
  times(2000, (at) => replica.set(`old:${at}`, "x".repeat(10_000)));
  const [deliver, results] = [connectReplica(replica, master), new Set()];
  await simulation.until("the replica is current", isCurrent, () => {
    deliver();
    try {
      results.add(replica.get("permanent"));
    } catch (error) {
      results.add(/** @type {any} */ (error).code);
    }
  });
  assert.deepEqual([...results], ["yes", "LOADING"]);
});

test("FAILOVER reaches a replica that was started with serve()", async (t) => {
  const [master, replica] = [openSync(), openSync()];
  const servers = await Promise.all([master, replica].map((db) => serve(db, { port: "any", httpPort: "none" })));
  t.after(() => Promise.all([...servers, master, replica].map((resource) => resource.close())));
  replica.call("REPLICAOF", "127.0.0.1", servers[0].resp[0].port);
  await until("the replica is online", () => field(master, "slave0")?.includes("online"));
  master.call("FAILOVER");
  await until("the roles are exchanged", () => field(master, "master_link_status") === "up");
  assert.equal(field(replica, "role"), "master");
});

test("a burst of writes to a full master does not disconnect its replica", async (t) => {
  const simulation = new Simulation(t);
  const master = await simulation.open({ memoryLimit: 16 * MB, config: { "maxmemory-policy": "allkeys-lru" } });
  const replica = await simulation.open({});
  const deliver = connectReplica(replica, master);
  let written = 0;
  const burst = async (/** @type {number} */ count) => {
    for (const end = written + count; written < end;) master.set(`page:${++written}`, "p".repeat(2000));
    master.set("last", written);
    const isOnline = () => replica.call("INFO", "replication").includes("master_link_status:up");
    await simulation.until(
      "the replica has caught up",
      () => isOnline() && replica.get("last") === `${written}`,
      deliver,
    );
  };
  while (written < 9000) await burst(30);
  for (const count of [200, 300, 500]) await burst(count);
  assert.match(master.call("INFO", "stats"), /sync_full:1\r\nsync_partial_ok:0\r/);
  assert.equal(replica.dbsize(), master.dbsize());
});

for (const stage of ["online", "synchronizing"])
  test(`a fragmented heap does not disconnect a replica that is ${stage}`, async (t) => {
    const simulation = new Simulation(t);
    const master = await simulation.open({ memoryLimit: 32 * MB, config: { "repl-diskless-sync-delay": 0 } });
    const replica = await simulation.open({});
    const write = (/** @type {number} */ at, fill = "x") => master.set(`page:${at}`, fill.repeat(1000));
    assert.throws(() => times(40_000, (at) => write(at)), /OOM/);
    times(40_000, (at) => at % 10 < 3 && master.del(`page:${at}`));
    const deliver = connectReplica(replica, master);
    const isCurrent = () => hasCaughtUp(replica, master);
    const isSending = () => field(master, "slave0")?.includes("send_bulk");
    await simulation.until(`the replica is ${stage}`, stage === "online" ? isCurrent : isSending, deliver);
    for (let round = 0; round < 20; round++) {
      times(100, (at) => write(10 * (100 * round + at) + 5, "y"));
      // INFO passes the stream on to the replica's buffer.
      assert.equal(field(master, "connected_slaves"), "1");
    }
    await simulation.until("the replica is current", isCurrent, deliver);
    assert.deepEqual([field(master, "sync_full"), field(master, "sync_partial_ok")], ["1", "0"]);
    assert.equal(replica.get("page:19995"), "y".repeat(1000));
  });

test("a replica with a fragmented heap does not disconnect its own replica", async (t) => {
  const simulation = new Simulation(t);
  const config = { "repl-diskless-sync-delay": 0 };
  const master = await simulation.open({ config });
  const middle = await simulation.open({ memoryLimit: 32 * MB, config });
  const last = await simulation.open({});
  const deliverToMiddle = connectReplica(middle, master);
  const updateMiddle = () => simulation.until("it is current", () => hasCaughtUp(middle, master), deliverToMiddle);
  /** @param {number} count @param {(at: number) => unknown} write */
  const replicate = async (count, write) => {
    for (let first = 0; first < count; first += 100) {
      times(100, (at) => write(first + at));
      await updateMiddle();
    }
  };
  await updateMiddle();
  await replicate(29_000, (at) => master.set(`page:${at}`, "x".repeat(1000)));
  await replicate(29_000, (at) => at % 10 < 3 && master.del(`page:${at}`));
  const deliverToLast = connectReplica(last, middle);
  const updateLast = () => simulation.until("the last is current", () => hasCaughtUp(last, middle), deliverToLast);
  await updateLast();
  await replicate(2000, (at) => master.set(`page:${10 * at + 5}`, "y".repeat(1000)));
  await updateLast();
  assert.deepEqual([field(middle, "sync_full"), field(middle, "sync_partial_ok")], ["1", "0"]);
  assert.equal(last.get("page:19995"), "y".repeat(1000));
});

/** Opens a copy of a store as a master, and returns its digest. */
function digestOfStore(objects, memoryLimit) {
  const storage = memory(new Map([...objects].map(([name, bytes]) => [name, bytes.slice()])));
  const db = openSync({ memoryLimit, storage, config: CONFIG, now: () => 1e12, seed: 1 });
  try {
    return db.call("DEBUG", "DIGEST");
  } finally {
    db.instance.close();
  }
}

for (const size of [7_500, 60_000]) {
  test(`a small replica can reopen each snapshot that it accepts, with elements of ${size} bytes`, async (t) => {
    const [memoryLimit, objects] = [8 * MB, new Map()];
    const { master, replica, pass } = start(t, { memoryLimit, storage: memory(objects) });
    const add = (key) =>
      master.hset(key, {
        a: createHash("shake128", { outputLength: size / 2 })
          .update(key)
          .digest("hex"),
      });
    const grow = (bytes) => times(Math.ceil(bytes / size), () => add(`hash:${master.dbsize()}`));
    grow(6.2 * MB);
    let accepted = 0;
    for (; ; accepted++) {
      replica.call("REPLICAOF", "NO", "ONE");
      grow(40_000);
      replica.call("REPLICAOF", "10.0.0.1", 6379);
      pass(1500);
      if (field(replica, "master_link_status") !== "up") break;
      await replica.durable();
      assert.equal(digestOfStore(objects, memoryLimit), master.call("DEBUG", "DIGEST"));
    }
    assert.ok(accepted > 0);
    assert.match(field(replica, "master_sync_last_error"), /memory/);
  });
}
