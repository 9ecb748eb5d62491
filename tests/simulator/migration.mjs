// The steps that copy database 0 to another node, as a slot migration does.
import { built } from "../memory/support/build.mjs";
import { contentsOf, targetOf } from "./contents.mjs";
import { DATABASES } from "./data.mjs";
import { Disk } from "./disk.mjs";
import { Failure, kilobytes } from "./failure.mjs";
import { applyPartSize, nodeSizesOf } from "./parts.mjs";
import { ask, EngineConnection, infoOf } from "./wire.mjs";

const { Slots } = await built("database/slots.js");

const ALL_SLOTS = [[0, 16383]];

/** A shard's `maxmemory` exceeds its data by this much, for tables that grow while keys arrive. */
const SPARE_SHARE = 0.05;
const SPARE_BYTES = 256 << 10;

/**
 * Migrates to a new node with these options, and runs one of the steps in `during` after each batch, and those in
 * `atEnd` once it has caught up. Returns the node's `used_memory`, or undefined if either side lacks the memory for a
 * large key, unless the target `mustFit`.
 */
async function migrate(world, options, { batchBytes, during = [], atEnd = [], mustFit = false }, run) {
  const { subject, simulation, model } = world;
  const target = await simulation.open({ databases: DATABASES, ...options });
  applyPartSize(target, world.settings);
  const control = new EngineConnection(target);
  const source = new Slots(subject.db.instance).export(ALL_SLOTS);
  const sink = new Slots(target.instance).import(ALL_SLOTS);
  const [steps, lastSteps] = [[...during], [...atEnd]];
  const apply = (batch) => {
    try {
      sink.apply(batch);
    } catch (error) {
      throw mustFit ? new Failure("migration is refused although its data fits", error.message) : error;
    }
  };
  try {
    let batches = 0;
    for (; source.left > 0 || steps.length > 0; batches++) {
      apply(source.next(batches, batchBytes));
      if (steps.length > 0) await run(steps.shift());
      await world.expiry.settle();
      await world.absorbEvictions("migration");
      if (source.left === 0) steps.push(...lastSteps.splice(0));
    }
    // Keys with parts get their TTLs only while the slots are held.
    const slots = new Slots(subject.db.instance);
    slots.hold(ALL_SLOTS);
    try {
      while (source.left > 0) apply(source.next(batches++, batchBytes));
    } finally {
      slots.release(ALL_SLOTS);
    }
    sink.end();
    // A node that does not own the slots yet deletes their old keys in the background.
    for (let round = 0; round < 20; round++) await simulation.step();
    await world.expiry.settle();
    const info = await infoOf(control, "memory", "stats");
    const [used, evicted] = [Number(info("used_memory")), Number(info("evicted_keys"))];
    if (mustFit && evicted > 0)
      throw new Failure("migration evicts although its data fits", `${evicted} keys, leaving ${kilobytes(used)}`);
    // Reading large keys takes memory too.
    if (mustFit) await ask(control, "CONFIG", "SET", "maxmemory", 0);
    const others = [...(await model.contents())].filter(([id]) => targetOf(id).db > 0);
    await world.compare("migration", {
      contents: async (how) => new Map([...(await contentsOf(control, how)), ...others]),
    });
    world.count(mustFit ? "migrations to a full shard" : "migrations");
    return used;
  } catch (error) {
    if (error instanceof Failure || !error.message.startsWith("OOM") || (await world.hasOnlySmallKeys())) throw error;
    world.count("migrations that did not fit");
    return undefined;
  } finally {
    source.end();
    target.instance.close();
  }
}

export const MIGRATION_STEPS = {
  /** The target has `maxstorage` and the same memory limit, and the source is being written. */
  async migrate(world, step, run) {
    const { memoryLimit, seed } = world.settings;
    const storage = new Disk("packs", seed).storage;
    const config = { maxstorage: "1gb", ...nodeSizesOf(world.settings) };
    await migrate(world, { memoryLimit, storage, config }, step, run);
  },

  /**
   * The target's `maxmemory` is just above what the data took in a target without a limit. Every key must arrive,
   * although the large key of `write` is sent again when the target is full.
   */
  async shard(world, { batchBytes, policy, write }, run) {
    const request = { kind: "request", form: "plain", commands: [write] };
    await run(request);
    const atEnd = (await ask(world.model.client, "EXISTS", write[1])) === "1" ? [request] : [];
    const used = await migrate(world, {}, { batchBytes });
    if (used === undefined) return;
    const config = { maxmemory: Math.ceil(used * (1 + SPARE_SHARE)) + SPARE_BYTES, "maxmemory-policy": policy };
    await migrate(world, { config }, { batchBytes, atEnd, mustFit: true }, run);
  },
};
