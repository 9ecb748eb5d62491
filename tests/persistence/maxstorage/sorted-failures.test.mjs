// Sorted sets in tiny parts, when each call to the store fails in turn. parts-failures.test.mjs has corrupt and full stores.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runsAllCases } from "../../memory/support/selection.mjs";
import { ask, EngineConnection } from "../../simulator/wire.mjs";
import { range } from "./place.mjs";
import { checkNoLeak, sweep } from "./queues.mjs";
import { placeWithExamples, READS, wakeWithTinyParts, WRITES } from "./sorted-examples.mjs";

const FAILURE = "disk I/O error";
const UNREADABLE = /^IOERR .*'(?:board|other|lex|places|result)'.*disk I\/O error/;

const digestOf = (db) => db.call("DEBUG", "DIGEST");

/** The numbers of the calls to fail. The short form takes about `count` of them, spread evenly up to the last. */
const turnsOf = (calls, count = 2) =>
  range(calls).filter((at) => runsAllCases || (calls - 1 - at) % Math.ceil(calls / count) === 0);

/** Runs `work` while the calls of one kind fail, from number `first` on. */
function whileFailing(place, kind, first, work, count = Infinity) {
  let calls = 0;
  place.onCall = (name) => {
    if (name === kind && calls++ >= first && calls <= first + count) throw new Error(FAILURE);
  };
  try {
    return { reply: work() };
  } catch (error) {
    return { error };
  } finally {
    place.onCall = undefined;
  }
}

function awakeCopy(original) {
  const place = original.copy();
  wakeWithTinyParts(place);
  return place;
}

test("a read command whose store fails returns an error or its whole reply", () => {
  const place = placeWithExamples();
  let failures = 0;
  // A wake-up from a snapshot is quicker.
  sweep(place);
  for (const command of READS.filter(([name]) => name !== "ZRANDMEMBER")) {
    place.wake();
    let expected;
    for (const turn of turnsOf(place.counted(() => (expected = place.db.call(...command))).get)) {
      const db = place.wake();
      const { reply, error } = whileFailing(place, "get", turn, () => db.call(...command));
      // SORT counts as a write, so the reads of a merge can follow it.
      if (error || command[0] !== "SORT") assert.match(String(error?.message), UNREADABLE, command.join(" "));
      else assert.deepEqual(reply, expected);
      assert.deepEqual(db.call(...command), expected);
      failures++;
    }
  }
  assert.ok(failures > READS.length, `${failures} failures`);
});

/** One of the examples is invalid, and its error is its reply. */
function replyOf(db, command) {
  try {
    return db.call(...command);
  } catch (error) {
    if (/not a number/.test(error.message)) return error.message;
    throw error;
  }
}

test("a write is applied in full or not at all, whichever read or write of the store fails", () => {
  const failures = { get: 0, put: 0, write: 0 };
  let original = placeWithExamples();
  let before = digestOf(original.db);
  for (const [at, command] of WRITES.entries()) {
    const next = awakeCopy(original);
    let expected;
    const calls = next.counted(() => (expected = replyOf(next.db, command)));
    const after = digestOf(next.db);
    // The log fails in the same way for every command.
    for (const kind of ["get", "put", ...(runsAllCases || at % 8 === 0 ? ["write"] : [])]) {
      for (const turn of turnsOf(calls[kind] ?? 0)) {
        const label = `${command.slice(0, 4).join(" ")}, with a failure of ${kind} ${turn}`;
        const place = awakeCopy(original);
        const { reply, error } = whileFailing(place, kind, turn, () => replyOf(place.db, command));
        if (error) assert.match(error.message, kind === "get" ? UNREADABLE : /disk I\/O error/, label);
        else assert.deepEqual(reply, expected, label);
        // A write whose log fails is not acknowledged, but may have run.
        const refused = kind === "write" ? [before, after] : [before];
        for (const db of [place.copy().wake(), place.db])
          assert.ok((error ? refused : [after]).includes(digestOf(db)), label);
        failures[kind]++;
      }
    }
    [original, before] = [next, after];
  }
  assert.ok(failures.get > WRITES.length && failures.put > 20 && failures.write > 0, JSON.stringify(failures));
});

/** Enough edits for merges at every level. */
function editAndSweep(place) {
  for (const at of range(12)) {
    const members = range(8).flatMap((step) => [(at * step) % 50, `m${2 * (at + 20 * step)}`]);
    const add = () => place.db.call("ZADD", "other", ...members);
    try {
      add();
    } catch (error) {
      assert.match(error.message, /disk I\/O error/);
      place.pass();
      add();
    }
  }
  sweep(place);
}

for (const kind of ["get", "put", "delete"]) {
  test(`merges and sweeps lose and leak nothing, whichever "${kind}" of the store fails`, () => {
    const original = placeWithExamples();
    original.db.call("DEL", "board", "lex", "places");
    sweep(original);
    const healthy = awakeCopy(original);
    const calls = healthy.counted(() => editAndSweep(healthy))[kind];
    const expected = digestOf(healthy.db);
    assert.ok(calls > 20, `${calls} calls`);
    for (const turn of turnsOf(calls, 10)) {
      const place = awakeCopy(original);
      assert.ifError(whileFailing(place, kind, turn, () => editAndSweep(place), 1).error);
      assert.equal(digestOf(place.copy().wake()), expected, `after ${turn} calls`);
      // The digest reads only the tree by score.
      const members = place.db.call("ZRANGE", "other", 0, -1);
      assert.deepEqual(place.db.call("ZMSCORE", "other", ...members), healthy.db.call("ZMSCORE", "other", ...members));
      checkNoLeak(place);
      place.sleep();
    }
  });
}

test("a blocked client gets the error of a failed read, and the set keeps its members", async () => {
  const place = awakeCopy(placeWithExamples());
  const { db } = place;
  const client = new EngineConnection(db, () =>
    whileFailing(place, "get", 0, () => db.call("RENAME", "other", "result")),
  );
  const length = db.call("ZCARD", "other");
  await assert.rejects(ask(client, "BZMPOP", 0, 1, "result", "MIN", "COUNT", 50), { message: UNREADABLE });
  assert.deepEqual([db.call("ZCARD", "result"), place.wake().call("ZCARD", "result")], [length, length]);
});
