// Every command must give the same result whether its keys and values are in memory or in the store. `CACHELET_SEEDS`
// sets the number of random runs, and `CACHELET_FIRST_SEED` the first.
import assert from "node:assert/strict";
import { test } from "node:test";
import { splitLine } from "../../dist/resp/split.js";
import { examples } from "../../scripts/reference.mjs";
import { hasMixedScores } from "../js/oracle/differences.mjs";
import { declarations } from "../js/oracle/generate.mjs";
import { encode } from "../js/oracle/transcript.mjs";
import {
  CommandGenerator,
  DATA_COMMANDS,
  declarationOf,
  DURATIONS_MS,
  KEYS_BY_GROUP,
  tokensOf,
} from "../simulator/commands.mjs";
import { DATABASES, expand, fillPipelines, JSON_SHAPES } from "../simulator/data.mjs";
import { Random } from "../simulator/random.mjs";
import { Request } from "../simulator/request.mjs";
import { ask } from "../simulator/wire.mjs";
import { Pair, UNLOADS } from "./maxstorage/pair.mjs";
import { range } from "./maxstorage/place.mjs";

const SEEDS = Number(process.env.CACHELET_SEEDS ?? 4);
const FIRST_SEED = Number(process.env.CACHELET_FIRST_SEED ?? 1);
const STEPS = 600;
const KINDS = Object.keys(UNLOADS);

/** With such parts, the collections of a run are stored whole. maxstorage/parts-commands.test.mjs runs them in parts. */
const PART_BYTES = 64 << 10;

/** With these limits, small collections have the encodings of large ones. */
const SMALL_LIMITS = {
  "hash-max-listpack-entries": 2,
  "set-max-listpack-entries": 2,
  "set-max-intset-entries": 2,
  "zset-max-listpack-entries": 2,
  "list-max-listpack-size": 2,
  "stream-node-max-entries": 3,
  "hll-sparse-max-bytes": 30,
};

/** Commands that block on an empty key, and one that serves them. Their destination has a stored value. */
const BLOCKING = [
  ...["BLPOP w 0", "BRPOP none w 0", "BLMOVE w l1 LEFT RIGHT 0", "BRPOPLPUSH w l2 0", "BLMPOP 0 1 w LEFT COUNT 2"].map(
    (wait) => [wait, "RPUSH new a b c"],
  ),
  ...["BZPOPMIN w 0", "BZPOPMAX w 0", "BZMPOP 0 1 w MAX COUNT 2"].map((wait) => [wait, "ZADD new 1 a 2 b 3 c"]),
  ["XREAD BLOCK 0 STREAMS x1 w $ 0", "XADD new 1-1 a b"],
];
const ARRIVALS = ["RENAME new w", "COPY new w"];

const SCANS = [
  ["set", "SSCAN", ["SMEMBERS"], ["SADD", "extra"], "SREM"],
  ["hash", "HSCAN", ["HKEYS"], ["HSET", "extra", "1"], "HDEL"],
  ["sorted-set", "ZSCAN", ["ZRANGE", "0", "-1"], ["ZADD", "0", "extra"], "ZREM"],
];

const words = (line) => splitLine(line).map((word) => Buffer.from(word).toString("latin1"));

/** Adds the last steps to the message of a failure. */
async function withPair(seed, config, work) {
  const pair = await Pair.open(seed, config);
  try {
    await work(pair);
  } catch (error) {
    throw new Error(`${error.message}\nThe last steps were:\n${pair.history}`, { cause: error });
  } finally {
    pair.close();
  }
}

/** One seed's random steps. Each unloading is of one of the `kinds`. */
class Run {
  constructor(pair, random, kinds) {
    const known = new Map(DATA_COMMANDS.map((command) => [command.name, new Set(tokensOf(command))]));
    const generator = new CommandGenerator(known, undefined, { random, maxBytes: 5_000, rereads: true });
    Object.assign(this, { pair, random, kinds, generator, unloadPercent: random.pick([100, 90, 30]) });
  }

  unload(percent = this.unloadPercent) {
    if (!this.random.percent(percent)) return;
    this.pair.place.db.call("DEBUG", "PART-SIZE", PART_BYTES);
    this.pair.unload(this.random.pick(this.kinds));
  }

  async #command() {
    const { pair, generator } = this;
    for (;;) {
      const { name, argv } = generator.command();
      // These results depend on how a value is laid out.
      if (/^z(?:rev|rem)?(?:lexcount|range(?:bylex|store)?)$/.test(name) && hasMixedScores(argv)) continue;
      // Loading a stream orders the entries that were delivered in the same millisecond by their IDs.
      if (name === "xreadgroup" && argv.some((arg) => /^claim$/i.test(arg)) && !(await this.#isClaimOrdered(argv)))
        continue;
      if (!declarationOf(argv) || (name.startsWith("flush") && this.random.percent(70))) continue;
      for (const [at, arg] of argv.entries()) {
        const [, source] = /^<dump:(.*)>$/s.exec(arg) ?? [];
        argv[at] = source === undefined ? expand(arg, pair.place.now) : ((await this.#payload(source)) ?? "none");
      }
      return argv;
    }
  }

  /** Whether each group that the command could read has few enough pending entries for their order not to matter. */
  async #isClaimOrdered(argv) {
    const streams = KEYS_BY_GROUP.stream.filter((key) => argv.includes(key));
    const replies = await this.pair.send(
      streams.flatMap((key) => ["G1", "G2"].map((group) => ["XPENDING", key, group])),
    );
    return replies.every((reply) => reply.isError || Number(reply.value[0]) < 2);
  }

  async #payload(key) {
    const payload = await ask(this.pair.plain.client, "DUMP", key);
    await ask(this.pair.stored.client, "DUMP", key);
    return payload;
  }

  async request() {
    const { pair, random } = this;
    const first = await this.#command();
    if (/^spop$/i.test(first[0])) return pair.pop(first);
    if (/^select$/i.test(first[0])) return this.select();
    const commands = [first];
    for (let more = random.percent(25) ? random.below(5) : 0; more > 0; more--) commands.push(await this.#command());
    const kept = commands.filter(([name]) => !/^(?:spop|select)$/i.test(name));
    const blocks = kept.some((argv) => declarationOf(argv).flags.includes("blocking"));
    const form = blocks ? "multi" : random.pick(kept.length > 1 ? ["multi", "eval", "fcall"] : ["plain"]);
    await pair.send(new Request(kept, form, []).wire, form === "plain" ? undefined : kept);
  }

  async fill(group = this.random.pick(Object.keys(KEYS_BY_GROUP))) {
    const { pair, random } = this;
    const count = random.logUniform(1, 200);
    const order = group === "json" ? random.pick(JSON_SHAPES) : group === "stream" ? "sorted" : "shuffled";
    const [key, size] = [random.pick(KEYS_BY_GROUP[group]), random.pick([0, 8, 8, 70])];
    const step = { group, key, count, size, first: 0, order, batch: 50, pending: count >> 1 };
    this.generator.fills.set(key, step);
    await pair.send([["DEL", key], ...[...fillPipelines(step)].flat()]);
  }

  /** A long string can be overwritten in place. */
  async overwrite() {
    const { pair, random } = this;
    const [key, size] = [random.pick(KEYS_BY_GROUP.string), random.logUniform(1_000, 20_000)];
    for (const _ of range(3)) {
      await pair.send([
        ["SET", key, expand(`<bytes:${random.below(100)}:${size}>`)],
        ["GET", key],
      ]);
      this.unload(30);
    }
  }

  async select() {
    this.pair.selected = this.random.percent(60) ? 0 : this.random.below(DATABASES);
    await this.pair.send([["SELECT", String(this.pair.selected)]]);
  }

  async encodings() {
    for (const key of Object.values(KEYS_BY_GROUP).flat()) await this.pair.send([["OBJECT", "ENCODING", key]]);
  }

  /** An iteration must return every element, although its value is stored and loaded again on the way. */
  async scan() {
    const { pair, random } = this;
    const [group, command, read, add, remove] = random.pick(SCANS);
    const key = random.pick(KEYS_BY_GROUP[group]);
    const [elements] = await pair.send([[read[0], key, ...read.slice(1)]]);
    if (elements.isError) return;
    const [missing, writePercent] = [new Set(elements.value), random.pick([0, 20, 100])];
    pair.note(`${command} ${key}, ${writePercent}% with writes`);
    for (let cursor, calls = 0, page; cursor !== "0"; calls++) {
      assert.ok(calls < 200, `${command} does not end`);
      [cursor, page] = await ask(pair.stored.client, command, key, cursor ?? 0, "COUNT", 30);
      await ask(pair.plain.client, command, key, 0);
      for (const element of page) missing.delete(element);
      if (random.percent(writePercent) && calls < 20)
        await pair.send([
          [add[0], key, ...add.slice(1)],
          [remove, key, "extra"],
        ]);
      this.unload();
    }
    assert.deepEqual([...missing], []);
    pair.compareEvents();
  }

  /** Moving data out must not abort a transaction, and a write must. */
  async watch() {
    await this.pair.settle();
    await this.pair.send([["WATCH", ...range(4).map(() => this.generator.anyKey())]]);
    this.unload(100);
    await this.request();
    this.unload(100);
    await this.pair.send([["MULTI"], ["PING"], ["EXEC"]]);
  }

  async block() {
    const { pair, random } = this;
    const [wait, build] = random.pick(BLOCKING).map(words);
    await pair.settle();
    await pair.send([["DEL", "w", "new"], build]);
    pair.note(`another client: ${wait.join(" ")}`);
    const waiters = pair.sides.map(({ db }) => {
      const waiter = { text: "" };
      const write = (bytes) => ((waiter.text += Buffer.from(bytes).toString("latin1")), true);
      waiter.session = db.instance.connect({ write, close() {} });
      waiter.session.receive(Buffer.from([["SELECT", String(pair.selected)], wait].map(encode).join(""), "latin1"));
      return waiter;
    });
    this.unload(100);
    await pair.send([random.percent(70) ? words(random.pick(ARRIVALS)) : build.with(1, "w")]);
    for (const { session } of waiters) session.close();
    assert.equal(waiters[0].text, waiters[1].text);
    assert.notEqual(waiters[0].text, "+OK\r\n");
  }

  /** The next few commands meet expired keys. */
  async clock() {
    const { pair, random } = this;
    const milliseconds = random.pick(DURATIONS_MS) + 1;
    pair.note(`${milliseconds} ms pass`);
    pair.place.now += milliseconds;
    for (let count = random.below(10); count > 0; count--) {
      const argv = await this.#command();
      const { name, flags, keys } = declarationOf(argv);
      if (keys.length > 0 && name !== "spop" && !flags.includes("blocking")) await pair.send([argv]);
      this.unload();
    }
    await pair.settle();
  }

  background() {
    return this.pair.settle(this.random.pick([100, 2_000]));
  }

  async checkpoint() {
    this.pair.note("checkpoint");
    await this.pair.stored.control.send([[this.random.pick(["BGREWRITEAOF", "BGSAVE", "SAVE"])]]);
    if (this.random.percent(70)) await this.background();
  }

  reopen() {
    return this.pair.reopen(this.random.percent(70));
  }

  compare() {
    return this.pair.compare();
  }
}

const WEIGHTS = {
  request: 100,
  fill: 4,
  overwrite: 1,
  select: 0.5,
  encodings: 1,
  scan: 1,
  watch: 1,
  block: 1,
  clock: 1,
  background: 1,
  checkpoint: 1,
  reopen: 0.7,
  compare: 1,
};

for (const kind of KINDS) {
  test(`the example of every command with a key gives the same replies (${kind})`, async () => {
    const hasKeys = ({ name, keys }) => keys.length > 0 && !/^(?:migrate|spop|s(?:un)?subscribe)$/.test(name);
    const all = examples();
    await withPair(1, {}, async (pair) => {
      for (const { name } of declarations.filter(hasKeys)) {
        for (const line of all.get(name)) {
          await pair.send([words(line)]);
          pair.unload(kind);
        }
        await pair.compare();
        await pair.send([["UNWATCH"], ["FLUSHALL"]]);
      }
      assert.equal(pair.place.info("stored_keys_storage_hits") > 0, kind !== "stored values");
      await pair.checkNoLeak();
    });
  });

  test(`a value that has shrunk keeps its encoding, and a consumer its times (${kind})`, () =>
    withPair(1, {}, async (pair) => {
      const long = "x".repeat(9_000);
      const cases = [
        ["SADD a 1 b", "SREM a b"],
        [`SADD a 1 ${long}`, `SREM a ${long}`],
        [`HSET a a 1 b ${long}`, "HDEL a b"],
        [`ZADD a 1 a 2 ${long}`, "ZPOPMAX a"],
        [`RPUSH a ${long.slice(4_000)} ${long}`, "RPOP a"],
        ["XADD a 1-1 a b", "XGROUP CREATE a g 0", "XGROUP CREATECONSUMER a g c"],
      ];
      for (const lines of cases) {
        await pair.send(["DEL a", ...lines].map(words));
        pair.unload(kind);
        const [actual, expected] = pair.sides.map(({ db }) => db.call("OBJECT", "ENCODING", "a"));
        assert.equal(actual, expected);
        await pair.send([words("XINFO CONSUMERS a g")]);
      }
    }));
}

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
  for (const kinds of [["stored values"], seed % 4 < 2 ? ["paged keys"] : KINDS])
    test(`random commands give the same replies, events and data (seed ${seed}, ${kinds.join(", ")})`, () =>
      withPair(seed, seed % 3 === 0 ? SMALL_LIMITS : {}, async (pair) => {
        const run = new Run(pair, new Random(seed), kinds);
        for (const group of Object.keys(KEYS_BY_GROUP)) await run.fill(group);
        for (let step = 0; step < STEPS; step++) {
          run.unload();
          await run[run.random.weighted(WEIGHTS)]();
        }
        await run.reopen();
        await pair.checkNoLeak();
      }));
}
