// The steps that only seeds with `maxstorage` have: crashes, a failing store, wipe() and the search for leaks.
import { assertContents, contentsOf, targetOf } from "./contents.mjs";
import { DATABASES, expand } from "./data.mjs";
import { Disk } from "./disk.mjs";
import { Failure, kilobytes } from "./failure.mjs";
import { deletions } from "./model.mjs";
import { LIBRARY, Request } from "./request.mjs";
import { ask, askAll, EngineConnection, infoOf } from "./wire.mjs";

/** Background work has this many rounds to finish. A failed sweep is repeated after a minute. */
const MAX_ROUNDS = 400;
const ROUND_MS = 250;

/** A sweep reads the page tables within this many rounds. A checkpoint during that time begins no other sweep. */
const SWEEP_ROUNDS = 150;

/** A page and a directory for a single key add at most this much to its record. */
const PAGE_OVERHEAD_BYTES = 64;
const SEGMENTS = 1024 * DATABASES;

/** Follows the requests between the scheduling of a crash and the restart, to know what the store may contain. */
export class Crash {
  #world;
  #isRelaxed;
  /** The keys that may have any of their values since the crash was scheduled. */
  #uncertain = new Set();
  #isAllUncertain = false;
  /** The last request that began before the crash, and the earlier contents of its keys if it is atomic. */
  #last;

  /** With `isRelaxed`, the crash may lose acknowledged writes, as a power loss does without `appendfsync always`. */
  constructor(world, isRelaxed) {
    [this.#world, this.#isRelaxed] = [world, isRelaxed];
  }

  get hasHappened() {
    return this.#world.subject.disk.remains !== undefined;
  }

  async noteRequest(request) {
    const keys = request.keyNames;
    const isAtomic = request.commands.length === 1 || request.form !== "plain";
    this.#last = request.writes ? { request } : undefined;
    if (this.#isRelaxed) this.#giveUpOnLast();
    else if (this.#last && isAtomic && keys.length > 0 && !request.usesOtherKeys)
      this.#last.before = await contentsOf(this.#world.model.control, { keys });
  }

  /** A request that was answered before the crash must not be lost. */
  noteReply() {
    if (!this.hasHappened) this.#last = undefined;
  }

  /** The simulator has deleted these keys, or they were evicted. */
  noteDeletions(targets) {
    for (const { key } of targets) this.#uncertain.add(key);
  }

  #giveUpOnLast() {
    for (const key of this.#last?.request.keyNames ?? []) this.#uncertain.add(key);
    this.#isAllUncertain ||= this.#last?.request.names.some((name) => /^(?:flush|swapdb)/.test(name)) ?? false;
    this.#last = undefined;
  }

  /** Checks the recovered database, and deletes the keys on all sides that the crash has left uncertain. */
  async check(hasTimePassed) {
    const world = this.#world;
    const { request, before } = this.#last ?? {};
    if (before && !hasTimePassed && !request.keyNames.some((key) => this.#uncertain.has(key))) {
      const options = { keys: request.keyNames };
      const [actual, after] = [await world.subject.contents(options), await contentsOf(world.model.control, options)];
      const isEvicted = (await world.absorbEvictions("comparison")) > 0;
      try {
        assertContents("", actual, before);
      } catch {
        if (!isEvicted) assertContents(`crash during ${request.label}`, actual, after);
      }
      world.count("interrupted requests");
    }
    this.#giveUpOnLast();
    // Whichever value they have, it must be readable.
    await world.subject.contents(this.#isAllUncertain ? {} : { keys: [...this.#uncertain] });
    // Reading can evict keys for `maxstorage`, which must be judged before the deletions free storage.
    await world.absorbEvictions("comparison");
    await world.discard([...this.#uncertain], this.#isAllUncertain);
  }
}

/** Drops the database without warning, and opens what the disk has kept. */
export async function reopenAfterCrash(world) {
  world.subject.db.instance.close();
  world.subject.disk.restart();
  await world.openSubject();
  world.history.isReloaded = true;
  world.count("crashes");
  await world.expiry.follow();
}

/** Ends a crash, and checks what it has left. */
async function recover(world, started, compare) {
  const { crash, simulation } = world;
  await world.absorbEvictions("background work");
  world.crash = undefined;
  await reopenAfterCrash(world);
  await crash.check(simulation.now !== started);
  world.expiry.noteRestart();
  await world.expiry.settle();
  if (compare) await world.compare("crash");
}

/** Makes everything so far durable, and schedules a crash. */
async function scheduleCrash(world, operations, losesPower, isRelaxed) {
  const { subject, simulation } = world;
  if (isRelaxed) {
    subject.disk.flushInherited?.();
    await simulation.finish("durable()", subject.db.durable());
  }
  await world.expiry.settle();
  await world.absorbEvictions("background work");
  await simulation.turn();
  world.crash = new Crash(world, isRelaxed);
  subject.disk.scheduleCrash(operations, losesPower);
}

/** Runs background work until `holds` resolves to true. Returns false if it never does. */
async function eventually({ simulation, replica }, holds) {
  for (let round = 0; round < MAX_ROUNDS; round++) {
    if (await holds(round)) return true;
    simulation.now += ROUND_MS;
    await simulation.step();
    replica?.deliver();
  }
  return false;
}

/** Checks that a checkpoint leaves exactly the values and pages in use, and that pages are at least half full. */
async function checkNoLeak(world, what, { control, disk }, mustBeEmpty) {
  const mayHaveParts = world.statistics["parts written"] > 0 || world.replica?.disk === disk;
  const overcount = mayHaveParts ? await world.residency.overcountOfParts() : 0;
  let state;
  const isClean = await eventually(world, async (round) => {
    const info = await infoOf(control, "persistence");
    const stored = (name) => Number(info(`stored_${name}`) ?? 0);
    const pages = stored("keys_page_bytes");
    const maxPages = 2 * stored("keys_bytes") + PAGE_OVERHEAD_BYTES * Math.min(stored("keys"), SEGMENTS);
    const live = stored("values_bytes") + pages;
    const orphaned = stored("values_orphaned_bytes");
    const isIdle = ["aof_rewrite_in_progress", "rdb_bgsave_in_progress"].every((name) => info(name) === "0");
    // Orphans alone cause a sweep only when there are many.
    const needsCheckpoint = state?.orphaned !== orphaned || round === SWEEP_ROUNDS;
    if (isIdle && orphaned > 0 && needsCheckpoint) await control.send([["BGREWRITEAOF"]]);
    state = {
      live,
      pages,
      maxPages,
      orphaned: isIdle ? orphaned : -1,
      stored: disk.valueBytes,
      space: disk.valueSpace,
    };
    const hasOnlyLive = state.stored <= live && live <= state.stored + overcount;
    return isIdle && orphaned === 0 && hasOnlyLive && pages <= maxPages && (!mustBeEmpty || state.space === 0);
  });
  if (!isClean) throw new Failure(`${what} leaks stored values`, JSON.stringify(state));
}

/** The engine counts paged keys without reading them, so its totals can differ from the contents. */
async function checkKeyCounts({ subject, model }) {
  const countsOf = async ({ control }) =>
    String((await ask(control, "INFO", "keyspace")).match(/db\d+:keys=\d+,expires=\d+/g));
  const actual = await countsOf(subject);
  const expected = await countsOf(model);
  if (actual !== expected) throw new Failure("wrong number of keys", `${actual} instead of ${expected}`);
}

/** The writes that meet an outage. They have no TTLs, so that they can be mirrored afterwards. */
function* outageWrites(count, size) {
  for (let index = 0; index < count; index++) {
    const [key, value] = [`outage:${index % 24}`, expand(`<bytes:${index}:${size + index}>`)];
    yield [
      ["SET", key, value],
      ["SET", key, value],
      ["APPEND", key, "more"],
      ["DEL", key],
      ["SET", key, value],
    ][index % 5];
  }
}

export const MAXSTORAGE_STEPS = {
  async unload(world) {
    await world.residency.noteUnload();
    await world.asEvent(() => ask(world.subject.control, "DEBUG", "UNLOAD-VALUES"));
    await world.absorbEvictions("DEBUG UNLOAD-VALUES");
  },

  /** Moves the keys into pages. With `withValues`, even their small values are stored separately. */
  async page(world, { withValues }, run) {
    if (withValues) await run({ kind: "unload" });
    await world.withFaults(() => ask(world.subject.control, "DEBUG", "UNLOAD-KEYS"));
    await world.absorbEvictions("DEBUG UNLOAD-KEYS");
  },

  /** The steps in `during` write only small keys or parts, within `maxstorage`. However full memory is, all must be kept. */
  async fits({ statistics }, { during }, run) {
    const before = { ...statistics };
    for (const step of during) await run(step);
    for (const name of ["refusals", "evicted keys"]) {
      const count = statistics[name] - (before[name] ?? 0);
      if (count > 0) throw new Failure(`${name} although the data fits in storage`, `${count} ${name}`);
    }
  },

  /** Crashes after this many operations of the steps in `during`, or at their end. */
  async crash(world, { operations, losesPower, during, compare }, run) {
    await scheduleCrash(world, operations, losesPower, losesPower && world.settings.appendfsync !== "always");
    const started = world.simulation.now;
    for (const step of during) if (!world.crash.hasHappened) await run(step);
    await recover(world, started, compare);
  },

  /** Calls to the value store fail during the requests and the background work of these steps. */
  async faults(world, { percent, during }, run) {
    world.failurePercent = percent;
    for (const step of during) await run(step);
    world.failurePercent = 0;
  },

  /** The disk is full for a while, or it breaks and then loses power. */
  async outage(world, { outage, count, size, rounds, save }) {
    const { subject, simulation, model } = world;
    const writes = [...outageWrites(count, size)];
    const keys = [...new Set(writes.map(([, key]) => key))];
    const requestOf = (commands) =>
      new Request(
        commands,
        "plain",
        keys.map((name) => ({ name })),
      );
    await world.send(writes, { keys });
    if (outage === "broken") await scheduleCrash(world, Infinity, true, true);
    await world.crash?.noteRequest(requestOf(writes));
    const [accepted, uncertain] = [[], []];
    await world.expiry.settle();
    await world.absorbEvictions("background work");
    const evicted = world.statistics["evicted keys"];
    subject.db.call("SELECT", world.selected);
    subject.disk.outage = outage;
    if (save) await subject.control.send([[save]]);
    for (const argv of writes.toReversed()) {
      try {
        subject.db.call(...argv);
        accepted.push(argv);
      } catch (error) {
        if (error.name === "StorageError") uncertain.push(argv[1]);
        else if (!/^(?:MISCONF|OOM|TRYAGAIN|out of memory for a request)/.test(error.message)) throw error;
      }
    }
    for (let round = 0; round < rounds; round++) await simulation.step();
    await model.run(requestOf(accepted));
    if (outage === "broken") return recover(world, NaN, true);
    subject.disk.repair();
    const isWritable = async () => {
      const [reply] = await subject.control.send([["DEL", "no such key"]]);
      if (/snapshot/.test(reply.text)) await subject.control.send([["BGSAVE"]]);
      return !reply.isError;
    };
    if (!(await eventually(world, isWritable))) throw new Failure("no recovery from a full disk", "Writes still fail");
    await world.expiry.settle();
    await world.absorbEvictions("outage");
    // A key may have been evicted before it was written again.
    await world.discard(world.statistics["evicted keys"] > evicted ? keys : uncertain);
    world.count("outages");
  },

  /** Calls wipe() on a disk that may be full, may break after some writes, or may crash after some operations. */
  async wipe(world, { isFull, breaksAfter, crash }) {
    const { subject, simulation } = world;
    await simulation.finish("durable()", subject.db.durable());
    await world.expiry.settle();
    await world.absorbEvictions("background work");
    await simulation.turn();
    if (crash) subject.disk.scheduleCrash(crash.operations, crash.losesPower);
    Object.assign(subject.disk, { outage: isFull ? "full" : undefined, writesUntilBroken: breaksAfter ?? Infinity });
    const error = await subject.db.wipe().catch((thrown) => thrown);
    if (error && subject.disk.outage !== "broken") throw error;
    const mustBeEmpty = !crash || (!error && !subject.disk.remains);
    subject.disk.commit();
    subject.disk.repair();
    if (crash) await reopenAfterCrash(world);
    const { size } = await subject.contents({});
    if (size > 0 && mustBeEmpty) throw new Failure("wipe() leaves keys", `${size} keys`);
    if (size === 0) {
      await world.forgetMissingKeys();
      await ask(subject.control, "FUNCTION", "LOAD", "REPLACE", LIBRARY);
    }
    world.count(size > 0 ? "wipes that a crash undid" : "wipes");
    if (crash) world.expiry.noteRestart();
    await world.expiry.settle();
    await world.compare("wipe");
  },

  /** With `deletes`, it first deletes each key, after which no value may remain. */
  async leaks(world, { deletes }) {
    const { subject, replica, model } = world;
    if (deletes) await world.discard([...(await model.contents()).keys()].map((id) => targetOf(id).key));
    // No value can be swept during a full synchronization.
    await replica?.catchUp();
    await checkNoLeak(world, "the database", subject, deletes);
    if (replica?.disk && (await replica.catchUp())) await checkNoLeak(world, "the replica", replica, deletes);
    await world.expiry.settle();
    await world.absorbEvictions("background work");
    await checkKeyCounts(world);
  },

  /** A copy of the store opens without `maxstorage` and without limits, and gives up its values and pages. */
  async disable(world) {
    const { subject, simulation, settings } = world;
    await world.expiry.settle();
    const copied = await world.model.contents();
    const evictedBefore = world.statistics["evicted keys"];
    const disk = new Disk(settings.disk, settings.seed, subject.disk.objects);
    const options = { databases: DATABASES, storage: disk.storage, loadOnDemand: settings.store === "on demand" };
    let db = await simulation.open(options);
    // Each round deletes a limited number of values, so only a sweep that stands still has failed.
    while (disk.valueSpace > 0) {
      const before = disk.valueBytes;
      const isEmpty = await eventually(world, () => disk.valueSpace === 0);
      if (!isEmpty && disk.valueBytes >= before)
        throw new Failure("values stay without maxstorage", kilobytes(disk.valueSpace));
    }
    db.instance.close();
    db = await simulation.open(options);
    await world.expiry.settle();
    await world.expiry.reclaimIn(new EngineConnection(db));
    // The original has kept running, and the model follows its evictions.
    if (world.statistics["evicted keys"] > evictedBefore) {
      const remaining = await world.model.contents();
      const gone = [...copied.keys()].filter((id) => !remaining.has(id));
      await askAll(new EngineConnection(db), deletions(gone.map(targetOf)));
    }
    await world.compare("without maxstorage", { contents: (how) => contentsOf(new EngineConnection(db), how) });
    db.instance.close();
  },
};
