// Seeded workloads for eviction policies, and a cache-aside loop that measures their hit ratios.
import { chance, drawn, traces } from "../bench/traces.mjs";

const sequence = (length, key) => Uint32Array.from({ length }, (_, index) => key(index));

/** Each takes the number of requests and the number of keys that fit, and returns the requested keys as numbers. */
export const WORKLOADS = {
  ...Object.fromEntries(
    Object.entries(traces).map(([name, make]) => [name, (requests, held) => make(requests, 20 * held, held)]),
  ),
  "Zipf 0.9 and two loops"(requests, held) {
    const [popular, random, positions] = [drawn(requests, 3 * held, 0.9, 4), chance(4), [0, 0, 0]];
    return sequence(requests, (index) => {
      const loop = Math.floor(3 * random());
      return loop === 0 ? popular[index] : 10 * loop * held + (positions[loop]++ % Math.floor(1.3 * loop * held));
    });
  },
  "shifting Zipf 0.9": (requests, held) =>
    drawn(requests, 20 * held, 0.9, 7).map((key, index) => key + 20 * held * Math.floor(index / (15 * held))),
  // Each key is read once more, a little later.
  "read twice": (requests, held) => sequence(requests, (index) => (index >> 1) + (index % 2 ? 0 : held >> 2)),
  // A key's chance depends only on how recently it was used, so no policy can beat LRU.
  "recency only"(requests, held) {
    const [stack, random] = [[], chance(8)];
    return sequence(requests, (index) => {
      const depth = random() < 0.05 ? Infinity : Math.floor(-0.4 * held * Math.log(1 - random()));
      stack.push(depth < stack.length ? stack.splice(-1 - depth, 1)[0] : index);
      return stack.at(-1);
    });
  },
};

const TEXT = "x".repeat(20_000);
const VALUE = TEXT.slice(0, 200);

/** From 20 bytes to 20 KB, whatever the key's popularity. */
export const mixedValue = (key) => TEXT.slice(0, 20 * 1000 ** chance(key)());

/** Reads a key, and stores it after a miss. Returns whether it was a hit. */
export function request(db, key, makeValue = () => VALUE) {
  if (db.get(`key:${key}`) !== null) return true;
  db.set(`key:${key}`, makeValue(key));
  return false;
}

/** The `maxmemory` at which about `held` keys fit. */
export function bytesFor(openSync, held, makeValue) {
  const db = openSync({ seed: [1, 2] });
  for (let key = 0; key < 5 * held; key++) {
    request(db, key, makeValue);
    db.del(`key:${key - held}`);
  }
  const bytes = db.memoryStats()["total.allocated"];
  void db.close();
  return bytes;
}

/** The percentage of hits, at `rate` requests per simulated second. */
export function hitRatio(openSync, keys, { policy, maxmemory, rate = 100, makeValue }) {
  let [now, hits] = [1_800_000_000_000, 0];
  const db = openSync({ seed: [1, 2], now: () => Math.floor(now), config: { maxmemory, "maxmemory-policy": policy } });
  for (const key of keys) {
    now += 1000 / rate;
    hits += Number(request(db, key, makeValue));
  }
  void db.close();
  return (100 * hits) / keys.length;
}
