// The seeds whose lists, streams and sorted sets live in tiny parts, so that hundreds of elements make a tree of several levels.
import { MB, range } from "../memory/support/values.mjs";
import { DATABASES } from "./data.mjs";
import { Failure } from "./failure.mjs";
import { LISTS, OrderedCommands, STREAMS } from "./ordered-commands.mjs";
import { SORTED_SETS, SortedCommands } from "./sorted-commands.mjs";
import { askAll, infoOf } from "./wire.mjs";

const NODE_SIZES = ["list-max-listpack-size", "stream-node-max-entries"];

/** A sorted set has parts only beyond this number of members. */
const LISTPACK_MEMBERS = "zset-max-listpack-entries";

/** Each few elements become a stored value, so this bounds the time that a key takes. */
const MAX_FILL = 2000;

/** The settings for tiny parts. A leaf holds whole nodes, so those must be small too. */
export const partSettings = ({ config }, random) => ({
  partSize: random.logUniform(32, 200),
  config: { ...config, ...Object.fromEntries(NODE_SIZES.map((name) => [name, random.pick([1, 2, 3, 5, 8])])) },
});

/** Adds to those settings, for a seed whose requests use sorted sets. */
export const sortedSetSettings = ({ config }, random) => ({
  usesSortedSets: true,
  config: { ...config, [LISTPACK_MEMBERS]: random.pick([0, 0, 8, 128]) },
});

/** The parameters that affect replies, which every side must share. */
export const nodeSizesOf = ({ config }) =>
  Object.fromEntries(Object.entries(config).filter(([name]) => [...NODE_SIZES, LISTPACK_MEMBERS].includes(name)));

/** The size is not stored, so each database needs this after it has opened. */
export function applyPartSize(db, { partSize }) {
  if (partSize) db.call("DEBUG", "PART-SIZE", partSize);
}

/** SORT with STORE is replayed on its whole list. Turning `maxstorage` off unfolds keys, and does not log that. */
const mayReplayRead = ({ settings, statistics }) =>
  "command sort" in statistics || !settings.maxstorage || "changes of limits" in statistics;

/** Checks that the database, which has just opened, has read no part. `listings` is the meter's count before that. */
export async function checkReplay(world, listings) {
  if (!world.settings.partSize || mayReplayRead(world)) return;
  const { control } = world.subject;
  const load = (db) => [
    ["SELECT", db],
    ["EXISTS", ...(world.settings.usesSortedSets ? SORTED_SETS : [...LISTS, ...STREAMS])],
  ];
  // Loading a chunk replays its log too, but other checks need chunks that are not loaded.
  if (world.statistics.requests % 2 === 0) await askAll(control, range(DATABASES, load).flat());
  const reads = (await infoOf(control, "persistence"))("stored_parts_reads");
  // A sweep reads the index pages.
  if (world.meter.listings > listings) return;
  if (reads !== "0") throw new Failure("a replay reads parts", `stored_parts_reads is ${reads}`);
  world.count("replays without reads");
}

/** Most seeds do without the options that weaken checks: a restart makes `~` unpredictable, and a replay of SORT reads. */
function generatorOf({ usesSortedSets, config }, random) {
  if (usesSortedSets)
    return new SortedCommands(random, {
      storesSorts: random.percent(25),
      hasNegativeZero: config[LISTPACK_MEMBERS] === 0,
    });
  return new OrderedCommands(random, { approximatePercent: random.pick([0, 0, 30]), storesSorts: random.percent(25) });
}

/** Extends a planner of plan.mjs, so that most requests of any scenario use the long collections. */
export const withParts = (Planner) =>
  class extends Planner {
    ordered = generatorOf(this.settings, this.random);

    request(name) {
      return name || this.random.percent(10) ? super.request(name) : this.ordered.request();
    }

    fill(group) {
      const step = super.fill(group);
      if (/^(?:list|stream|sorted-set|geo)$/.test(step.group)) step.count = Math.min(step.count, MAX_FILL);
      return step;
    }

    /** A ZSCAN whose pages alternate with writes to its key, and with the steps that move or reload that key. */
    scan() {
      const { random, settings, ordered } = this;
      const key = ordered.anyKey();
      const hasFaults = settings.disk !== "sqlite";
      const others = { background: 1, unload: 1, save: 1, restart: 2, crash: 1 };
      const during = range(random.below(12), () =>
        random.percent(60) ? ordered.request(key) : this.some(1, others)[0],
      );
      const failurePercent = hasFaults ? random.pick([0, 0, 10]) : 0;
      return { kind: "scan", key, count: random.logUniform(10, 100), failurePercent, during };
    }
  };

/** A replica without `maxstorage` needs memory for all data. */
const replicaSettings = (replicaHasMaxstorage) => ({
  replicaLimit: (replicaHasMaxstorage ? 8 : 512) * MB,
  replicaHasStore: true,
  replicaHasMaxstorage,
});

/** Little other data leaves time for many requests, under every fault of the seed's disk. See scenarios.mjs for the form. */
export const longCollections = {
  maxBytes: 20_000,
  settings(random) {
    const disk = random.pick(["sqlite", "packs", "packs", "rows"]);
    const hasReplica = disk !== "sqlite" && random.percent(50);
    return {
      disk,
      appendfsync: disk === "packs" ? random.pick(["always", "everysec", "no"]) : "always",
      memoryLimit: 8 * MB,
      maxmemory: random.pick([0, 0, 2, 4]) * MB,
      maxstorage: random.pick([MB / 8, 2 * MB, 1024 * MB, 1024 * MB]),
      ...(hasReplica && replicaSettings(random.percent(80))),
    };
  },
  steps(planner) {
    const { random, settings } = planner;
    const isSqlite = settings.disk === "sqlite";
    const weights = {
      request: 100,
      background: random.pick([1, 8]),
      unload: random.pick([0, 2, 10]),
      crash: random.pick([1, 5]),
      clock: 1,
      save: 2,
      restart: 1,
      leaks: 0.5,
      backup: 0.3,
      migrate: 0.5,
      ...(settings.usesSortedSets && { scan: 3 }),
      ...(!isSqlite && { faults: random.pick([1, 5]), outage: 0.3 }),
      ...(settings.replicaLimit !== null && { replica: 2 }),
    };
    const during = planner.some(60, { request: 30, background: 2, save: 1 });
    const full = { kind: "full", spare: random.logUniform(1, MB / 8), isEvictable: false, during };
    const allButOneOfEachType = settings.usesSortedSets
      ? SORTED_SETS.slice(1)
      : [...LISTS.slice(1), ...STREAMS.slice(1)];
    return [
      planner.values(0.05),
      ...planner.some(200, weights),
      ...(settings.replicaLimit === null ? [] : [{ kind: "replica", action: "compare", delay: 0 }]),
      ...(isSqlite ? [full] : [{ kind: "disable" }]),
      // The search for leaks is exact only if no two keys share parts.
      { kind: "request", form: "plain", commands: [["DEL", ...allButOneOfEachType]] },
    ];
  },
};
