// The hit ratios at `maxstorage` with small keys, beside a database that holds as many keys in memory.
import { openSync } from "../../dist/platform/node.js";
import { MB, Place } from "../persistence/maxstorage/place.mjs";
import { bytesFor, WORKLOADS } from "../support/cache-workloads.mjs";
import { isSelected, table } from "./measure.mjs";

const REQUESTS = 160_000;
const HELD = 15_000;
const VALUE = "x".repeat(900);

/** The percentage of hits in the second half of the requests, at 100 requests a second. */
function hitRatio(db, keys, clock) {
  let hits = 0;
  for (const [index, key] of keys.entries()) {
    clock.now += 10;
    if (db.call("STRLEN", `key:${key}`) === 0) db.set(`key:${key}`, VALUE);
    else if (index >= keys.length / 2) hits++;
  }
  return (200 * hits) / keys.length;
}

async function compare(keys, policy) {
  const config = { maxmemory: 3 * MB, maxstorage: 10 * MB, "maxmemory-policy": policy };
  const place = new Place({ memoryLimit: 32 * MB, config });
  const paged = hitRatio(place.wake(), keys, place);
  const maxmemory = bytesFor(openSync, place.db.dbsize(), () => VALUE);
  place.sleep();
  const db = openSync({ now: () => place.now, config: { maxmemory, "maxmemory-policy": policy } });
  const inMemory = hitRatio(db, keys, place);
  await db.close();
  return [inMemory, paged, paged - inMemory].map((percent) => percent.toFixed(1));
}

export async function run() {
  const rows = [];
  for (const [workload, make] of Object.entries(WORKLOADS)) {
    for (const policy of ["allkeys-lru", "allkeys-lfu", "allkeys-auto"]) {
      const title = `${workload}, ${policy}`;
      if (isSelected(title)) rows.push([title, ...(await compare(make(REQUESTS, HELD), policy))]);
    }
  }
  table([["hits, %", "in memory", "with maxstorage", "difference"], ...rows]);
  return rows;
}
