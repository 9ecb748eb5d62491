// @ts-check
// Turns the lines of cases.txt into commands, and defines the keys that they run on.
import { readFileSync } from "node:fs";

/** @typedef {(string | number | Uint8Array)[]} Command */
/** @typedef {(key: string, size: number) => Command[]} Fixture */

export const CASES = readFileSync(new URL("cases.txt", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => /^[A-Z]/.test(line));

/** @type {(line: string) => string[][]} */
export const templatesOf = (line) => line.split(" ; ").map((command) => command.split(" "));

/** @type {<T>(length: number, make: (index: number) => T) => T[]} */
export const times = (length, make) => Array.from({ length }, (_, index) => make(index));

/**
 * A permutation of the numbers below `size`, which must be a power of ten.
 * @type {(index: number, size: number) => number}
 */
export const scatter = (index, size) => ((index + 1) * 61_803) % size;

/** @type {(length: number) => string} */
const text = (length) =>
  times(length / 2, (i) => `${scatter(i * i, 1e6).toString(36)} `)
    .join("")
    .slice(0, length);

/** @type {(size: number) => string} */
function json(size) {
  const map = Object.fromEntries(times(size, (i) => [`m${i}`, i]));
  return JSON.stringify({ text: "value", flag: true, list: times(size, (i) => i), map });
}

/** @type {(name: string, element: (index: number, size: number) => Command) => Fixture} */
const collection = (name, element) => (key, size) =>
  times(size, (i) => [name, key, ...element(scatter(i, size), size)]);

/**
 * Strings have ten bytes for each element. A fixture such as `set2` shares half of its elements with `set`.
 * @type {Record<string, Fixture>}
 */
export const FIXTURES = {
  word: (key) => [["SET", key, "value"]],
  expiring: (key) => [["SET", key, "value", "EX", 100_000]],
  number: (key) => [["SET", key, 100_000]],
  page: (key) => [["SET", key, text(50_000)]],
  text: (key, size) => [["SET", key, text(10 * size)]],
  zeros: (key, size) => [["SETBIT", key, 80 * size - 1, 1]],
  // The work of LCS is the product of two lengths.
  sentence: (key, size) => [["SET", key, text(Math.sqrt(10 * size))]],
  sentence2: (key, size) => [["SET", key, text(5000).slice(-Math.sqrt(10 * size))]],
  hll: collection("PFADD", (i) => [`m${i}`]),
  hll2: collection("PFADD", (i, size) => [`m${i + size / 2}`]),
  list: (key, size) => times(size, (i) => ["RPUSH", key, `m${i}`]),
  numbers: collection("RPUSH", (i) => [i]),
  hash: collection("HSET", (i) => [`m${i}`, i]),
  timed: (key, size) => [
    ...FIXTURES.hash(key, size),
    ...times(size, (i) => ["HEXPIRE", key, 100_000 + i, "FIELDS", 1, `m${i}`]),
  ],
  set: collection("SADD", (i) => [`m${i}`]),
  set2: collection("SADD", (i, size) => [`m${i + size / 2}`]),
  zset: collection("ZADD", (i) => [i, `m${i}`]),
  zset2: collection("ZADD", (i, size) => [i, `m${i + size / 2}`]),
  prices: collection("ZADD", (i) => [i / 100, `m${i}`]),
  fractions: collection("ZADD", (i) => [i / Math.PI, `m${i}`]),
  lex: collection("ZADD", (i) => [0, `m${i}`]),
  geo: collection("GEOADD", (i, size) => [10 + i / size, 50 + scatter(i + size - 1, size) / size, `m${i}`]),
  stream: (key, size) => [
    ...times(size, (i) => ["XADD", key, `${i}-1`, "field", `m${i}`]),
    ["XGROUP", "CREATE", key, "group", 0],
  ],
  pending: (key, size) => [
    ...FIXTURES.stream(key, size),
    ["XREADGROUP", "GROUP", "group", "reader", "STREAMS", key, ">"],
  ],
  json: (key, size) => [["JSON.SET", key, "$", json(size)]],
};

/**
 * The other keys of the database, of which half have a TTL.
 * @type {(size: number) => Command[]}
 */
export const population = (size) => times(size, (i) => ["SET", `key:${i}`, "value", ...(i % 2 ? ["EX", 100_000] : [])]);

/** @type {(line: string) => string[]} */
export const fixturesOf = (line) => [...new Set(line.match(/(?<= [@~!])\w+/g))];

/**
 * The placeholders that are the same in every call.
 * @param {number} size
 * @param {Uint8Array} dump The result of DUMP for the fixture `hash`.
 * @returns {Record<string, Command>}
 */
export const constantsFor = (size, dump) => ({
  "{page}": [text(50_000)],
  "{text}": [text(10 * size)],
  "{json}": [json(size)],
  "{pairs}": times(size, (i) => [`key:${i}`, "value"]).flat(),
  "{dump}": [dump],
});

/**
 * The commands of one measurement, and those that run before and after it.
 * @param {string} line
 * @param {{ size: number, calls: number, constants: Record<string, Command> }} options
 * @returns {Record<"before" | "measured" | "after", Command[]>}
 */
export function workload(line, { size, calls, constants }) {
  const created = new Set(["out", "out2", "out3"]);
  /** @type {Command[]} */
  const before = [["CONFIG", "SET", "maxmemory-policy", line.includes("FREQ") ? "allkeys-lfu" : "noeviction"]];

  /** @type {(word: string, call: number) => string} */
  function expand(word, call) {
    if (word === "{new}") {
      created.add(`new:${call}`);
      return `new:${call}`;
    }
    if (word[0] === "@") return word.slice(1);
    if (word[0] === "~" || word[0] === "!") {
      const copy = `${word.slice(1)}:${word[0] === "!" ? call : Math.floor(call / (size / 2))}`;
      if (!created.has(copy)) before.push(["COPY", word.slice(1), copy]);
      created.add(copy);
      return copy;
    }
    return word.replace(/\{([ein])(\+\d)?\}/g, (_, name, offset = 0) =>
      String(name === "e" ? (scatter(call, size) + Number(offset)) % size : name === "i" ? call : size),
    );
  }

  const templates = templatesOf(line);
  const measured = times(calls, (call) =>
    templates.map((words) => words.flatMap((word) => constants[word] ?? expand(word, call))),
  ).flat();
  return { before, measured, after: [["DEL", ...created]] };
}

/** @type {(commands: Command[]) => Buffer} */
export function encode(commands) {
  let encoded = "";
  for (const command of commands) {
    encoded += `*${command.length}\r\n`;
    for (const word of command) {
      const bytes = word instanceof Uint8Array ? Buffer.from(word).toString("latin1") : String(word);
      encoded += `$${bytes.length}\r\n${bytes}\r\n`;
    }
  }
  return Buffer.from(encoded, "latin1");
}
