// Keeps the database under test, the model and Redis in step, and checks each request.
//
// The database runs a request first. The model and Redis then repeat what it accepted, and delete what it evicted.
// Where a limit or a known difference leaves a key's contents open, the key is deleted on all three.
import { Simulation } from "../memory/support/simulation.mjs";
import { hasMixedScores } from "../js/oracle/differences.mjs";
import { explainBy } from "../js/oracle/compare.mjs";
import { assertContents, contentsOf, scan, targetOf } from "./contents.mjs";
import { batches, DATABASES } from "./data.mjs";
import { Expiry } from "./expiry.mjs";
import { excerpt, Failure, kilobytes } from "./failure.mjs";
import { BYTES_PER_ELEMENT, largestOf, MAX_RESIDENT_BYTES, MemoryRules, NO_COST, sum } from "./memory-rules.mjs";
import { Meter } from "./meter.mjs";
import { deletions, everywhere, Model } from "./model.mjs";
import { checkReplay, nodeSizesOf } from "./parts.mjs";
import { Redis } from "./redis.mjs";
import { Replica } from "./replica.mjs";
import { compareReplies } from "./replies.mjs";
import { LIBRARY, Request } from "./request.mjs";
import { Residency } from "./residency.mjs";
import { SecondInstance, SharedSubject } from "./shared-subject.mjs";
import { Subject } from "./subject.mjs";
import { ask, askAll, infoOf } from "./wire.mjs";
import { Workload } from "./workload.mjs";

const OUT_OF_MEMORY =
  /^-(?:OOM|ERR Insufficient memory)|^-.*(?:not enough memory|OOM value too large|OOM command not allowed|script exceeded its memory limit|reply exceeds the size limit)/;
const isOutOfMemory = ({ text }) => OUT_OF_MEMORY.test(text.slice(0, 300));

const isInjected = ({ text }) => /^-(?:EXECABORT .*: )?IOERR .*simulated disk: /.test(text.slice(0, 400));

/** An exclusive snapshot pauses writes, and an in-process client cannot wait. */
const isRefusal = (reply) => isOutOfMemory(reply) || reply.text.startsWith("-TRYAGAIN") || isInjected(reply);

/** About the least memory of a stored member, from which their number is estimated. */
const MIN_ELEMENT_BYTES = 40;

/** The working memory of DUMP. */
const COMPRESSOR_BYTES = 256 << 10;

/** The buffers of a snapshot that begins and ends within close(), so that no INFO can report them. */
const FINAL_SNAPSHOT_BYTES = 2 << 20;

/** How many operations an asynchronous store completes after each request, depending on the seed. */
const STORE_TURNS = [0, 1, 2, 1, 4, 1, 8];

/** About the memory of a key whose value is stored. */
const TINY_KEY = 80;

/** The default of `zset-max-listpack-entries`. */
const MAX_LISTPACK_MEMBERS = 128;

/** The statistics that follow fields of INFO. */
const STORE_COUNTERS = {
  "loads of paged keys": "stored_keys_storage_hits",
  "parts read": "stored_parts_reads",
  "parts written": "stored_parts_writes",
};

const integerOf = ({ text }) => Number(/^:(\d+)/m.exec(text)?.[1] ?? 0);

const overwrittenBy = ({ keys }) =>
  everywhere(keys.filter(({ isOverwritten }) => isOverwritten).map(({ name }) => name));

function countLines(text) {
  let count = 0;
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) count++;
  return count;
}

/** The values in a reply. A null or an integer has only one line. */
const countValues = ({ items }) => (items ? sum(items.map(countValues)) : 1);

export class World {
  /** The database that the client has selected. */
  selected = 0;
  /** What replies may depend on: see `compareReplies`. */
  history = { isReloaded: false };
  /** `used_memory` after the last request. */
  used = 0;
  /** The percentage of calls to the value store that fail in {@link withFaults}. */
  failurePercent = 0;
  /** @type {import("./maxstorage.mjs").Crash | undefined} */
  crash;
  /** Counts the work at the store, in seeds with `maxstorage`. */
  meter = new Meter();
  workload = new Workload(this);
  #buffered = 0;
  #evictions = 0;
  /** The latest values of {@link STORE_COUNTERS}. */
  #counters = {};
  #evictedInClose = [];
  #t;
  #scratch;

  /** `statistics` counts what the run has exercised. `report` takes the failures after which it can go on. */
  static async open(t, settings, { servers, statistics, report }) {
    const world = new World();
    const simulation = new Simulation(t, settings.seed);
    const isShared = settings.store === "shared log";
    const subject = new (isShared ? SharedSubject : Subject)(t, simulation, settings, world.meter);
    Object.assign(world, {
      settings,
      statistics,
      simulation,
      subject,
      isShared,
      report,
      rules: new MemoryRules(settings, report),
    });
    world.#t = t;
    world.model = new Model(t, simulation.now, settings.seed, nodeSizesOf(settings));
    world.residency = new Residency(world.model);
    world.expiry = new Expiry(world);
    explainBy([]);
    if (settings.reference) world.redis = await Redis.open(t, servers[settings.reference], simulation.now);
    await world.openSubject();
    for (const side of [world.model, world.redis]) if (side) await ask(side.client, "HELLO", settings.resp);
    for (const side of [subject, world.model, world.redis])
      if (side) await ask(side.control, "FUNCTION", "LOAD", LIBRARY);
    if (settings.replicaLimit !== null) {
      world.replica = isShared ? new SecondInstance(subject) : new Replica(simulation, subject, settings);
      await world.replica.open();
    }
    return world;
  }

  count(name, amount = 1) {
    this.statistics[name] = (this.statistics[name] ?? 0) + amount;
  }

  async openSubject() {
    const { listings } = this.meter;
    await this.subject.open();
    this.#evictions = 0;
    await checkReplay(this, listings);
    if (!this.isShared) await ask(this.subject.client, "HELLO", this.settings.resp);
    await ask(this.subject.client, "SELECT", this.selected);
    // close() stores the changes that precede it. A key that it evicts to do so may return.
    if (this.#evictedInClose.length > 0) await askAll(this.subject.control, deletions(this.#evictedInClose));
  }

  async closeSubject() {
    await this.absorbEvictions("background work");
    await this.subject.close();
    this.#evictedInClose = this.subject.takeEvicted();
    await this.#absorb("close()", this.used + FINAL_SNAPSHOT_BYTES, this.#evictedInClose);
  }

  /** Changes `memoryLimit`, `maxmemory` or `maxstorage` while the database is closed. */
  changeLimits(limits) {
    Object.assign(this.settings, limits);
    Object.assign(this.rules, limits);
    this.subject.changeLimits(this.settings);
  }

  /** On SQLite, this work is committed or rolled back as a whole. */
  asEvent(work) {
    return this.settings.disk === "sqlite" ? this.subject.disk.event(this.simulation, work) : work();
  }

  /** The simulator's own commands must succeed, so the value store fails only during this work. */
  async withFaults(work) {
    const { disk } = this.subject;
    if (!disk || this.settings.disk === "sqlite") return this.asEvent(work);
    const { failures } = disk;
    disk.failurePercent = this.failurePercent;
    const result = await work();
    // A store that holds replies back gets its log after them.
    await this.simulation.turn();
    disk.commit();
    disk.failurePercent = 0;
    this.count("injected faults", disk.failures - failures);
    // After a failure, values stay in memory for a second.
    if (disk.failures > failures) this.rules.noteFault(this.simulation);
    return result;
  }

  /** Whether any node with `maxstorage` and the same memory limit must be able to take the data. */
  async hasOnlySmallKeys() {
    const targets = await this.model.targets();
    const sizes = await this.model.sizes(targets);
    const { memoryLimit } = this.settings;
    const unmovable = this.#dataSizes(targets, sizes);
    const resident = (await this.model.hasFieldTtls())
      ? unmovable
      : unmovable.map((size) => (size < MAX_RESIDENT_BYTES ? size : TINY_KEY));
    return sizes.every((size) => size < memoryLimit / 8) && sum(resident) < memoryLimit / 4;
  }

  /** Runs commands on all sides. Returns the database's replies, or undefined if a limit interfered. */
  async send(commands, { form = "plain", keys, extraKeys = [] } = {}) {
    const named = keys?.map((name) => ({ name, isModified: true })) ?? (await this.model.keysOf(commands));
    // The simulator's own checks repeat a key's name several times, and must not run out of memory.
    if (named.some(({ name }) => name.length > (this.settings.memoryLimit || Infinity) / 64)) return undefined;
    const request = new Request(commands, form, [...named, ...extraKeys.map((name) => ({ name }))]);
    await this.expiry.prepare(request);
    if (this.crash?.hasHappened) return undefined;
    await this.crash?.noteRequest(request);
    this.residency.noteRequest(request);
    this.count("requests");
    const { used, subject, simulation } = this;
    const started = simulation.now;
    const workSoFar = this.meter.start();
    const replies = await this.withFaults(() => subject.client.send(request.wire));
    const work = workSoFar();
    this.crash?.noteReply();
    if (form === "multi" && isOutOfMemory(replies[0]) && !replies.slice(1, -1).every(isRefusal))
      throw new Failure("MULTI is refused, but its commands run", excerpt(replies.map(({ text }) => text).join("")));
    for (const { text } of replies) {
      this.count("reply bytes", text.length);
      this.count("reply lines", countLines(text));
    }
    const reported = subject.takeEvicted();
    this.rules.checkSpared(request, used, reported);
    const partsRead = this.statistics["parts read"];
    const later = await this.#observe(reported.length);
    if (request.usesSortedSets && this.statistics["parts read"] > partsRead)
      this.count("sorted-set requests that read parts");
    // Otherwise the keys were evicted before the request ran, or it makes no difference.
    const isUsed = ({ key }) => request.usesOtherKeys || request.keyNames.includes(key);
    let isOpen =
      reported.some(isUsed) || later.isUnordered || simulation.now !== started || this.#isUnspecified(request);

    const victims = [...reported, ...later.victims];
    const refused = form === "plain" ? replies.map(isRefusal) : commands.map(() => this.#failedAsWhole(replies));
    const answers = [...replies, ...(form === "plain" ? [] : (replies.at(-1).frame.items ?? []))];
    const failedInside = form !== "plain" && !refused[0] && answers.slice(replies.length - 1).some(isRefusal);
    const shortage = failedInside || refused.includes(true) ? answers.find(isOutOfMemory) : undefined;
    const lacksMemory = shortage !== undefined;
    isOpen ||= failedInside;

    let cost = NO_COST;
    const fullest = Math.max(used, this.used);
    const checksRefusal = lacksMemory && !this.rules.isFull(fullest, request);
    if (checksRefusal || victims.length > 0) cost = await this.#costOf(request);
    // Evicting a key of the wrong type, to receive a request, makes that request valid.
    if (cost.isInvalid && !replies.every((reply) => reply.isError)) cost = await this.#costOf(request, reported);
    const isRefused = form === "plain" && !refused.includes(false);
    if (victims.length > 0) await this.#checkVictims(request.label, victims, { used, cost, request, isRefused });
    if (checksRefusal) {
      const memory = { used: fullest, baseline: await this.#baseline(used), data: await this.#data(fullest) };
      this.rules.checkRefusal(request, memory, cost, shortage.text.slice(0, 300).trim());
    }
    if (lacksMemory && this.rules.mustSpare(fullest, request))
      this.rules.checkIsolation(request, await this.#pinnedBytes(), await this.#costOf(request), shortage.text.trim());
    await this.workload.checkRequest(request, work, lacksMemory && !refused.includes(false), () =>
      this.#costOf(request),
    );
    this.count("refusals", Number(lacksMemory));

    const accepted = form === "plain" && refused.includes(true) ? request.only((at) => !refused[at]) : request;
    if (refused.includes(false)) {
      const own = form === "plain" ? replies.filter((_, at) => !refused[at]) : replies;
      isOpen = !(await this.#mirror(accepted, own, isOpen));
    }
    await this.#forget(victims);
    // A victim is reported with the number that its database had at the time.
    if (victims.length > 0 && request.names.includes("swapdb")) await this.discard(victims.map(({ key }) => key));
    if (isOpen && request.writes) await this.discard(request.keyNames, request.usesOtherKeys && failedInside);
    else if (refused.includes(true) && request.writes) await this.#checkUnchanged(request);
    else if (request.writes && this.expiry.affects(request)) await this.expiry.reconcile(request);
    if (simulation.now !== started) await this.expiry.settle();
    await this.redis?.converge(this.model, request.keyNames);
    for (let turns = STORE_TURNS[this.settings.seed % STORE_TURNS.length]; turns > 0 && simulation.isAwaited; turns--) {
      await simulation.turn();
      await this.absorbEvictions("background work");
    }
    // The replica lags by a varying number of requests.
    if (this.replica && (this.statistics.requests + this.settings.seed) % 7 < 3) {
      this.replica.deliver();
      await this.absorbEvictions("replication");
    }
    return isOpen || refused.includes(true) ? undefined : replies;
  }

  /** Whether a transaction was discarded for OOM or a fault. A script can always have written before it failed. */
  #failedAsWhole(replies) {
    return (
      replies.length > 1 &&
      replies.at(-1).text.startsWith("-EXECABORT") &&
      replies.some((reply) => isRefusal(reply) || / OOM /.test(reply.text))
    );
  }

  /** Whether the effect depends on how a value is laid out in memory, or on when Redis removes an expired record. */
  #isUnspecified({ commands, names }) {
    return commands.some(
      (argv, at) =>
        (/^z(?:remrangebylex|rangestore)$/.test(names[at]) && hasMixedScores(argv)) ||
        (names[at] === "xidmprecord" && parseInt(argv[4]) <= this.simulation.now - 1000) ||
        (this.history.isReloaded && /^x(?:add|trim)$/.test(names[at]) && argv.includes("~")),
    );
  }

  /** Repeats an accepted request on the model and on Redis. Returns whether all three still have the same data. */
  async #mirror(request, replies, isOpen) {
    const { model, redis, subject } = this;
    if (request.writes && replies.some((reply) => !reply.isError))
      for (const argv of request.commands)
        for (const arg of argv) this.rules.largestElement = Math.max(this.rules.largestElement, arg.length);
    // Writes leave room for three copies of the longest name. The rules allow for two of the largest element.
    for (const { name } of request.keys)
      this.rules.largestElement = Math.max(this.rules.largestElement, 2 * name.length);
    if (request.names[0] === "spop" && !replies[0].isError && !isOpen) return this.#mirrorPop(request, replies[0]);
    if (request.writes) await this.workload.noteWrite(request);
    const expected = await model.run(request);
    const real = await redis?.run(request, expected.at(-1).text.startsWith("-EXECABORT"));
    if (request.names[0] === "select" && !expected[0].isError) this.selected = Number(request.commands[0][1]);
    for (const name of request.succeeded(replies)) this.count(`command ${name}`);
    if (isOpen) return false;
    const verdict = compareReplies("wrong reply", request, replies, subject.normalize(expected), this.history);
    const realVerdict = real ? compareReplies("reply differs from Redis", request, expected, real) : "same";
    this.count("compared with Redis", Number(real !== undefined));
    if (this.expiry.affects(request)) {
      // Some commands see expired fields until they are reclaimed. That is allowed where Redis does the same.
      // HLEN can be anything in between, because each access reclaims only some of them.
      if (
        verdict instanceof Failure &&
        request.names[0] !== "hlen" &&
        real &&
        compareReplies("", request, replies, real, this.history) instanceof Failure
      )
        throw verdict;
      return true;
    }
    for (const result of [verdict, realVerdict]) if (result instanceof Failure) throw result;
    if (realVerdict === "parted") redis.diverge(request.keyNames);
    return verdict === "same";
  }

  /** SPOP chooses at random, so the others remove the members that it returned. */
  async #mirrorPop(request, reply) {
    const [, key, count = "1"] = request.commands[0];
    const members = [reply.value ?? []].flat();
    const size = Number(await ask(this.model.client, "SCARD", key));
    let removed = 0;
    for (const part of batches(members, Infinity)) {
      const removal = new Request([["SREM", key, ...part]], "plain", request.keys);
      removed += Number((await this.model.run(removal))[0].value);
      await this.redis?.run(removal);
    }
    this.count("command spop");
    if (removed === members.length && removed === Math.min(size, Number(count))) return true;
    throw new Failure(
      "wrong reply: SPOP",
      `It returned ${members.length} members, ${removed} of them among the set's ${size}`,
    );
  }

  /** A database without limits that has a copy of the keys that a request uses. */
  async #copyFor(request) {
    const { model } = this;
    const side = (this.#scratch ??= new Model(this.#t, model.now, 1, nodeSizesOf(this.settings)));
    side.now = model.now;
    await askAll(side.client, [
      ["HELLO", this.settings.resp],
      ["SELECT", this.selected],
      ["FLUSHALL", "SYNC"],
      ["FUNCTION", "LOAD", "REPLACE", LIBRARY],
    ]);
    const patternKeys = request.usesOtherKeys ? ["s1", "s2", "s3", "h1", "h2"] : [];
    await side.copyFrom(model.control, [...new Set([...request.keyNames, ...patternKeys])]);
    return side;
  }

  /** The most that a transaction or a script stores before its last command, which may delete it again. */
  async #intermediateResult(request) {
    if (request.commands.length === 1) return 0;
    const side = await this.#copyFor(request);
    const before = await side.usedMemory();
    let most = 0;
    for (const argv of request.commands.slice(0, -1)) {
      await side.run(new Request([argv], "multi", request.keys));
      most = Math.max(most, (await side.usedMemory()) - before, sum(await side.sizes(overwrittenBy(request))));
    }
    return most;
  }

  /** Runs a request on a copy of its keys, except the `evicted` ones, to measure what it takes without a limit. */
  async #costOf(request, evicted = []) {
    const { model } = this;
    const targets = everywhere(request.keyNames);
    const sizes = await model.sizes(targets);
    const deleted = request.writes && request.form !== "plain" ? await this.#intermediateResult(request) : 0;
    const side = request.writes ? await this.#copyFor(request) : model;
    if (request.writes) await side.delete(evicted);
    const oldSizes = request.writes ? await side.sizes(targets) : sizes;
    const before = await side.usedMemory();
    const countMisses = async () => Number((await infoOf(side.control, "stats"))("keyspace_misses"));
    const hasMissEvents = this.subject.hasAllEvents && request.usesOtherKeys;
    const earlierMisses = hasMissEvents ? await countMisses() : 0;
    const replies = request.names[0] === "select" ? [] : await side.run(request);
    // Each key that a pattern of SORT does not find is an event, which waits until the command ends.
    const events = hasMissEvents ? (await countMisses()) - earlierMisses : 0;
    // Its name contains the element.
    const eventNames = events > 0 ? sum(sizes) * request.commands.flat().filter((arg) => arg.includes("*")).length : 0;
    const growth = (await side.usedMemory()) - before;
    const stored = overwrittenBy(request);
    // Before a write runs, the engine has to assume that it stores its arguments. Parsed JSON is larger than its text.
    const mayStore = request.hasFlag("denyoom") || request.names.includes("smove") || request.form !== "plain";
    const expansion = request.declarations.some(({ group }) => group === "json") ? 4 : 1;
    const types = await side.askEach(targets, (key) => ["TYPE", key]);
    // A shared database keeps a copy for rollback. A string moves when it grows, and so does a collection's hash table.
    const grows = ({ key }) =>
      request.hasFlag("denyoom") && request.keys.some(({ name, isModified }) => name === key && isModified);
    const share = (at) =>
      this.isShared ? 1 : !grows(targets[at]) ? 0 : ({ string: 1, set: 0.25, hash: 0.25, zset: 0.25 }[types[at]] ?? 0);
    // A JSON write records each of its matches, so that it can be undone.
    const hasManyMatches = request.commands.some((argv) =>
      argv.some((arg) => /^[$.].{0,50}(?:\*|\.\.|\?)|^\$?\.\./.test(arg)),
    );
    const copied = sizes.map((size, at) => size * (types[at] === "ReJSON-RL" && hasManyMatches ? 4 : share(at)));
    const storedBytes = sum(await side.sizes(stored));
    // The elements of a list can be much smaller than that estimate.
    const storedItems = request.names.includes("sort") && stored.length > 0 ? sum(replies.map(integerOf)) : 0;
    const resultItems =
      sum(replies.map(({ text, frame }) => Math.max(countLines(text) / 2, countValues(frame)))) +
      Math.max(storedBytes / MIN_ELEMENT_BYTES, storedItems);
    // docs/memory-reference.md counts 60 to 100 bytes to sort an element. Such a list needs slack to find a place.
    // A script's value takes about 90 bytes, and its nested arrays are values too.
    const isScript = /^(?:eval|fcall)/.test(request.form);
    const itemWeight = isScript || request.names.some((name) => name.startsWith("sort")) ? 2 : 1;
    // With `maxstorage`, the values of its keys must fit in memory together.
    const loaded = this.settings.maxstorage ? sum(sizes) : 0;
    const newSizes = request.writes ? await side.sizes(targets) : sizes;
    const valid = request.validWrites(replies);
    const validBytes = expansion * valid.bytes + BYTES_PER_ELEMENT * valid.argumentCount;
    return {
      request: request.bytes,
      // Scripts and JSON documents have limits of their own.
      reply: replies.some((reply) => isOutOfMemory(reply) || /exceeds the maximum size/.test(reply.text.slice(0, 300)))
        ? Infinity
        : sum(replies.map(({ text }) => text.length)),
      elements: request.argumentCount + 2 * events + itemWeight * resultItems,
      result: Math.max(0, growth, storedBytes),
      assumed: mayStore ? expansion * request.bytes + deleted : 0,
      deleted,
      // A script holds its arguments as Lua strings, and joins them again for each command.
      copied:
        loaded +
        eventNames +
        (request.writes ? sum(copied) : 0) +
        (isScript ? request.bytes : 0) +
        (request.names.includes("dump") ? COMPRESSOR_BYTES : 0),
      named: sum(sizes),
      own: Math.max(sum(newSizes) - sum(oldSizes), validBytes > 0 ? Math.max(validBytes, storedBytes, deleted) : 0),
      // The copy can be more compact than the original.
      grown: largestOf(newSizes.map((size, at) => (size > oldSizes[at] ? sizes[at] + size - oldSizes[at] : 0))),
      received: request.bytes + BYTES_PER_ELEMENT * request.argumentCount,
      isInvalid: request.form === "plain" && replies.every((reply) => reply.isError && !isOutOfMemory(reply)),
    };
  }

  /** The part of each key's size that counts as data. */
  #dataSizes(targets, sizes) {
    return this.settings.maxstorage ? this.residency.unmovableSizes(targets, sizes, this.rules.maxMovable) : sizes;
  }

  /** Measures the data in the model, which has neither run the latest request nor lost its victims. */
  async #data(used) {
    const { model, rules } = this;
    const data = await model.data();
    if (this.settings.maxstorage) {
      const targets = await model.targets();
      const unmovable = sum(this.#dataSizes(targets, await model.sizes(targets)));
      data.bytes = Math.max(unmovable, rules.mayKeepValues(used) ? Math.min(data.bytes, used) : 0);
    }
    return { ...data, bytes: data.bytes + this.expiry.dueBytes };
  }

  /** The data that stays in memory although it is not too large to move out. */
  async #pinnedBytes() {
    const targets = await this.model.targets();
    return sum(this.residency.unmovableSizes(targets, await this.model.sizes(targets), Infinity));
  }

  /** The part of `used` that eviction cannot free. */
  async #baseline(used) {
    const info = await infoOf(this.model.control, "memory");
    // The model's own request and reply buffers are no data either.
    const data = Math.max(0, Number(info("used_memory_dataset")) - Number(info("mem_not_counted_for_evict")));
    return Math.max(this.rules.backlog, used - data) + Number(info("used_memory_startup"));
  }

  async #checkUnchanged(request) {
    // A large pipeline would make this too slow. The next comparison of all contents covers it.
    if (request.keyNames.length > 8 || this.expiry.affects(request) || this.isShared) return;
    const options = { keys: request.keyNames, hasFieldTtls: await this.model.hasFieldTtls() };
    const actual = await this.subject.contents(options).catch((error) => {
      // While the store fails, no data can move out to make room for reading parts.
      const mayLackRoom = this.rules.hasRecentFault && this.statistics["parts written"] > 0;
      if (!(mayLackRoom && error.message.startsWith("OOM"))) throw error;
    });
    if ((await this.absorbEvictions("comparison")) > 0 || !actual) return;
    const expected = await contentsOf(this.model.control, options);
    assertContents(`refused ${request.label} changed data`, actual, expected);
  }

  /**
   * Lets eviction finish, and updates {@link used}. Returns the victims beyond the `known` ones. With `isUnordered`,
   * some were not reported, and may have been evicted at any time.
   */
  async #observe(known = 0) {
    const victims = [];
    this.rules.buffered = this.#buffered;
    this.rules.beginObservation();
    let [total, previous] = [this.#evictions, NaN];
    while (total !== previous) {
      const workSoFar = this.meter.start();
      const info = await infoOf(this.subject.control, "memory", "stats", "persistence");
      const work = workSoFar();
      [previous, total, this.used] = [total, Number(info("evicted_keys")), Number(info("used_memory"))];
      this.rules.waitingLog = Math.max(Number(info("mem_aof_buffer")), Number(info("aof_buffer_length") ?? 0));
      this.rules.startup = Number(info("used_memory_startup"));
      this.rules.backlog = Number(info("mem_replication_backlog"));
      this.#buffered = Number(info("mem_not_counted_for_evict"));
      if (this.settings.maxstorage) this.#noteStored(info);
      await this.workload.checkInfo(work);
      for (const victim of this.subject.takeEvicted()) victims.push(victim);
    }
    const isUnordered = total - this.#evictions > known + victims.length;
    this.count("evicted keys", Math.max(0, total - this.#evictions));
    this.#evictions = total;
    return { victims: isUnordered ? await this.#missingKeys() : victims, isUnordered };
  }

  #noteStored(info) {
    this.rules.noteStored(Number(info("stored_values_bytes")), Number(info("stored_keys_bytes") ?? 0));
    this.workload.noteStored(Number(info("stored_values_bytes")), Number(info("stored_keys_page_bytes") ?? 0));
    this.workload.noteReplicaOutput(Number(info("mem_clients_slaves")));
    for (const [name, field] of Object.entries(STORE_COUNTERS)) {
      const total = Number(info(field) ?? 0);
      this.count(name, Math.max(0, total - (this.#counters[name] ?? 0)));
      this.#counters[name] = total;
    }
  }

  async #missingKeys() {
    const missing = [];
    for (let db = 0; db < DATABASES; db++) {
      for (const side of [this.subject, this.model]) await ask(side.control, "SELECT", db);
      const keys = new Set(await ask(this.model.control, "KEYS", "*"));
      for await (const page of scan(this.subject.control, ["SCAN"])) for (const key of page) keys.delete(key);
      for (const key of keys) missing.push({ db, key });
    }
    return missing;
  }

  /** Accepts that recovery has dropped any keys. */
  async forgetMissingKeys() {
    const missing = await this.#missingKeys();
    this.count("keys dropped by recovery", missing.length);
    await this.#forget(missing);
  }

  async #forget(victims) {
    this.crash?.noteDeletions(victims);
    await this.model.delete(victims);
    await this.redis?.delete(victims);
  }

  /** Checks and mirrors the evictions that no request caused, beyond the `known` ones. Returns their number. */
  async absorbEvictions(label, known = 0) {
    const { used } = this;
    const { victims } = await this.#observe(known);
    return this.#absorb(label, used, victims);
  }

  /** Mirrors the latest evictions without checking them, and returns their keys. */
  async acceptEvictions() {
    const { victims } = await this.#observe();
    await this.#forget(victims);
    return victims;
  }

  /** Checks the eviction of those `victims` that `maxstorage` does not account for. */
  async #checkVictims(label, victims, { used, cost, request, isRefused }) {
    const { model, rules } = this;
    let sizes = await model.sizes(victims);
    if (rules.isStorageFull(used, cost, sizes)) {
      victims = await this.residency.uncountedVictims(victims, sizes, request, rules.countsPagedKeys(cost));
      sizes = await model.sizes(victims);
    }
    rules.checkEviction(label, { before: used, after: this.used }, cost, sizes, isRefused);
    if (victims.length > 0)
      rules.checkFloor(label, await this.#data(used), cost, this.#dataSizes(victims, sizes), isRefused);
  }

  async #absorb(label, used, victims) {
    if (victims.length === 0) return 0;
    // A shared database is exported with DUMP, whose reply can be as large as the largest key.
    const keys = this.isShared ? [...(await this.model.contents()).keys()].map(targetOf) : [];
    const cost = { ...NO_COST, reply: Math.max(0, ...(await this.model.sizes(keys))) };
    await this.#checkVictims(label, victims, { used, cost });
    await this.#forget(victims);
    return victims.length;
  }

  /** Deletes the keys with these names on all sides, or with `all`, every key. */
  async discard(keys, all = false) {
    this.count("discards");
    const targets = everywhere(keys);
    if (all) for (const [id] of await this.model.contents()) targets.push(targetOf(id));
    const started = this.simulation.now;
    await askAll(this.subject.control, [...deletions(targets), ...(all ? [["FLUSHALL"]] : [])]);
    // As for any request, evictions are judged by the data before it.
    const known = await this.#absorb("DEL", this.used, this.subject.takeEvicted());
    await this.#forget(targets);
    await this.absorbEvictions("DEL", known);
    if (this.simulation.now !== started) await this.expiry.settle();
  }

  /** Reports an export that ran out of memory, and throws any other error. */
  reportFailedExport(error) {
    if (!/^(?:Range|Transfer)Error: .*(?:out of memory for the next chunk|OOM)/.test(String(error))) throw error;
    const kind = `export${this.isShared ? " through a client" : ""} runs out of memory`;
    this.report(new Failure(kind, `${error.message}, with ${kilobytes(this.used)} in use`));
  }

  /** Checks that `copy`, which has a `contents` method, equals the model. Reading the database itself can evict keys. */
  async compare(what, copy = this.subject) {
    const options = { hasFieldTtls: await this.model.hasFieldTtls() };
    const actual = await copy.contents(options).catch((error) => this.reportFailedExport(error));
    const before = await this.model.contents();
    // The database has not counted what another instance evicted.
    if ((await copy.countEvictions?.()) > 0) this.#evictions = -1;
    await this.absorbEvictions("comparison");
    if (!actual) return;
    const after = await this.model.contents();
    const evicted = new Set([...before.keys()].filter((id) => !after.has(id)).map((id) => id.slice(2)));
    for (const id of await this.#withNegativeZero(actual, after)) delete actual.get(id).value;
    assertContents(what, actual, before, { skips: (key) => evicted.has(key) });
    this.count("comparisons");
  }

  /** The sorted sets that differ and may have been loaded as a listpack. As in Redis, that turns a score of -0 into 0. */
  async #withNegativeZero(actual, expected) {
    const differs = ([id, { type, value }]) => type === "zset" && actual.has(id) && actual.get(id).value !== value;
    const ids = [...expected].filter(differs).map(([id]) => id);
    if (ids.length === 0) return [];
    const targets = ids.map(targetOf);
    const sets = await this.model.askEach(targets, (key) => ["ZRANGE", key, 0, MAX_LISTPACK_MEMBERS, "WITHSCORES"]);
    const isAmbiguous = (words) => words.length <= 2 * MAX_LISTPACK_MEMBERS && words.includes("-0");
    return ids.filter((_, at) => isAmbiguous(sets[at].flat()));
  }
}
