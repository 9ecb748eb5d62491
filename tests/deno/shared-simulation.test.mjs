// Generated commands on several instances of a shared database, beside one plain engine. Other instances commit just
// before a command's own commit, replies get lost, time passes and the log is compacted. Every reply and the final
// data must equal the plain engine's. Some runs also have a long backlog, which is read out of order and then expires.
// CACHELET_SEEDS sets the number of runs.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { fail, Fleet, once } from "./fleet.mjs";
import { RELEASED } from "./released.mjs";
import { until } from "../support/wait.mjs";
import { Chance, declarations, Generator } from "../js/oracle/generate.mjs";

const SEEDS = Number(process.env.CACHELET_SEEDS ?? 12);
const STEPS = 300;

const GROUPS = /^(?:string|list|hash|set|sorted-set|stream|geo|bitmap|hyperloglog|generic)$/;
/** Their replies depend on randomness, on a hash table's layout, or on how one instance has used a key. */
const UNPREDICTABLE =
  /scan$|rand|^(?:spop|dump.*|restore.*|migrate|wait.*|object.*|xinfo.*|xpending|x(?:auto)?claim|pf(?:debug|selftest)|sort.*)$/;

const tokensOf = (list = []) => list.flatMap(({ token, arguments: inner }) => [token ?? [], tokensOf(inner)].flat());
const known = declarations.filter(
  ({ name, group, flags, reply }) =>
    GROUPS.test(group) &&
    !UNPREDICTABLE.test(name) &&
    reply !== "container" &&
    (!flags.includes("blocking") || name === "xreadgroup"),
);
const tokens = (command) => new Set(tokensOf(command.arguments).filter((token) => token !== "BLOCK"));
const generator = new Generator(new Map(known.map((command) => [command.name, tokens(command)])));
const isUnordered = (name) =>
  known.find((command) => command.name === name)?.tips.includes("nondeterministic_output_order");

function describe(reply, isSorted) {
  if (reply instanceof Error) return reply.message;
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString("latin1");
  if (reply === null || typeof reply !== "object") return String(reply);
  const items = Array.isArray(reply) ? reply : Object.entries(reply).sort();
  const texts = items.map((item) => describe(item));
  return `[${isSorted ? texts.sort() : texts}]`;
}

const READERS = {
  string: ["GET"],
  list: ["LRANGE", 0, -1],
  hash: ["HGETALL"],
  set: ["SMEMBERS"],
  zset: ["ZRANGE", 0, -1, "WITHSCORES"],
  stream: ["XRANGE", "-", "+"],
};

async function contents(db) {
  const found = [];
  const client = db.client().binary();
  for (let database = 0; database < 16; database++) {
    await client.select(database);
    for (const key of await client.keys("*")) {
      const type = describe(await client.type(key));
      const [reader, ...args] = READERS[type];
      const value = describe(await client.call(reader, key, ...args), type === "set");
      const groups = type === "stream" ? describe(await client.call("XINFO", "GROUPS", key)) : "";
      found.push(`${database} ${describe(key)} ${await client.pexpiretime(key)} ${value} ${groups}`);
    }
  }
  await client.close();
  return found.sort();
}

/** Large keys keep their savepoint across commits. */
function largeKeys() {
  const members = Array.from({ length: 1500 }, (_, at) => `member ${at} `.repeat(5));
  return [
    ["RPUSH", "l1", ...members],
    ["SADD", "e1", ...members],
    ["HSET", "h1", ...members],
    ["ZADD", "z1", ...members.flatMap((member, at) => [at, member])],
  ];
}

/** Delays the reads of an instance so that they overtake each other, loses some, and runs `interrupt` before one. */
function disturbReads({ hooks }, chance, interrupt) {
  let readsLeft = chance.below(16);
  const delay = async ({ kind }) => {
    if (kind === "commit") return;
    for (let turns = chance.below(4); turns > 0; turns--) await new Promise(setImmediate);
    if (chance.percent(3)) await fail();
  };
  hooks.before = (op) => (op.kind !== "commit" && readsLeft-- === 0 ? interrupt() : delay(op));
  hooks.after = delay;
}

for (let seed = 1; seed <= SEEDS; seed++) {
  test(`seed ${seed}: instances behave like one engine`, async (t) => {
    const fleet = new Fleet(t);
    const instances = [await fleet.open(), await fleet.open(), await fleet.open()];
    const plain = openSync({ now: () => fleet.now });
    t.after(() => plain.close());
    generator.reseed(seed);
    const { chance } = generator;
    const bytes = (argv) => argv.map((arg) => Buffer.from(String(arg), "latin1"));
    let conflicts = 0;

    /** The plain engine runs the command when the instance has answered, and so after any rival's. */
    async function run(instance, { name, argv }) {
      const call = (db) => db.binary().call(...bytes(argv));
      const actual = await call(instance).catch((error) => error);
      const expected = await call(plain.asyncClient()).catch((error) => error);
      assert.equal(describe(actual, isUnordered(name)), describe(expected, isUnordered(name)), JSON.stringify(argv));
    }
    function next() {
      if (chance.percent(0.3)) return { argv: chance.pick([["FLUSHDB"], ["SWAPDB", 0, 1]]) };
      if (chance.percent(5)) return { argv: ["PEXPIRE", generator.anyKey(), 1 + chance.below(50)] };
      if (chance.percent(3)) return { argv: ["HPEXPIRE", "h2", 1 + chance.below(50), "FIELDS", 2, "a", "b"] };
      for (;;) {
        const command = generator.command();
        if (!command.argv.some((arg) => /^(?:block|~)$/i.test(arg))) return command;
      }
    }

    /** One instance writes several pages of log while the others sleep. Then those values expire or are deleted. */
    async function backlog(writer, ...sleepers) {
      const storedParts = () => fleet.stored("snapshot")[0].value.parts;
      const keys = Array.from({ length: 30 }, (_, index) => `bulk${index}`);
      const set = (key, size) => run(writer, { argv: ["SET", key, randomBytes(size).toString("latin1"), "EX", 600] });
      // The log is not compacted until it is as large as this snapshot.
      for (const key of keys) await set(key, 100_000);
      await writer.compact();
      for (const sleeper of sleepers) await sleeper.durable();
      const largePercent = chance.pick([0, 15, 40]);
      for (let left = 60 + chance.below(140); left > 0; left--) {
        if (chance.percent(largePercent)) await set(`extra${left % 3}`, 30_000 + chance.below(50_000));
        else await run(writer, { argv: ["APPEND", "order", `${left},`] });
      }
      for (const sleeper of sleepers) {
        const interrupt = chance.pick([() => writer.compact(), () => run(writer, { argv: ["INCR", "late"] }), fail]);
        let interrupted;
        disturbReads(sleeper, new Chance(1 + chance.below(1 << 30)), () => (interrupted = interrupt()));
        await run(sleeper, { argv: [chance.pick(["GET", "GETDEL"]), "order"] });
        sleeper.hooks.before = sleeper.hooks.after = undefined;
        await interrupted?.catch(() => {});
      }
      const instance = chance.pick(instances);
      const released = await fleet.open(RELEASED);
      const expires = chance.percent(50);
      fleet.now += expires ? 601_000 : 6_000;
      await run(instance, { argv: ["UNLINK", ...(expires ? ["absent"] : [...keys, "extra0", "extra1", "extra2"])] });
      await until("the dead data is compacted", async () => {
        fleet.now += 5_000;
        await run(instance, { argv: ["INCR", "late"] });
        return storedParts() < 15;
      });
      // The previous release may not know every generated command, so it takes part only here.
      await run(released, { argv: ["INCR", "late"] });
      if (chance.percent(50)) await released.compact();
      await released.close();
    }

    for (const argv of [...generator.opening(), ...(seed % 3 ? [] : largeKeys())]) await run(instances[0], { argv });
    let at = 0;
    for (let step = 0; step < STEPS; step++) {
      if (seed % 4 === 1 && step === STEPS / 2) await backlog(...instances);
      if (chance.percent(30)) at = chance.below(3);
      const [instance, rival] = [instances[at], instances[(at + 1) % 3]];
      const [command, rivals] = [next(), next()];
      // A rival would wait for the ticket that these commands take.
      const hasRival = command.name && rivals.name && chance.percent(30);
      if (hasRival) once(instance, "before", () => (conflicts++, run(rival, rivals)));
      if (chance.percent(2)) once(instance, "after", fail);
      await run(instance, command);
      instance.hooks.before = instance.hooks.after = undefined;
      // Let it release that ticket.
      if (!command.name) await new Promise(setImmediate);
      if (chance.percent(10)) fleet.now += chance.below(30);
      if (chance.percent(1)) await rival.compact();
    }
    assert.ok(conflicts > 3, `${conflicts} conflicts`);
    const expected = await contents(plain.asyncClient());
    for (const instance of [...instances, await fleet.open()]) assert.deepEqual(await contents(instance), expected);
  });
}
