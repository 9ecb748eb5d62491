// Scenarios in which ordinary use could stall a Durable Object or lock it up. scenarios.mjs describes their form.
import { MB, range } from "../memory/support/values.mjs";

const AMPLE_STORAGE = 1024 * MB;
const LONG_TTL = 1e11;

const OBJECT = {
  disk: "sqlite",
  appendfsync: "always",
  store: "on demand",
  maxmemory: 0,
  maxstorage: AMPLE_STORAGE,
  config: {},
};

const request = (...argv) => ({ kind: "request", form: "plain", commands: [argv] });

/** Strings with a TTL, which take about `bytes` together with their names. */
function sessions(prefix, bytes, size) {
  const count = Math.ceil(bytes / (prefix.length + size));
  return { kind: "populate", group: "string", prefix, first: 0, count, size, ttls: [LONG_TTL] };
}

/**
 * Collections grow one after another or in turn: a hash or a set until it is refused, and one in parts beyond the memory.
 * A queue and small keys must keep working.
 */
const growingCollections = {
  settings: (random) => ({ ...OBJECT, memoryLimit: random.pick([6, 8]) * MB, policy: "noeviction" }),
  steps({ random, capacity, settings }) {
    const group = random.pick(["hash", "sorted-set", "set", "hash", "list"]);
    const size = random.logUniform(50, 400);
    const jobs = Math.ceil((random.pick([0.05, 0.15]) * capacity) / 50);
    const fill = { kind: "fill", first: 0, order: "sorted", ttl: 0 };
    const keys = range(random.pick([2, 3, 3, 4]), (at) => `large:${at}`);
    // The writes are small, so that the last one leaves no room by chance.
    const growth = { ...fill, group, size, count: Math.ceil(capacity / size), batch: Math.ceil(8000 / size) };
    if (group === "sorted-set") growth.order = "shuffled";
    const hasParts = group === "list" || group === "sorted-set";
    // Taking turns loads and stores a whole collection for each write, so it uses fewer.
    const inTurn = { ...growth, kind: "grow", keys, batch: 8 * growth.batch };
    const growths = settings.seed % 2 ? keys.map((key) => ({ ...growth, key })) : [inTurn];
    const others = [request("SET", "session:1", "ada"), request("LPOP", "jobs"), request("GET", "session:2")];
    return [
      { ...fill, group: "list", key: "jobs", size: 50, count: jobs, batch: 1000 },
      sessions("session:", 50_000, 300),
      ...growths.flatMap((step) => [hasParts ? { kind: "fits", during: [step] } : step, ...others]),
      { kind: "restart", downtime: 0, compare: false },
      ...others,
      // A comparison needs room to read them.
      request("DEL", ...keys),
    ];
  },
};

/** Pipelines of small writes exceed the memory. No timer runs between them, as in a busy object. */
const longPipelines = {
  settings: (random) => ({ ...OBJECT, memoryLimit: random.pick([8, 12, 16]) * MB, transport: "socket" }),
  steps({ random, capacity }) {
    const all = {
      ...sessions("session:", capacity, random.pick([300, 300, 700])),
      batch: random.pick([1000, 1000, 100]),
    };
    const wake = (isBusy) => ({ kind: "wake", key: all.prefix + random.below(all.count), isBusy });
    const more = (at) => [{ ...all, first: at * 1000, count: random.logUniform(1, 1000) }, wake(at > 0)];
    return [{ kind: "fits", during: [all] }, wake(true), ...range(4, more).flat()];
  },
};

/** A store that was written without `maxstorage` has more small keys than the memory with which it is opened next. */
const smallerMemory = {
  settings: (random) => ({ ...OBJECT, store: random.pick(["on demand", "memory"]), memoryLimit: 6 * MB }),
  steps(planner) {
    const { random, capacity } = planner;
    const limits = (memoryLimit, maxstorage) => ({ kind: "limits", memoryLimit, maxmemory: 0, maxstorage });
    const all = sessions("session:", 1.25 * capacity, random.logUniform(300, 1000));
    const crash = random.percent(30) && { operations: random.logUniform(1, 3000), rounds: random.below(8) };
    const anyKey = () => all.prefix + random.below(all.count);
    return [
      limits(96 * MB, 0),
      all,
      ...(random.percent(50) ? [planner.save(), planner.background()] : []),
      { ...all, count: random.logUniform(1, 1000) },
      { ...limits(capacity, AMPLE_STORAGE), crash },
      request("GET", anyKey()),
      request("SET", anyKey(), "changed"),
      { kind: "compare" },
    ];
  },
};

/** The names of the keys exceed the memory, so KEYS is refused. Small keys fill the memory that it could try to free. */
const longReply = {
  settings: (random) => ({ ...OBJECT, memoryLimit: 8 * MB, policy: random.pick(["noeviction", "allkeys-lru"]) }),
  steps: ({ random, capacity }) => [
    sessions("session:".padEnd(random.logUniform(500, 900), "x"), 1.25 * capacity, 20),
    request("KEYS", "*"),
  ],
};

/** Chat histories that are too small to be folded as they grow exceed the memory together, and are written in turn. */
export const mediumCollections = {
  settings: (random) => ({ ...OBJECT, memoryLimit: random.pick([6, 8]) * MB, policy: "noeviction" }),
  steps({ random, capacity }) {
    const group = random.pick(["list", "stream", "sorted-set"]);
    const size = random.logUniform(100, 250);
    const bytes = random.logUniform(80_000, 220_000);
    const count = Math.ceil(bytes / size);
    const keys = range(Math.ceil(capacity / bytes), (at) => `history:${at}`);
    const fills = keys.map((key) => ({ kind: "fill", group, key, size, count, first: 0, order: "sorted", batch: 500 }));
    const rounds = 8;
    const inTurn = (at) => ({ kind: "inTurn", keys, group, size, rounds, first: count + at * rounds });
    const restart = { kind: "restart", downtime: 0, compare: false };
    return [{ kind: "fits", during: [...fills, inTurn(0)] }, restart, { kind: "fits", during: [inTurn(1)] }];
  },
};

export const STALL_SCENARIOS = [growingCollections, longPipelines, smallerMemory, longReply];
