// @ts-check
// A generated write workload with short TTLs and scripts, and a description of a server's data that does not depend on
// its version.
import { LEFT_OUT } from "../js/oracle/differences.mjs";
import { declarations, Generator } from "../js/oracle/generate.mjs";
import { adaptToRedis8 } from "../js/oracle/redis8.mjs";
import { StreamGenerator } from "../commands/stream-workload.mjs";

/** @typedef {{ name: string, argv: string[] }} Command */
/** @typedef {{ token?: string, arguments?: Argument[] }} Argument */

/**
 * The keywords of a command's grammar.
 * @param {Argument[]} [list]
 * @returns {string[]}
 */
export const tokensOf = (list = []) =>
  list.flatMap(({ token, arguments: inner }) => [...(token ? [token.toUpperCase()] : []), ...tokensOf(inner)]);

const RUN_ARGUMENTS = "local reply = redis.pcall(unpack(ARGV)) redis.call('INCR', 'scripts') return reply";
const COPY_BY_RESTORE = "return redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]), 'REPLACE')";
/** In the year 4199. A replica shortens the later expirations that Valkey allows to this one. */
const LATEST_FIELD_EXPIRATION = 2 ** 46 - 1;
/** The long TTLs that the generator makes. */
const LONG_TTL = /^[1-9]\d\d0000$/;

/** @type {{ name: string, group: string, flags: string[], arguments: Argument[] }[]} */
const writes = declarations.filter(
  (/** @type {any} */ { name, group, flags }) =>
    flags.includes("write") && group !== "json" && !LEFT_OUT.some(({ match }) => match.test(name)),
);

/**
 * A source of commands for `write()` in servers.mjs. It has every write command, including those that the server
 * rejects as unknown.
 * @param {number} seed
 */
export function workload(seed) {
  const generator = new Generator(
    new Map(writes.map((one) => [one.name, new Set(tokensOf(one.arguments))])),
    adaptToRedis8,
  );
  const blocking = new Set(writes.filter(({ flags }) => flags.includes("blocking")).map(({ name }) => name));
  generator.reseed(seed);
  const chance = /** @type {import("../js/oracle/generate.mjs").Chance} */ (generator.chance);
  /** @type {string[][]} */
  const opening = [];
  const streams = new StreamGenerator(seed, false);
  const groups = streams.prelude().filter(([name]) => name === "XGROUP");

  /** @returns {Command} */
  function command() {
    if (opening.length === 0 && chance.percent(1)) opening.push(...generator.opening(), ...groups);
    if (opening.length > 0) return { name: "opening", argv: opening.shift() ?? [] };
    if (chance.percent(1)) {
      return { name: "eval", argv: ["EVAL", COPY_BY_RESTORE, "2", generator.anyKey(), generator.anyKey()] };
    }
    if (chance.percent(10)) return { name: "stream", argv: streams.next() };
    if (chance.percent(2)) {
      const field = chance.pick(["a", "b", "c"]);
      return { name: "hsetex", argv: ["HSETEX", chance.pick(["h1", "h2"]), "PX", "2", "FIELDS", "1", field, "1"] };
    }
    const { name, argv } = generator.command();
    const isShort = chance.percent(40);
    const inMilliseconds = (/** @type {number} */ i) => /^h?p/.test(name) || /^px$/i.test(argv[i - 1]);
    const timed = argv.map((/** @type {string} */ arg, /** @type {number} */ i) =>
      isShort && LONG_TTL.test(arg) && inMilliseconds(i) ? String(1 + chance.below(20)) : arg,
    );
    // A blocking command returns at once inside a script.
    const inScript = blocking.has(name) || (chance.percent(10) && !/lex|^zrangestore/.test(name));
    return { name, argv: inScript ? ["EVAL", RUN_ARGUMENTS, "0", ...timed] : timed };
  }
  return { chance, command };
}

/**
 * A reply with strings in place of bytes and numbers.
 * @param {unknown} reply
 * @returns {any}
 */
function plain(reply) {
  if (Array.isArray(reply)) return reply.map(plain);
  return reply instanceof Uint8Array ? Buffer.from(reply).toString("latin1") : String(reply);
}

/**
 * @param {any[]} flat names and values in turn
 * @returns {[string, any][]}
 */
const pairs = (flat) => flat.flatMap((name, i) => (i % 2 === 0 ? [[name, flat[i + 1]]] : []));

/**
 * The replicated state of a stream, from XINFO STREAM FULL.
 * @param {any[]} reply
 */
function stream(reply) {
  const info = Object.fromEntries(pairs(reply));
  const groups = info.groups.map((/** @type {any[]} */ flat) => {
    const group = Object.fromEntries(pairs(flat));
    // Reading a consumer's history changes delivery times and counts on the master only.
    const pending = group.pending.map((/** @type {string[]} */ [id, consumer]) => [id, consumer]);
    return [group.name, group["last-delivered-id"], pending];
  });
  return [info.entries, info["last-generated-id"], info["entries-added"], groups];
}

/** @type {Record<string, (ask: (...args: any[]) => Promise<any>, key: Buffer) => Promise<unknown>>} */
const READERS = {
  none: async () => null,
  string: (ask, key) => ask("GET", key),
  list: (ask, key) => ask("LRANGE", key, 0, -1),
  set: async (ask, key) => (await ask("SMEMBERS", key)).sort(),
  // Servers print doubles differently, and a stored distance can differ in its last digits.
  zset: async (ask, key) =>
    pairs(await ask("ZRANGE", key, 0, -1, "WITHSCORES")).map(([member, score]) => {
      const number = Number(score.replace("inf", "Infinity"));
      return [member, Number.isInteger(number) ? String(number) : number.toPrecision(12)];
    }),
  stream: async (ask, key) => stream(await ask("XINFO", "STREAM", key, "FULL", "COUNT", 0)),
  async hash(ask, key) {
    const fields = pairs(await ask("HGETALL", key)).sort();
    const names = fields.map(([field]) => Buffer.from(field, "latin1"));
    const times = await ask("HPEXPIRETIME", key, "FIELDS", names.length, ...names);
    return [fields, times.map((/** @type {string} */ time) => Math.min(Number(time), LATEST_FIELD_EXPIRATION))];
  },
};

/**
 * The type, expiration and value of every key in the databases that the workload uses.
 * @param {import("../clients/_redis.mjs").Link} link
 * @returns {Promise<Record<string, unknown>>}
 */
export async function contents(link) {
  const ask = async (/** @type {any[]} */ ...args) => plain(await link.call(...args));
  /** @type {Record<string, unknown>} */
  const found = {};
  for (const db of [2, 1, 0]) {
    await ask("SELECT", db);
    const read = async (/** @type {string} */ name) => {
      const key = Buffer.from(name, "latin1");
      const type = await ask("TYPE", key);
      // A key can expire between two requests. The caller then sees a difference, and reads again.
      const value = await READERS[type](ask, key).catch((error) => `${error} at ${link.socket.remotePort}`);
      found[`${db} ${name}`] = [type, await ask("PEXPIRETIME", key), value];
    };
    await Promise.all((await ask("KEYS", "*")).map(read));
  }
  return found;
}
