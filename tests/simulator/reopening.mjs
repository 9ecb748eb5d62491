// The steps that check how a store opens: with other limits than before, and without reading much of it.
import { Failure, kilobytes } from "./failure.mjs";
import { reopenAfterCrash } from "./maxstorage.mjs";

const CHUNK_BYTES = 256 << 10;

/** An idle database makes a checkpoint if opening would load six chunks, so a wake-up loads five and that of its key. */
const MAX_LOADED_CHUNKS = 6;

/** Enough rounds of background work for that checkpoint to begin and end. */
const IDLE_ROUNDS = 300;

export const REOPENING_STEPS = {
  /** Restarts with another `memoryLimit`, `maxmemory` or `maxstorage`. With `crash`, the first open() is interrupted. */
  async limits(world, { kind: _, crash, compare, ...limits }) {
    const { subject, simulation, model, statistics } = world;
    const { memoryLimit, maxstorage } = { ...world.settings, ...limits };
    if (memoryLimit < world.settings.memoryLimit && !(await world.hasOnlySmallKeys(memoryLimit))) return;
    const sizes = await model.sizes(await model.targets());
    const fitsInStorage = maxstorage === 0 || 2 * sizes.reduce((sum, size) => sum + size, 0) < maxstorage;
    const fits = fitsInStorage && (await world.hasOnlySmallKeys(memoryLimit));
    await world.closeSubject();
    const evictedBefore = statistics["evicted keys"];
    world.changeLimits(limits);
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
    world.count("changes of limits");
  },

  /** An idle Durable Object hibernates, and wakes up for one GET. */
  async wake(world, { key }, run) {
    const { disk } = world.subject;
    await run({ kind: "background", rounds: IDLE_ROUNDS });
    await disk.event(world.simulation);
    const [value] = await world.model.sizes([{ db: world.selected, key }]);
    const objects = ["manifest", "log/*", "chunk/*.patch*"].reduce((sum, names) => sum + disk.objectBytes(names), 0);
    // Replaying a chunk's patch and journal may read as many bytes of stored values as a chunk has.
    const allowed = objects + MAX_LOADED_CHUNKS * 2 * CHUNK_BYTES + value;
    const before = disk.bytesRead;
    await reopenAfterCrash(world);
    // The checks of world.send() can read further chunks.
    await world.asEvent(() => world.subject.client.send([["GET", key]]));
    const read = disk.bytesRead - before;
    await world.absorbEvictions("restart");
    await world.send([["GET", key]]);
    if (read > allowed)
      throw new Failure("a wake-up reads too much", `${kilobytes(read)} instead of at most ${kilobytes(allowed)}`);
    world.count("wake-ups");
    world.count("bytes read by wake-ups", read);
  },
};
