// Collections in parts, when the store fails, is corrupt or is full. See also sorted-failures.test.mjs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Simulation } from "../../memory/support/simulation.mjs";
import { SqliteDisk } from "../../simulator/sqlite-disk.mjs";
import { ask, EngineConnection } from "../../simulator/wire.mjs";
import { MB, Place, range } from "./place.mjs";
import {
  addJobs,
  checkJobs,
  copiesOf,
  idOf,
  job,
  MEDIUM,
  modelOf,
  placeWith,
  QUEUES,
  sweep,
  TYPES,
} from "./queues.mjs";

const scattered = (first) => range(5).map((at) => idOf(first + 1000 * at));

/** Commands that must read parts, in an order that leaves each something to do. */
const READING_COMMANDS = {
  list: [
    ["LINDEX", "jobs", 3000],
    ["LRANGE", "jobs", 2000, 2100],
    ["LPOS", "jobs", job(2500)],
    ["LSET", "jobs", 1000, "common"],
    ["LSET", "jobs", 3000, "common"],
    ["LINSERT", "jobs", "BEFORE", job(4000), "common"],
    ["LREM", "jobs", 0, "common"],
    ["LPOP", "jobs", 400],
    ["RPOP", "jobs", 400],
    ["LMPOP", 1, "jobs", "LEFT", "COUNT", 100],
    ["BLMPOP", 0, 1, "jobs", "RIGHT", "COUNT", 100],
    ["SORT", "jobs", "BY", "nosort", "LIMIT", 2000, 3, "STORE", "sorted"],
  ],
  stream: [
    ["XRANGE", "jobs", idOf(2000), idOf(2100)],
    ["XREVRANGE", "jobs", idOf(3000), "-", "COUNT", 100],
    ["XREAD", "COUNT", 100, "STREAMS", "jobs", idOf(4000)],
    ["XREADGROUP", "GROUP", "group", "first", "COUNT", 500, "STREAMS", "jobs", ">"],
    ["XREADGROUP", "GROUP", "group", "first", "COUNT", 300, "STREAMS", "jobs", 0],
    ["XREADGROUP", "GROUP", "group", "new", "COUNT", 100, "STREAMS", "small", "jobs", ">", ">"],
    ["XCLAIM", "jobs", "group", "second", 0, ...scattered(200), "FORCE"],
    ["XAUTOCLAIM", "jobs", "group", "third", 0, idOf(100), "COUNT", 200],
    ["XREADGROUP", "GROUP", "group", "fourth", "COUNT", 200, "CLAIM", 0, "STREAMS", "jobs", ">"],
    ["XDEL", "jobs", ...scattered(300)],
    ["XDELEX", "jobs", "DELREF", "IDS", 5, ...scattered(400)],
    ["XACKDEL", "jobs", "group", "IDS", 5, ...scattered(200)],
    ["XINFO", "STREAM", "jobs", "FULL", "COUNT", 400],
    ["XTRIM", "jobs", "DELREF", "MINID", idOf(502)],
    ["XTRIM", "jobs", "ACKED", "MINID", idOf(1002)],
    ["XADD", "jobs", "MINID", idOf(1502), idOf(MEDIUM), "job", "last"],
  ],
};

const PREPARATIONS = {
  list: [],
  stream: [
    ["XGROUP", "CREATE", "jobs", "group", 0],
    ["XGROUP", "CREATE", "small", "group", 0, "MKSTREAM"],
    ["XADD", "small", "1-1", "job", "small"],
  ],
};

/** What a half-applied command would have changed. These replies need no part. */
const summaryOf = (db, type) =>
  type === "list"
    ? [db.call("LLEN", "jobs"), db.call("EXISTS", "sorted")]
    : ["jobs", "small"].map((key) => [
        db.call("XLEN", key),
        db.call("XPENDING", key, "group", "-", "+", 1000),
        db.call("XINFO", "CONSUMERS", key, "group").length,
      ]);

/** Fails all reads of stored values after this many. */
function failReads(place, after = 0) {
  let reads = 0;
  place.onCall = (name) => {
    if (name === "get" && reads++ >= after) throw new Error("disk I/O error");
  };
}

/** Fails the command at later and later reads until it succeeds. Returns its reply and the number of failures. */
function runWithFailures(place, command, checkUnchanged) {
  for (let failures = 0; ; failures++) {
    const db = place.wake();
    failReads(place, Math.floor(1.6 ** failures) - 1);
    try {
      return { reply: db.call(...command), failures };
    } catch (error) {
      assert.match(error.message, /^IOERR .*'(?:jobs|small)'.*disk I\/O error/);
      place.onCall = undefined;
      checkUnchanged(db);
    } finally {
      place.onCall = undefined;
    }
  }
}

for (const type of Object.keys(READING_COMMANDS)) {
  test(`a command on a ${type} whose read fails names the key, and changes nothing`, (t) => {
    const place = placeWith(type, MEDIUM);
    place.options = { ...place.options, memoryLimit: 64 * MB };
    const model = modelOf(t, place);
    addJobs(model, type, "jobs", MEDIUM);
    for (const db of [place.wake(), model]) for (const command of PREPARATIONS[type]) db.call(...command);
    for (const command of READING_COMMANDS[type]) {
      const before = summaryOf(model, type);
      const checkUnchanged = (db) => assert.deepEqual(summaryOf(db, type), before, command[0]);
      const { reply, failures } = runWithFailures(place, command, checkUnchanged);
      const expected = model.call(...command);
      assert.ok(failures > 0, `${command[0]} has read nothing`);
      // XINFO also describes the nodes, and the times at which consumers were seen.
      if (command[0] === "XINFO") assert.deepEqual(reply.entries, expected.entries);
      else assert.deepEqual(reply, expected, command[0]);
    }
    assert.equal(place.wake().call("DEBUG", "DIGEST"), model.call("DEBUG", "DIGEST"));
  });
}

for (const type of TYPES) {
  const corruptions = {
    "a corrupt part": (rows, id) => rows.set(id, [rows.get(id)[0].map((byte, at) => (at === 100 ? byte ^ 1 : byte))]),
    "a missing part": (rows, id) => rows.delete(id),
    "a part in the place of another": (rows, id, ids) => rows.set(id, rows.get(ids[ids.indexOf(id) + 1])),
    "corruption of all parts": (rows, _, ids) => ids.forEach((id) => rows.set(id, [rows.get(id)[0].slice(1)])),
  };
  for (const [name, corrupt] of Object.entries(corruptions)) {
    test(`${name} fails only its ${type}, which can still be deleted`, () => {
      const place = placeWith(type, MEDIUM);
      place.wake();
      sweep(place);
      const ids = [...place.rows.keys()];
      addJobs(place.db, type, "other", 1000);
      place.sleep();
      corrupt(place.rows, ids[ids.length >> 1], ids);
      const db = place.wake();
      assert.throws(() => checkJobs(db, type, "jobs", range(MEDIUM)), /IOERR .*'jobs'.*missing or corrupt/);
      assert.equal(QUEUES[type].length(db, "jobs"), MEDIUM);
      sweep(place);
      checkJobs(db, type, "other", range(1000));
      assert.equal(db.call("DEL", "jobs", "other"), 2);
      place.pass(120_000);
      sweep(place);
      assert.equal(place.size, 0);
    });
  }

  test(`a sweep that cannot read the index of a ${type} deletes none of its parts`, () => {
    const place = placeWith(type, MEDIUM);
    place.wake().call("BGREWRITEAOF");
    failReads(place);
    place.pass();
    place.onCall = undefined;
    checkJobs(place.wake(), type, "jobs", range(MEDIUM));
  });

  test(`a ${type} that has filled maxstorage can be drained, and then accepts jobs again`, () => {
    const place = new Place({ config: { maxstorage: "12mb", "maxmemory-policy": "noeviction" } });
    const db = place.wake();
    assert.throws(() => addJobs(db, type, "jobs", 30_000), /OOM .*maxstorage/);
    const count = QUEUES[type].length(db, "jobs");
    assert.ok(count > 10_000 / copiesOf(type), `${count} jobs`);
    drain(place.wake(), type, count);
    place.pass();
    addJobs(place.db, type, "jobs", 10_000 / copiesOf(type), count);
  });

  test(`a ${type} that has filled SQLite can be drained, and then accepts jobs again`, async (t) => {
    const [simulation, disk] = [new Simulation(t), new SqliteDisk(t)];
    const config = { maxstorage: "1gb", "maxmemory-policy": "noeviction", appendfsync: "always" };
    const open = () => simulation.open({ storage: disk.storage, memoryLimit: 8 * MB, loadOnDemand: true, config });
    let db = await open();
    disk.limitTo(12 * MB);
    const add = (index) => disk.event(simulation, () => addJobs(db, type, "jobs", 20, index));
    let acknowledged = 0;
    await assert.rejects(async () => {
      for (; acknowledged < 30_000; acknowledged += 20) await add(acknowledged);
    }, /full/);
    db.instance.close();
    disk.restart();
    db = await open();
    const count = QUEUES[type].length(db, "jobs");
    assert.ok(count >= acknowledged && acknowledged > 8000 / copiesOf(type), `${count} of ${acknowledged} jobs`);
    for (let next = 0; next < count;) {
      const jobs = await disk.event(simulation, () => QUEUES[type].consume(db, "jobs"));
      assert.equal(jobs[0], job(next));
      next += jobs.length;
      await disk.event(simulation, () => simulation.step());
    }
    for (let round = 0; round < 300; round++) await disk.event(simulation, () => simulation.step());
    for (let index = count; index < count + 6000 / copiesOf(type); index += 20) await add(index);
  });
}

function drain(db, type, count) {
  const jobs = [];
  for (let batch; (batch = QUEUES[type].consume(db, "jobs")).length > 0;) jobs.push(...batch.map(parseFloat));
  assert.deepEqual(jobs, range(count));
}

test("a blocked client gets the error of a failed read, and the list keeps its jobs", async () => {
  const place = placeWith("list", MEDIUM);
  const db = place.wake();
  const client = new EngineConnection(db, () => {
    failReads(place);
    db.call("RENAME", "jobs", "awaited");
  });
  await assert.rejects(ask(client, "BLMPOP", 0, 1, "awaited", "LEFT", "COUNT", 500), /IOERR .*'awaited'/);
  place.onCall = undefined;
  checkJobs(place.wake(), "list", "awaited", range(MEDIUM));
});

test("LMOVE loses no job while reads fail", () => {
  const place = placeWith("list", MEDIUM);
  const db = place.wake();
  failReads(place);
  let moved = 0;
  assert.throws(() => {
    for (; moved < MEDIUM; moved++) db.call("LMOVE", "jobs", "running", "LEFT", "RIGHT");
  }, /IOERR .*'jobs'/);
  place.onCall = undefined;
  checkJobs(place.wake(), "list", "running", range(moved));
  checkJobs(place.db, "list", "jobs", range(MEDIUM).slice(moved));
});
