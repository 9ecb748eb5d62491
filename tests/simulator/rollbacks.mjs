// The steps in which SQLite undoes Cachelet's writes: an application's transaction, a failed commit and a full database.
import { isDeepStrictEqual } from "node:util";
import { MB } from "../memory/support/values.mjs";
import { targetOf } from "./contents.mjs";
import { expand } from "./data.mjs";
import { excerpt, Failure, kilobytes } from "./failure.mjs";
import { reopenAfterCrash } from "./maxstorage.mjs";
import { ask, askAll, infoOf } from "./wire.mjs";

/** The adapter repeats up to 8 MB of writes after a rollback. The margin allows for its own way of counting them. */
const MAX_REPEATED_BYTES = 8 * MB;
const MARGIN_BYTES = MB / 2;

/** Evicting this many bytes of stored data makes room for any generated write, and for a checkpoint. */
const MIN_EVICTABLE_BYTES = 2 * MB;

const APPLICATION_ERROR = new Error("the application rolls back");

/** Runs work in nested transactions, the outermost first. Each level is "throw" or "commit". */
function inTransactions(storage, [level, ...inner], work) {
  if (!level) return work();
  try {
    storage.transactionSync(() => {
      inTransactions(storage, inner, work);
      if (level === "throw") throw APPLICATION_ERROR;
    });
  } catch (error) {
    if (error !== APPLICATION_ERROR) throw error;
  }
}

/** Returns whether the work aborted the instance. The errors of an aborted instance reach no client. */
async function aborts(disk, work) {
  try {
    await work();
  } catch (error) {
    if (!disk.abortReason) throw error;
  }
  return disk.abortReason !== undefined;
}

async function compareAfterRestart(world, what) {
  world.expiry.noteRestart();
  await world.expiry.settle();
  await world.compare(what);
  world.count(`restarts after a ${what}`);
}

/** The events that can follow a rollback. The model does not repeat them, because none may commit a write. */
const PROBES = {
  read: ({ subject }) => subject.contents({}),
  background: ({ simulation }) => simulation.step(),
  unload: ({ subject }) =>
    askAll(subject.control, [
      ["DEBUG", "UNLOAD-VALUES"],
      ["DEBUG", "UNLOAD-KEYS"],
    ]),
  save: ({ subject }) => subject.save("SAVE"),
  "small write": ({ subject }) => subject.control.send([["SET", "probe", "small"]]),
  "large write": ({ subject }) => subject.control.send([["SET", "probe", expand("<bytes:1:5000>")]]),
  flush: ({ subject }) => ask(subject.control, "FLUSHALL"),
};
export const PROBE_NAMES = Object.keys(PROBES);

async function expectAbort(world, probes) {
  const { disk } = world.subject;
  const { rowsWritten } = disk;
  // No limit refuses a flush, but it writes nothing if there are no keys.
  const write = (await world.model.targets()).length > 0 ? "flush" : "small write";
  for (const name of [...probes, write]) {
    if (await aborts(disk, () => disk.event(world.simulation, () => PROBES[name](world)))) return;
    if (disk.rowsWritten > rowsWritten) throw new Failure("a write is committed after a rollback", `Probe: ${name}`);
  }
  throw new Failure("no restart after a rollback", `The ${write} was acknowledged`);
}

/** Checks that each key has its `old` value or the model's, and deletes the former kind on all sides. */
async function checkOldOrNew(world, old, started) {
  const { subject, model, simulation } = world;
  const latest = await model.contents();
  // The model does not know the sizes of the old values, so it cannot judge their eviction.
  const actual = await subject.contents({});
  const evicted = await world.acceptEvictions();
  const matches = (found, wanted) =>
    found && wanted ? isDeepStrictEqual({ ...wanted, ...found }, { ...found, ...wanted }) : found === wanted;
  const mayHaveExpired = ({ TTL, "field TTLs": fieldTtls } = {}) =>
    (TTL > 0 && TTL <= simulation.now) || (fieldTtls && simulation.now > started);
  const undone = [...new Set([...latest.keys(), ...actual.keys()])].filter(
    (id) => !matches(actual.get(id), latest.get(id)),
  );
  for (const id of undone) {
    if (matches(actual.get(id), old.get(id)) || mayHaveExpired(old.get(id))) continue;
    if (evicted.some((victim) => isDeepStrictEqual(victim, targetOf(id)))) continue;
    const values = JSON.stringify({ actual: actual.get(id), old: old.get(id), new: latest.get(id) });
    throw new Failure("rollback: neither the old nor the new value", `${excerpt(id)}: ${values}`);
  }
  await world.discard(undone.map((id) => targetOf(id).key));
}

export const ROLLBACK_STEPS = {
  /** Each event of `during` runs in transactionSync(), which undoes no command. With `flushes`, so does its log write. */
  async transaction(world, { levels, flushes, during }, run) {
    const { disk, db } = world.subject;
    const { enclose } = disk;
    let written = 0;
    disk.enclose = (work) => {
      const before = disk.bytesWritten;
      let result;
      inTransactions(disk.objectStorage, levels, () => {
        result = Promise.resolve(work());
        // Nothing awaits the result if the rollback aborts the instance.
        result.catch(() => {});
        if (flushes) db.instance.persistence.flush();
        written = disk.bytesWritten - before;
      });
      if (written > MAX_REPEATED_BYTES + MARGIN_BYTES && !disk.abortReason)
        throw new Failure("no restart after a large transaction", kilobytes(written));
      world.count("rolled back transactions", Number(written > 0));
      return result;
    };
    const isAborted = await aborts(disk, async () => {
      for (const step of during) await run(step);
    });
    disk.enclose = enclose;
    if (!isAborted) return;
    if (written < MAX_REPEATED_BYTES - MARGIN_BYTES) disk.assertRunning();
    await reopenAfterCrash(world);
    await compareAfterRestart(world, "large transaction");
  },

  /** The steps in `during` are undone without notice, as by transaction() or a failed commit. The `probes` follow. */
  async rollback(world, { during, probes }, run) {
    const { subject, simulation, model } = world;
    await world.expiry.settle();
    await world.absorbEvictions("background work");
    await subject.disk.event(simulation);
    const old = await model.contents();
    const started = simulation.now;
    const hasWritten = await subject.disk.rollBack(async () => {
      for (const step of during) await run(step);
      await subject.disk.event(simulation);
    });
    if (!hasWritten) return;
    await expectAbort(world, probes);
    await reopenAfterCrash(world);
    await checkOldOrNew(world, old, started);
    await compareAfterRestart(world, "rollback");
  },

  /** SQLite has space for the data, but not for a second copy. The usual checks allow no restart and no eviction for that. */
  async tight(world, { bytes, during }, run) {
    const { disk } = world.subject;
    disk.limitTo(bytes);
    for (const step of during) await run(step);
    disk.limitTo(Infinity);
    world.count("writes that SQLite refused", disk.refusals);
  },

  /** SQLite has only `spare` more bytes for the steps in `during`. `isEvictable` says that the stored keys are. */
  async full(world, { spare, isEvictable, during }, run) {
    const { subject, settings, statistics, rules } = world;
    const { disk } = subject;
    const info = await infoOf(subject.control, "persistence");
    const stored = Number(info("stored_values_bytes")) + Number(info("stored_keys_bytes") ?? 0);
    const mustSucceed = isEvictable && settings.policy !== "noeviction" && stored >= MIN_EVICTABLE_BYTES;
    const limit = disk.usedBytes + spare;
    const { refusals } = statistics;
    // The log, the snapshots and partly used pages take an unknown share, but eviction must not empty the cache.
    rules.maxstorage = Math.max(1, stored / 2);
    rules.isDiskFull = true;
    let hasRestarted = false;
    for (const step of during) {
      disk.limitTo(limit);
      // Without eviction, a snapshot may not fit, which fails SAVE.
      if (!(await aborts(disk, () => run({ ...step, mayFail: !mustSucceed })))) continue;
      if (mustSucceed) throw new Failure("a full SQLite restarts instead of evicting", disk.abortReason);
      if (hasRestarted) throw new Failure("a full SQLite restarts again instead of refusing", disk.abortReason);
      hasRestarted = true;
      await reopenAfterCrash(world);
      disk.limitTo(Infinity);
      await compareAfterRestart(world, "full SQLite");
    }
    if (mustSucceed && statistics.refusals > refusals)
      throw new Failure("a full SQLite refuses instead of evicting", `${statistics.refusals - refusals} requests`);
    disk.limitTo(Infinity);
    // The instance may remember the size at which SQLite was full.
    await run({ kind: "restart", downtime: 0, compare: true });
    rules.maxstorage = settings.maxstorage;
    rules.isDiskFull = false;
  },
};
