// Collections in tiny parts must reply as they do in memory. `CACHELET_SEEDS` sets the number of random runs, and
// `CACHELET_FIRST_SEED` the first.
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertContents, contentsOf, targetOf } from "../../simulator/contents.mjs";
import { expand } from "../../simulator/data.mjs";
import { LISTS, OrderedCommands, STREAMS } from "../../simulator/ordered-commands.mjs";
import { applyPartSize, nodeSizesOf, partSettings, sortedSetSettings } from "../../simulator/parts.mjs";
import { Random } from "../../simulator/random.mjs";
import { Request } from "../../simulator/request.mjs";
import { SORTED_SETS, SortedCommands } from "../../simulator/sorted-commands.mjs";
import { ask, EngineConnection } from "../../simulator/wire.mjs";
import { Pair, UNLOADS } from "./pair.mjs";
import { range } from "./place.mjs";

const SEEDS = Number(process.env.CACHELET_SEEDS ?? 6);
const FIRST_SEED = Number(process.env.CACHELET_FIRST_SEED ?? 1);
const STEPS = 1200;

async function expanded(pair, argument) {
  const [, source] = /^<dump:(.*)>$/.exec(argument) ?? [];
  if (source === undefined) return expand(argument);
  const [payload] = await pair.send([["DUMP", source]]);
  return payload.value ?? "no payload";
}

async function send(pair, step) {
  // Only the shapes of random replies are compared.
  if (step.kind === "sample") return pair.send([["ZRANDMEMBER", step.key, String(step.count)]]);
  const commands = [];
  for (const argv of step.commands) {
    const args = [];
    for (const argument of argv) args.push(await expanded(pair, argument));
    commands.push(args);
  }
  await pair.send(new Request(commands, step.form, []).wire, step.form === "plain" ? undefined : commands);
}

/**
 * A replay may divide a stream into other nodes, which trimming with `~` shows. So the plain engine takes over the nodes of
 * a reopened copy of the store, once that has proved to have the same contents.
 */
async function adoptNodes({ place, plain }) {
  const copy = place.copy();
  const control = new EngineConnection(copy.wake());
  const contents = await contentsOf(control);
  assertContents("restart", contents, await contentsOf(plain.control));
  await ask(control, "SELECT", 0);
  await ask(plain.control, "SELECT", 0);
  for (const [id, { TTL }] of contents) {
    const { key } = targetOf(id);
    await ask(plain.control, "RESTORE", key, Math.max(TTL, 0), await ask(control, "DUMP", key), "REPLACE", "ABSTTL");
  }
  plain.listener.take();
  copy.sleep();
}

async function reopen(pair, settings, loadOnDemand) {
  await pair.settle();
  pair.note(`use ${JSON.stringify(settings)}`);
  Object.assign(pair.place.options.config, settings.config);
  await ask(pair.plain.control, "CONFIG", "SET", ...Object.entries(nodeSizesOf(settings)).flat());
  await adoptNodes(pair);
  await pair.reopen(loadOnDemand);
  applyPartSize(pair.place.db, settings);
}

/**
 * Parts that two keys share count twice as live data, and a stored root rounds their size up. So `lastCommands` leave one key of
 * each type, and return it to memory with a write.
 */
const FAMILIES = {
  "lists and streams": {
    seeds: SEEDS,
    settings: (random) => partSettings({}, random),
    generator: (random, reloads) =>
      new OrderedCommands(random, { approximatePercent: 50, storesSorts: true, claimsInAnyOrder: !reloads }),
    lastCommands: [
      ["DEL", ...LISTS.slice(1), ...STREAMS.slice(1)],
      ["RPUSH", LISTS[0], "last"],
      ["XADD", STREAMS[0], "*", "f", "last"],
    ],
  },
  "sorted sets": {
    seeds: Math.ceil(SEEDS / 3),
    settings(random) {
      const settings = partSettings({}, random);
      return { ...settings, ...sortedSetSettings(settings, random) };
    },
    // Loading a set as a listpack turns -0 into 0.
    generator: (random, reloads) => new SortedCommands(random, { storesSorts: true, hasNegativeZero: !reloads }),
    lastCommands: [
      ["DEL", ...SORTED_SETS.slice(1), ...LISTS],
      ["ZADD", SORTED_SETS[0], "0", "last"],
    ],
  },
};

async function run(pair, random, family, firstSettings, reloads) {
  const generator = family.generator(random, reloads);
  let settings = firstSettings;
  let partsRead = 0;
  const steps = {
    request: () => send(pair, generator.request()),
    unload: () => pair.unload(random.pick(Object.keys(UNLOADS))),
    settle: () => pair.settle(random.pick([10, 100, 1500])),
    async digest() {
      await pair.settle();
      await pair.compare();
    },
    async sweep() {
      pair.note("BGREWRITEAOF");
      await pair.stored.control.send([["BGREWRITEAOF"]]);
      // Later requests meet a sweep that is still running.
      await pair.settle(random.pick([0, 10, 3000]));
    },
    async reopen() {
      partsRead += pair.place.info("stored_parts_reads");
      if (random.percent(40)) settings = family.settings(random);
      await reopen(pair, settings, random.percent(50));
    },
  };
  const weights = {
    request: 100,
    settle: 3,
    digest: 1,
    sweep: 1,
    ...(reloads && { unload: random.pick([1, 10]), reopen: random.pick([0.2, 1]) }),
  };
  applyPartSize(pair.place.db, settings);
  for (const step of generator.firstSteps()) await send(pair, step);
  for (let step = 0; step < STEPS; step++) await steps[random.weighted(weights)]();
  await steps.reopen();
  assert.ok(partsRead > 0, "no command has read a part");
  await pair.send(family.lastCommands);
  await pair.checkNoLeak();
}

for (const [name, family] of Object.entries(FAMILIES))
  for (const seed of range(family.seeds).map((at) => FIRST_SEED + at)) {
    test(`random commands on ${name} in parts, seed ${seed}`, async (t) => {
      const random = new Random(seed);
      const settings = family.settings(random);
      const pair = await Pair.open(seed, settings.config);
      t.after(() => pair.close());
      await run(pair, random, family, settings, seed % 3 > 0).catch((error) => {
        throw new Error(`${error.message}\nThe last steps were:\n${pair.history}`, { cause: error });
      });
    });
  }
