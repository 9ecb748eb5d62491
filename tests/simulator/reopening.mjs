// The steps that check how a store opens: with other limits than before, and without reading much of it.
import { Failure, kilobytes } from "./failure.mjs";
import { reopenAfterCrash } from "./maxstorage.mjs";
import { CHUNK_LOAD_BYTES, MAX_LOADED_CHUNKS } from "./work-rules.mjs";

/** docs/persistence-reference.md: a database above this share of `memoryLimit` is loaded completely. */
const MAX_ON_DEMAND_SHARE = 5 / 8;

/** Enough rounds of background work for that checkpoint to begin and end. */
const IDLE_ROUNDS = 300;

const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/** Whether the data is certain to fit in these limits. Any hash or stream may have to stay in memory. */
async function fitOf({ model, residency }, { memoryLimit, maxstorage }) {
  const targets = await model.targets();
  const sizes = await model.sizes(targets);
  const types = await model.askEach(targets, (key) => ["TYPE", key]);
  const unmovable = residency.unmovableSizes(targets, sizes, Infinity);
  const residentBytes = (size, at) => (maxstorage === 0 || /hash|stream/.test(types[at]) ? size : unmovable[at]);
  const resident = sum(sizes.map(residentBytes));
  return {
    fitsInMemory: resident < memoryLimit / 4 && sizes.every((size) => size < memoryLimit / 8),
    fitsInStorage: maxstorage === 0 || sum(sizes) < maxstorage / 2,
  };
}

export const REOPENING_STEPS = {
  /** Restarts with another `memoryLimit`, `maxmemory` or `maxstorage`. With `crash`, the first open() is interrupted. */
  async limits(world, { kind: _, crash, compare, ...limits }) {
    const { subject, simulation, statistics } = world;
    const { fitsInMemory, fitsInStorage } = await fitOf(world, limits);
    const fits = fitsInMemory && fitsInStorage;
    await world.closeSubject();
    const evictedBefore = statistics["evicted keys"];
    world.changeLimits(fitsInMemory ? limits : { maxstorage: limits.maxstorage });
    const crashes = crash && fits;
    if (crashes) subject.disk.scheduleCrash(crash.operations, crash.losesPower);
    await world.openSubject();
    if (crashes) {
      for (let round = 0; round < crash.rounds; round++) await world.withFaults(() => simulation.step());
      await reopenAfterCrash(world);
    }
    world.history.isReloaded = true;
    await world.expiry.follow();
    await world.absorbEvictions("restart");
    await world.expiry.settle();
    if (compare) await world.compare("changed limits");
    const evicted = statistics["evicted keys"] - evictedBefore;
    if (fits && evicted > 0) throw new Failure("changed limits evict although the data fits", `${evicted} keys`);
    world.count("changes of limits", Number(fitsInMemory));
  },

  /** An idle Durable Object hibernates, and wakes up for one GET. With `isBusy`, it restarts without having been idle. */
  async wake(world, { key, isBusy }, run) {
    const { disk } = world.subject;
    if (!isBusy) await run({ kind: "background", rounds: IDLE_ROUNDS });
    await disk.event(world.simulation);
    if (world.used > MAX_ON_DEMAND_SHARE * world.settings.memoryLimit) return;
    const [value] = await world.model.sizes([{ db: world.selected, key }]);
    const objects = sum(["manifest", "log/*", "chunk/*.patch*"].map((names) => disk.objectBytes(names)));
    const allowed = objects + MAX_LOADED_CHUNKS * CHUNK_LOAD_BYTES + value;
    const before = disk.bytesRead;
    const workSoFar = world.meter.start();
    await reopenAfterCrash(world);
    // The checks of world.send() can read further chunks.
    await world.asEvent(() => world.subject.client.send([["GET", key]]));
    const read = disk.bytesRead - before;
    await world.workload.checkWakeUp(workSoFar(), value);
    await world.absorbEvictions("restart");
    await world.send([["GET", key]]);
    if (read > allowed && !isBusy)
      throw new Failure("a wake-up reads too much", `${kilobytes(read)} instead of at most ${kilobytes(allowed)}`);
    world.count("wake-ups");
    world.count("bytes read by wake-ups", read);
  },
};
