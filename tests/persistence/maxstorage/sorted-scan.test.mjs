// ZSCAN returns every member that stays in a sorted set, whatever happens to the set's parts between its calls.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Chance } from "../../js/oracle/generate.mjs";
import { Place, range } from "./place.mjs";
import { sweep } from "./queues.mjs";
import { wakeWithTinyParts } from "./sorted-examples.mjs";

const MAX_CALLS = 1000;

const named = (prefix, count) => range(count).map((at) => `${prefix}:${at}`);
const add = (db, members, score = 0) => db.call("ZADD", "board", ...members.flatMap((member) => [score, member]));

function placeWith(members) {
  const place = new Place({ config: { "zset-max-listpack-entries": 2 } });
  add(wakeWithTinyParts(place), members);
  return place;
}

/** Scans to the end, and calls `disturb` before each further page. Returns the members, which must be current. */
function scan(place, count, disturb) {
  const found = [];
  for (let cursor = "0", calls = 0; calls < MAX_CALLS; calls++) {
    const [next, page] = place.db.call("ZSCAN", "board", cursor, "COUNT", count);
    for (let at = 0; at < page.length; at += 2) {
      assert.equal(place.db.call("ZSCORE", "board", page[at]), Number(page[at + 1]), page[at]);
      found.push(page[at]);
    }
    if (next === "0") return found;
    cursor = next;
    disturb(calls);
  }
  assert.fail("The scan does not end");
}

const stayers = (members) => members.filter((member) => member.startsWith("stays:")).sort();

const EVENTS = {
  merges: () => {},
  sweeps: sweep,
  restarts: wakeWithTinyParts,
  "unloaded roots": ({ db }) => db.call("DEBUG", "UNLOAD-VALUES"),
};

for (const [name, event] of Object.entries(EVENTS)) {
  test(`a scan returns each member once, despite new scores, other members and ${name}`, () => {
    const [members, others] = [named("stays", 300), named("other", 300)];
    const place = placeWith(members);
    const chance = new Chance(1);
    const some = (names) => range(10).map(() => chance.pick(names));
    const found = scan(place, 20, () => {
      add(place.db, [...some(members), ...some(others)], chance.below(100) - 50);
      place.db.call("ZREM", "board", ...some(others));
      event(place);
    });
    assert.deepEqual(stayers(found), stayers(members));
    assert.ok(place.info("stored_parts_reads") > 0);
  });
}

const FILLERS = named("other", 300);

function hasParts(place) {
  const before = place.info("stored_parts_reads");
  place.db.call("DEBUG", "UNLOAD-VALUES");
  place.db.call("ZRANGE", "board", 0, -1);
  return place.info("stored_parts_reads") > before;
}

const grow = (place) => add(place.db, FILLERS, 1);
const shrink = (place) => place.db.call("ZREMRANGEBYSCORE", "board", 1, 1);

const CONVERSIONS = {
  "moves into parts": { steps: [grow], endsInParts: true },
  "returns to memory": { prepare: grow, steps: [shrink], endsInParts: false },
  "returns to memory, and moves into parts again": { prepare: grow, steps: [shrink, grow], endsInParts: true },
  "moves into parts, and returns to memory": { steps: [grow, shrink], endsInParts: false },
  "moves into parts before a restart": { steps: [grow, wakeWithTinyParts], endsInParts: true },
  "returns to memory before a restart": { prepare: grow, steps: [shrink, wakeWithTinyParts], endsInParts: false },
  "leaves its parts, because maxstorage is turned off": {
    prepare: grow,
    steps: [(place) => place.wake({ config: { maxstorage: 0 } }), wakeWithTinyParts],
  },
};

for (const [name, { prepare, steps, endsInParts }] of Object.entries(CONVERSIONS)) {
  test(`a scan misses no member if the set ${name}`, () => {
    const members = named("stays", 12);
    // The steps happen early or late in the scan, and between the same two calls or not.
    for (const [first, gap] of [
      [0, 0],
      [0, 1],
      [3, 0],
      [3, 1],
    ]) {
      const place = placeWith(members);
      prepare?.(place);
      let taken = 0;
      const found = scan(place, prepare ? 3 : 1, (calls) => {
        while (taken < steps.length && calls === first + gap * taken) steps[taken++](place);
      });
      assert.equal(taken, steps.length);
      assert.deepEqual([...new Set(stayers(found))], stayers(members));
      if (endsInParts !== undefined) assert.equal(hasParts(place), endsInParts);
    }
  });
}
