// Runs each kind of step that plan.mjs generates.
import { contentsOfBackup } from "./backup.mjs";
import { backUpToBucket } from "./bucket-backup.mjs";
import { batches, expand, fillPipelines, populatePipelines } from "./data.mjs";
import { Failure } from "./failure.mjs";
import { MAXSTORAGE_STEPS } from "./maxstorage.mjs";
import { MIGRATION_STEPS } from "./migration.mjs";
import { REOPENING_STEPS } from "./reopening.mjs";
import { ROLLBACK_STEPS } from "./rollbacks.mjs";
import { SCAN_STEPS } from "./scans.mjs";
import { ask } from "./wire.mjs";

/** Filling stops after this many pipelines that a limit has interfered with. */
const MAX_REFUSALS = 3;

/** Generated requests are skipped after this much output, so that one seed cannot spend minutes on one large key. */
const MAX_REPLY_BYTES = 60_000_000;
const MAX_REPLY_LINES = 1_500_000;

/** LCS takes time and memory for the product of its inputs' lengths, in Redis too. */
const MAX_LCS_CELLS = 50_000;

const MIN_LIMIT = 3 << 20;

const COLLECTIONS = {
  set: { scan: "SSCAN", add: "SADD", remove: "SREM", width: 1 },
  hash: { scan: "HSCAN", add: "HSET", remove: "HDEL", width: 2 },
  zset: { scan: "ZSCAN", add: "ZADD", remove: "ZREM", width: 2 },
};

async function sendAll(world, pipelines) {
  let refusals = 0;
  for (const commands of pipelines) {
    const keys = [...new Set(commands.map((argv) => argv[{ XGROUP: 2, XREADGROUP: 7 }[argv[0]] ?? 1]))];
    if (!(await world.send(commands, { keys })) && ++refusals === MAX_REFUSALS) return;
  }
}

/** The database's own payload for a key, or the model's if there is no memory for it. */
async function payloadOf(world, key) {
  await world.expiry.settle();
  const [reply] = (await world.send([["DUMP", key]])) ?? [];
  return (reply ? reply.value : await ask(world.model.client, "DUMP", key)) ?? "no payload";
}

async function isTooSlow({ model }, [name, ...keys]) {
  if (!/^lcs$/i.test(name) || keys.length < 2) return false;
  const lengths = await model.client.send(keys.slice(0, 2).map((key) => ["STRLEN", key]));
  return lengths.reduce((cells, { frame }) => cells * (1 + (Number(frame.head) || 0)), 1) > MAX_LCS_CELLS;
}

/** Up to `count` elements of a collection, in the order in which the database returns them. */
async function elementsOf(world, { from, via, count }, type) {
  const { scan: command, width } = COLLECTIONS[type];
  const size = Math.max(
    1,
    Math.min(2000, Math.floor((count * 50_000) / (await world.model.sizes([{ db: world.selected, key: from }]))[0])),
  );
  const elements = [];
  for (let cursor = "0"; elements.length < count;) {
    const pops = via === "SPOP" && type === "set";
    const [reply] =
      (await world.send([pops ? ["SPOP", from, String(size)] : [command, from, cursor, "COUNT", String(size)]])) ?? [];
    if (!reply) break;
    const page = pops ? reply.value : reply.value[1];
    for (let at = 0; at < page.length; at += width) elements.push(page.slice(at, at + width));
    if (pops ? page.length === 0 : (cursor = reply.value[0]) === "0") break;
  }
  return { elements, size };
}

/** Imports the chunks of a file `delay` milliseconds after its export, and compares the result with the model. */
async function compareBackup(world, what, exporting, delay) {
  const { simulation, settings } = world;
  const chunks = await exporting.catch((error) => world.reportFailedExport(error));
  if (!chunks) return world.absorbEvictions("export");
  // An import has no guarantee to fit where the data only just did.
  const fits = settings.maxstorage ? await world.hasOnlySmallKeys() : world.used < settings.memoryLimit / 2;
  const limits = { memoryLimit: fits ? settings.memoryLimit : 0, settings };
  simulation.now += delay;
  await world.expiry.follow();
  const expected = { contents: (options) => contentsOfBackup(simulation, chunks, { ...options, ...limits }) };
  await world.compare(what, expected);
  await world.expiry.settle();
}

export const runStep = (world, step) => STEPS[step.kind](world, step, (inner) => runStep(world, inner));

const STEPS = {
  ...MAXSTORAGE_STEPS,
  ...MIGRATION_STEPS,
  ...REOPENING_STEPS,
  ...ROLLBACK_STEPS,
  ...SCAN_STEPS,

  async request(world, { form, commands }) {
    if (world.statistics["reply bytes"] > MAX_REPLY_BYTES || world.statistics["reply lines"] > MAX_REPLY_LINES) return;
    const extraKeys = [];
    const expanded = [];
    for (const argv of commands) {
      const args = [];
      for (const arg of argv) {
        const [, source] = /^<dump:(.*)>$/s.exec(arg) ?? [];
        if (source !== undefined) extraKeys.push(source);
        args.push(source === undefined ? expand(arg, world.simulation.now) : await payloadOf(world, source));
      }
      if (!(await isTooSlow(world, args)) && !(commands.length > 1 && /^lcs$/i.test(args[0]))) expanded.push(args);
    }
    if (expanded.length > 0) await world.send(expanded, { form, extraKeys });
  },

  async fill(world, step) {
    await world.send([["DEL", step.key]]);
    await sendAll(world, fillPipelines(step));
    if (step.ttl) await world.send([["PEXPIRE", step.key, String(step.ttl)]]);
  },

  /** Like `fill`, but the `keys` take turns. Each grows until it is refused. */
  async grow(world, { keys, ...step }) {
    const growing = new Map(keys.map((key) => [key, fillPipelines({ ...step, key })]));
    while (growing.size > 0) {
      for (const [key, pipelines] of growing) {
        const { value: commands } = pipelines.next();
        if (!commands || !(await world.send(commands, { keys: [key] }))) growing.delete(key);
      }
    }
  },

  /** Adds one element to each of the `keys` in turn, `rounds` times. The first round may fold them, so its work does not count. */
  async inTurn(world, { keys, group, first, size, rounds }) {
    const round = async (index) => {
      for (const key of keys) {
        const [commands] = fillPipelines({ group, key, first: index, size, count: 1, batch: 1, order: "sorted" });
        await world.send(commands, { keys: [key] });
      }
    };
    await round(first);
    const workSoFar = world.meter.start();
    for (let done = 1; done < rounds; done++) await round(first + done);
    await world.workload.checkInTurn(group, workSoFar(), (rounds - 1) * keys.length, size);
  },

  populate: (world, step) => sendAll(world, populatePipelines(step)),

  /** Wasm memory never shrinks, so this checks its peak since the last restart. */
  footprint(world, { maxBytes }) {
    const bytes = world.subject.db.instance.door.memory;
    if (bytes > maxBytes) throw new Failure("the engine outgrows its target", `${bytes} bytes instead of ${maxBytes}`);
  },

  async transfer(world, step) {
    const { from, to, via, action, reversed } = step;
    await world.expiry.settle();
    const type = await ask(world.model.client, "TYPE", from);
    if (via === "DUMP" || !(type in COLLECTIONS))
      return STEPS.request(world, { form: "plain", commands: [["RESTORE", to, "0", `<dump:${from}>`, "REPLACE"]] });
    const { add, remove } = COLLECTIONS[type];
    const { elements, size } = await elementsOf(world, step, type);
    if (reversed) elements.reverse();
    if (action !== "remove") await world.send([["DEL", to]]);
    const pipelines = [...batches(elements, size)].flatMap((part) => [
      ...(action === "remove"
        ? []
        : [[[add, to, ...part.flatMap((element) => (type === "zset" ? element.toReversed() : element))]]]),
      ...(action === "copy" ? [] : [[[remove, from, ...part.map(([name]) => name)]]]),
    ]);
    await sendAll(world, pipelines);
  },

  async clock(world, { ms, expiry }) {
    world.simulation.now += ms;
    await world.expiry.follow();
    if (expiry === "active") await world.expiry.awaitReclamation();
    if (expiry !== "lazy" || world.isShared) await world.expiry.settle();
    await world.absorbEvictions("background work");
  },

  async background(world, { rounds }) {
    for (let round = 0; round < rounds; round++) {
      await world.withFaults(() => world.simulation.step());
      world.replica?.deliver();
    }
    await world.expiry.settle();
    await world.absorbEvictions("background work");
  },

  async save(world, { command, mayFail }) {
    const started = world.simulation.now;
    await world.asEvent(() => world.subject.save(command, mayFail));
    if (world.simulation.now !== started) await world.expiry.settle();
    await world.absorbEvictions(command);
  },

  /** With `squeeze`, the store is first opened with about that share of the memory that it needs. */
  async restart(world, { downtime, compare, squeeze }) {
    await world.closeSubject();
    const hasLost = squeeze && (await world.subject.squeeze(Math.max(MIN_LIMIT, Math.ceil(world.used * squeeze))));
    world.simulation.now += downtime;
    await world.expiry.follow();
    await world.openSubject();
    world.history.isReloaded = true;
    if (hasLost) await world.forgetMissingKeys();
    await world.absorbEvictions("restart");
    if (world.settings.store.includes("snapshot-only")) world.expiry.noteRestart();
    await world.expiry.settle();
    if (compare) await world.compare("restart");
  },

  async backup(world, { delay }) {
    if (!world.isShared && world.settings.seed % 2 === 0) {
      await compareBackup(world, "backup in a bucket", backUpToBucket(world.subject.db), 0);
    }
    await compareBackup(world, "backup", world.subject.export(), delay);
  },

  async replica(world, { action, delay }) {
    const { replica, simulation } = world;
    if (action !== "compare") {
      await (action === "replace" ? replica.open() : replica.disconnect());
      return world.absorbEvictions("replication");
    }
    // Time passes while it catches up, so more keys can expire or be evicted.
    for (let time; time !== simulation.now || (await world.absorbEvictions("replication")) > 0;) {
      await world.expiry.settle();
      time = simulation.now;
      if (await replica.catchUp()) continue;
      world.count("replicas that stayed disconnected");
      await world.expiry.settle();
      return world.absorbEvictions("replication");
    }
    await world.compare("replica", replica);
    if (world.settings.replicaHasStore)
      await world.compare("replica's store", { contents: (options) => replica.storedContents(options) });
    simulation.now += delay;
    await world.expiry.settle(replica.control);
  },

  async compare(world) {
    await world.expiry.settle();
    await world.compare("contents");
    await world.redis?.compare(world.model);
    if (await world.subject.hotKeys?.check()) world.count("checks of hot keys");
  },
};
