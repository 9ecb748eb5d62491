// Plans for the `maxstorage` seeds that concentrate on one situation, which a mix of all steps would rarely reach.
// A scenario overrides some settings, and generates its steps with the seed's planner from plan.mjs.
import { MB, range } from "../memory/support/values.mjs";
import { longCollections } from "./parts.mjs";
import { PROBE_NAMES } from "./rollbacks.mjs";
import { mediumCollections, STALL_SCENARIOS } from "./stall-scenarios.mjs";

const SQLITE = { disk: "sqlite", appendfsync: "always" };
const AMPLE_STORAGE = 1024 * MB;
const AMPLE_MEMORY = 128 * MB;

/** Makes a key evictable under every policy, and never passes. */
const LONG_TTL = 1e11;

const request = (commands) => ({ kind: "request", form: "plain", commands });
const anyDisk = (random) => random.pick([SQLITE, SQLITE, { disk: "packs" }, { disk: "rows", appendfsync: "always" }]);

/** Keys of one `size` that total about `bytes`. A TTL applies to the fields of a hash too, which keeps it in memory. */
function populate(group, prefix, bytes, size, ttl = LONG_TTL) {
  return { kind: "populate", group, prefix, first: 0, count: Math.ceil(bytes / size), size, ttls: [ttl] };
}

/** One key, built in requests of about 100 KB. */
function fill(group, key, count, size) {
  return { kind: "fill", group, key, count, size, first: 0, order: "sorted", batch: Math.ceil(100_000 / size), ttl: 0 };
}

const residentKeys = (random) => [
  populate("string", "session:", 300_000, random.pick([100, 900])),
  populate("hash", "timed:", 100_000, 4000),
];

/** The contents of a transaction: mixed work, or only one kind of write to the store. */
function enclosedSteps(planner) {
  const { random, generator } = planner;
  const each = (name) => range(random.logUniform(1, 8), () => request([[name, random.pick(generator.otherKeys)]]));
  const mixed = () => planner.some(random.logUniform(1, 12), { request: 20, values: 2, fill: 1, background: 1 });
  const save = () => [planner.save(), planner.background()];
  return random.pick([
    mixed,
    mixed,
    save,
    () => each("DUMP"),
    () => each("GET"),
    () => each("DEL"),
    () => [planner.unload()],
  ])();
}

const rollbacks = {
  settings: () => SQLITE,
  steps(planner) {
    const { random } = planner;
    const transaction = (during = enclosedSteps(planner)) => {
      const levels = random.shuffled(["throw", ...range(random.below(3), () => random.pick(["throw", "commit"]))]);
      return [{ kind: "transaction", levels, flushes: random.percent(50), during }];
    };
    const kinds = {
      transaction,
      large: () =>
        transaction([request(range(random.pick([60, 100]), (at) => ["SET", `large:${at}`, "<bytes:1:100000>"]))]),
      rollback: () => [
        // The rollback then contains only a later part of the checkpoint or the sweep.
        ...(random.percent(20) ? [planner.save(), planner.background()] : []),
        { kind: "rollback", during: enclosedSteps(planner), probes: range(2, () => random.pick(PROBE_NAMES)) },
      ],
      other: () => planner.some(3, { request: 10, values: 2, clock: 1, save: 1, restart: 1, crash: 1 }),
    };
    return [
      populate("hash", "hash:", planner.capacity / 4, 4000, 0),
      planner.values(0.8),
      ...range(20, () => kinds[random.weighted({ transaction: 10, large: 0.5, rollback: 4, other: 6 })]()).flat(),
    ];
  },
};

const changedLimits = {
  /** The log contains every argument, and must be replayed in the smallest memory. */
  maxBytes: MB / 4,
  settings: (random) => ({
    ...anyDisk(random),
    maxstorage: AMPLE_STORAGE,
    config: random.pick([{}, { "auto-aof-rewrite-percentage": 0, save: "" }]),
  }),
  steps(planner) {
    const { random, capacity } = planner;
    const work = () => planner.some(random.below(12), { request: 10, values: 2, fill: 1, background: 1 });
    const limits = (memoryLimit, maxstorage) => {
      const crash = {
        operations: random.logUniform(1, 1000) - 1,
        losesPower: random.percent(60),
        rounds: random.below(8),
      };
      const changes = { memoryLimit, maxmemory: random.pick([0, memoryLimit / 2]), maxstorage };
      return { kind: "limits", ...changes, crash: random.percent(40) && crash, compare: random.percent(50) };
    };
    const anyLimits = () =>
      limits(random.pick([6, 8, 16, 48]) * MB, random.pick([capacity, AMPLE_STORAGE, AMPLE_STORAGE]));
    return [
      limits(AMPLE_MEMORY, 0),
      populate("string", "session:", 50_000, 100),
      planner.values(random.pick([1.2, 2])),
      ...(random.percent(50) ? [{ kind: "save", command: "SAVE" }] : []),
      ...work(),
      ...(random.percent(50) ? [limits(AMPLE_MEMORY, AMPLE_STORAGE), ...work()] : []),
      limits(capacity, AMPLE_STORAGE),
      ...range(3, () => [...work(), anyLimits()]).flat(),
    ];
  },
};

const fullStorage = {
  settings: (random) => ({ ...anyDisk(random), maxstorage: random.pick([2, 4, 8]) * MB }),
  steps: (planner) => [
    ...residentKeys(planner.random),
    ...planner.some(planner.random.below(3), { save: 1, restart: 1 }),
    populate("string", "page:", 1.5 * planner.settings.maxstorage, planner.random.logUniform(5000, 100_000)),
    ...planner.some(30, { request: 10, values: 3, background: 1, save: 1, restart: 1 }),
  ],
};

const wakeUps = {
  settings: (random) => ({
    ...SQLITE,
    store: "on demand",
    memoryLimit: 16 * MB,
    maxmemory: random.pick([0, 4, 8, 8]) * MB,
    maxstorage: AMPLE_STORAGE,
    config: {},
  }),
  steps({ random, capacity, settings }) {
    const wake = ({ prefix, count }) => ({ kind: "wake", key: prefix + random.below(count) });
    const pages = populate("string", "page:", MB, 20_000);
    // Without `maxmemory`, values move out from half of the limit on.
    const small = populate("string", "small:", 1.1 * settings.maxmemory || capacity / 2, random.pick([700, 900, 1000]));
    if (random.percent(35)) return [pages, small, wake(small), wake(pages)];
    const [group, name, ...args] = random.pick([
      ["sorted-set", "ZINCRBY", "1", "member"],
      ["list", "RPUSH", "element"],
      ["string", "APPEND", "more"],
    ]);
    const large = populate(group, "large:", capacity, random.logUniform(20_000, 250_000));
    const write = () => request([[name, large.prefix + random.below(large.count), ...args]]);
    const writesAndWake = () => [...range(random.logUniform(30, 300), write), wake(pages)];
    return [large, pages, wake(pages), ...range(2, writesAndWake).flat()];
  },
};

const fullSqlite = {
  settings: () => ({ ...SQLITE, maxstorage: AMPLE_STORAGE }),
  steps(planner) {
    const { random, settings } = planner;
    const ttl = random.pick([LONG_TTL, LONG_TTL, 0]);
    const pages = (prefix, bytes) => populate("string", prefix, bytes, random.logUniform(5000, 200_000), ttl);
    const write = (at) =>
      random.pick([
        pages(`page${at}:`, MB),
        pages("page:", MB),
        populate("string", `small${at}:`, 30_000, 200, ttl),
        populate("list", `list${at}:`, 200_000, 5000, ttl),
        planner.save(),
        planner.background(),
      ]);
    const isEvictable = ttl > 0 || settings.policy.startsWith("allkeys");
    const single = (at) =>
      request([
        random.pick([
          ["SET", `single:${at}`, `<bytes:${at}:900>`],
          ["SET", `single:${at}`, `<bytes:${at}:5000>`],
          ["PEXPIRE", `session:${at}`, String(LONG_TTL)],
          ["DEL", `session:${at}`],
        ]),
      ]);
    const during = [...range(10, write), ...range(30, single)];
    const full = { kind: "full", spare: random.logUniform(1, MB), isEvictable, during };
    return [
      ...residentKeys(random),
      pages("page:", 8 * MB),
      ...planner.some(random.below(3), { save: 1, restart: 1 }),
      full,
    ];
  },
};

const tightSqlite = {
  maxBytes: 20_000,
  settings: () => ({ ...SQLITE, memoryLimit: 48 * MB, maxmemory: 0, maxstorage: AMPLE_STORAGE }),
  steps(planner) {
    const { random, generator } = planner;
    const pages = populate("string", "page:", 6 * MB, random.logUniform(10_000, 200_000));
    const anyPage = () => pages.prefix + random.below(pages.count);
    generator.otherKeys.push(...range(4, anyPage));
    const update = () => request([["SETRANGE", anyPage(), "0", random.pick(["", "changed"])]]);
    const overwrite = () => request([["SET", anyPage(), `<bytes:${random.below(100)}:${pages.size}>`]]);
    const writes = () => range(random.logUniform(10, 150), random.pick([update, overwrite]));
    const crash = () => [
      { kind: "crash", operations: random.logUniform(1, 400), during: [...writes(), planner.save()], compare: true },
    ];
    const other = () => planner.some(6, { request: 10, save: 2, background: 2, unload: 1, restart: 1 });
    const work = () => range(6, () => random.pick([writes, crash, other, () => [pages]])()).flat();
    const limits = (memoryLimit, maxmemory, maxstorage) => ({ kind: "limits", memoryLimit, maxmemory, maxstorage });
    const lower = limits(random.pick([8, 10, 48]) * MB, random.pick([0, 3]) * MB, AMPLE_STORAGE);
    const during = [...residentKeys(random), pages, ...work(), lower, ...work()];
    return [limits(48 * MB, 0, 0), { kind: "tight", bytes: 10 * MB, during }];
  },
};

/** Collections that do not fit in memory together are extended in turn. Then one of them outgrows the memory. */
const largeCollections = {
  settings: (random) => ({
    ...anyDisk(random),
    memoryLimit: 12 * MB,
    maxmemory: random.pick([0, 3, 6, 6]) * MB,
    maxstorage: AMPLE_STORAGE,
  }),
  steps({ random, capacity }) {
    const size = random.logUniform(1000, 50_000);
    const [group, name, ...args] = random.pick([
      ["stream", "XADD", "*", "field"],
      ["hash", "HSET", "field"],
      ["list", "RPUSH"],
      ["set", "SADD"],
      ["string", "APPEND"],
    ]);
    const append = (turn) => request([[name, `large:${turn % 4}`, ...args, `<bytes:${turn}:12>`]]);
    const grow = (at, share) => fill(group, `large:${at}`, Math.floor((share * capacity) / size), size);
    const second = { kind: "clock", ms: 1000, expiry: "active" };
    return [
      populate("string", "page:", 2 * MB, 20_000),
      ...range(4, (at) => grow(at, random.pick([0.15, 0.24, 0.27]))),
      ...range(12, (turn) => [append(turn), second]).flat(),
      grow(0, 1),
      // A comparison needs room to read it, and to load the others beside it.
      request([["DEL", "large:0"]]),
    ];
  },
};

/** Small keys exceed the memory, also in a store that began without `maxstorage`. Then they fill that limit, or SQLite. */
const sessions = {
  maxBytes: 20_000,
  settings: (random) => ({
    ...anyDisk(random),
    memoryLimit: 6 * MB,
    maxmemory: random.pick([0, 2, 3]) * MB,
    maxstorage: AMPLE_STORAGE,
  }),
  steps(planner) {
    const { random, settings, generator } = planner;
    const { memoryLimit, maxmemory } = settings;
    const memory = maxmemory || memoryLimit;
    const size = random.logUniform(500, 1000);
    const write = (prefix, bytes) => populate("string", prefix, bytes, size);
    const limits = (maxstorage) => ({ kind: "limits", memoryLimit, maxmemory, maxstorage, compare: true });
    const all = write(random.pick(["session:", "session:", "{session}:"]), 1.5 * memory);
    const anyKey = () => all.prefix + random.below(all.count);
    generator.otherKeys.push(...range(8, anyKey));
    const work = () =>
      planner.some(10, {
        request: 6,
        smallKeys: 3,
        clock: 2,
        save: 1,
        restart: 1,
        crash: 2,
        backup: 0.3,
        migrate: 0.3,
      });
    const more = (at) =>
      random.pick([write(`more${at}:`, MB / 2), write(all.prefix, MB / 2), planner.save(), planner.background()]);
    const isSqlite = settings.disk === "sqlite";
    const overflow =
      isSqlite && random.percent(60)
        ? [{ kind: "full", spare: random.logUniform(1, MB), isEvictable: true, during: range(8, more) }]
        : [limits(random.pick([1, 2]) * MB), write("more:", 3 * MB)];
    return [
      ...(random.percent(40) ? [limits(0), write("old:", memory), limits(AMPLE_STORAGE)] : []),
      { kind: "fits", during: [all] },
      ...(isSqlite && settings.store === "on demand" ? [{ kind: "wake", key: anyKey() }] : []),
      ...overflow,
      ...work(),
      { kind: "clock", ms: LONG_TTL * random.below(2), expiry: "active" },
    ];
  },
};

/** Fills the cache, and sends large requests that store nothing: invalid writes, reads and pops. */
export function temporaryNeeds(random, { memoryLimit, maxmemory }) {
  const capacity = maxmemory || memoryLimit;
  const size = random.pick([800, 5000]);
  const count = Math.ceil((random.pick([0.2, 0.3, 0.45]) * capacity) / size);
  const [group, read, pop] = random.pick([
    ["set", ["SMEMBERS", "large"], ["SPOP", "large", String(count - 1)]],
    ["list", ["LRANGE", "large", "0", "-1"], ["LPOP", "large", String(count)]],
    ["hash", ["HGETALL", "large"], ["DUMP", "large"]],
    ["sorted-set", ["ZRANGE", "large", "0", "-1"], ["ZPOPMIN", "large", String(count)]],
  ]);
  const inAnyForm = (argv) => ({ ...request([argv]), form: random.pick(["plain", "plain", "multi", "eval"]) });
  const invalidWrite = () => {
    const value = `<bytes:1:${Math.floor(random.pick([0.08, 0.14, 0.28]) * (memoryLimit - MB))}>`;
    const argv = random.pick([
      ["SET", "invalid", value, "EX", "0"],
      ["RPUSH", "string", value],
      ["XADD", "invalid", "0-0", "field", value],
      ["ZADD", "invalid", "score", value],
      ["RESTORE", "invalid", "0", value],
    ]);
    return [request([["SET", "string", "value"]]), inAnyForm(argv)];
  };
  return [
    populate("string", "cached:", capacity, size),
    ...range(3, invalidWrite).flat(),
    fill(group, "large", count, size),
    inAnyForm(read),
    request([pop]),
  ];
}

/** The interval is prime, so that a scenario meets every other setting that depends on a remainder of the seed. */
const INTERVAL = 13;
const SCENARIOS = {
  0: rollbacks,
  1: rollbacks,
  2: changedLimits,
  3: fullStorage,
  5: wakeUps,
  8: fullSqlite,
  10: largeCollections,
  11: tightSqlite,
  12: sessions,
};

/** From seed 3001 on, these take the remainders from 5 on of another prime. Earlier seeds keep their plans. */
const stallScenarioOf = (seed) => (seed > 3000 ? STALL_SCENARIOS[(seed % 23) - 5] : undefined);

/** From seed 60001 on, one more remainder of that prime has medium collections. */
const hasMediumCollections = (seed) => seed > 60_000 && seed % 23 === 10;

/** From seed 5001 on, the seeds with these remainders of a third prime have tiny parts. */
const PARTS_INTERVAL = 19;
const PARTS_SCENARIOS = {
  9: longCollections,
  10: longCollections,
  11: longCollections,
  12: longCollections,
  13: rollbacks,
  14: changedLimits,
  15: fullStorage,
  16: undefined,
};

export const hasTinyParts = (seed) => seed > 5000 && seed % PARTS_INTERVAL in PARTS_SCENARIOS;

/** From seed 8001 on, about half of those use sorted sets. */
export const usesSortedSets = (seed) => hasTinyParts(seed) && seed > 8000 && seed % 29 < 15;

/** Returns undefined for a seed that mixes all steps. */
export function scenarioOf(seed) {
  if (hasTinyParts(seed)) return PARTS_SCENARIOS[seed % PARTS_INTERVAL];
  if (hasMediumCollections(seed)) return mediumCollections;
  return stallScenarioOf(seed) ?? SCENARIOS[seed % INTERVAL];
}

export const scenarioSettings = (scenario, random) => ({
  store: random.pick(["on demand", "on demand", "memory"]),
  replicaLimit: null,
  replicaHasStore: false,
  replicaHasMaxstorage: false,
  ...scenario.settings(random),
});

export function scenarioSteps(scenario, planner) {
  planner.maxKeyBytes = Math.min(planner.maxKeyBytes, scenario.maxBytes ?? planner.capacity / 10);
  return [...scenario.steps(planner), { ...planner.restart(), compare: true }, planner.leaks(), planner.leaks(true)];
}
