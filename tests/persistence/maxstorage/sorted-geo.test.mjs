// Geo searches in a sorted set in parts copy only some of its members, and must still reply as they do in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Chance } from "../../js/oracle/generate.mjs";
import { Place, range } from "./place.mjs";
import { modelOf } from "./queues.mjs";

const BATCH = 1000;

/** Adds places all over the world, on a grid of `steps` lines each way. A coarse one has many equal distances. */
function addPlaces(sides, count, steps) {
  const chance = new Chance(5);
  const degrees = (max) => (2 * max * chance.below(steps)) / steps - max;
  for (let first = 0; first < count; first += BATCH) {
    const places = range(BATCH).flatMap((at) => [degrees(179), degrees(80), `place:${first + at}`]);
    for (const db of sides) db.call("GEOADD", "places", ...places);
  }
}

function compareSearches(db, model, selections) {
  // The cells around the center repeat at the largest radius.
  for (const km of [900, 6000, 17_708]) {
    for (const selection of selections) {
      const argv = ["GEOSEARCH", "places", "FROMMEMBER", "place:7", "BYRADIUS", km, "km", ...selection, "WITHDIST"];
      assert.deepEqual(db.call(...argv), model.call(...argv), argv.join(" "));
    }
  }
}

const NEAREST = ["COUNT", 20];
const FARTHEST = ["DESC", "COUNT", 20];

for (const [name, steps] of [
  ["distinct", 1_000_000],
  ["equal", 12],
]) {
  test(`searches among places at ${name} distances`, (t) => {
    const place = new Place();
    const [db, model] = [place.wake(), modelOf(t, place)];
    addPlaces([db, model], 10_000, steps);
    assert.ok(place.info("stored_parts_writes") > 0);
    compareSearches(db, model, [[], ["ASC"], NEAREST, FARTHEST, ["COUNT", 203, "ANY"], ["COUNT", 7000, "ANY"]]);
  });
}

test("COUNT selects from more matches than fit in memory", (t) => {
  const place = new Place({ memoryLimit: 4 << 20 });
  const [db, model] = [place.wake(), modelOf(t, place)];
  addPlaces([db, model], 80_000, 1_000_000);
  assert.throws(() => db.call("GEOSEARCH", "places", "FROMMEMBER", "place:7", "BYRADIUS", 17_708, "km"), /OOM/);
  compareSearches(db, model, [NEAREST, FARTHEST]);
});
