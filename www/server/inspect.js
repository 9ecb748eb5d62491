// What the views show of a server, asked for over a connection: a page of keys by SCAN, never KEYS, and a few elements of each.
import { textOf } from "../learn/replies.js";

/** Most keys that are looked at, and most elements of each. */
const KEYS = 50;
const ELEMENTS = 6;
/** Most rounds of SCAN for a pattern that fits little. */
const ROUNDS = 50;

const items = (node) => (node.type === "map" ? node.pairs.flat() : (node.items ?? [])).map(textOf);
const paired = (flat) => flat.flatMap((word, at) => (at % 2 === 0 ? [[word, flat[at + 1]]] : []));

/** How each type's first elements are asked for, and what they come to. */
const readers = {
  string: [(key) => ["GETRANGE", key, "0", "200"], (node) => [textOf(node)], (key) => ["STRLEN", key]],
  list: [(key) => ["LRANGE", key, "0", String(ELEMENTS - 1)], items, (key) => ["LLEN", key]],
  hash: [
    (key) => ["HSCAN", key, "0", "COUNT", String(ELEMENTS)],
    (node) => paired(items(node.items[1])).slice(0, ELEMENTS),
    (key) => ["HLEN", key],
  ],
  set: [
    (key) => ["SSCAN", key, "0", "COUNT", String(ELEMENTS)],
    (node) => items(node.items[1]).slice(0, ELEMENTS),
    (key) => ["SCARD", key],
  ],
  zset: [
    (key) => ["ZRANGE", key, "0", String(ELEMENTS - 1), "REV", "WITHSCORES"],
    (node) => paired(items(node)).map(([member, score]) => [member, Number(score)]),
    (key) => ["ZCARD", key],
  ],
  stream: [
    (key) => ["XREVRANGE", key, "+", "-", "COUNT", "3"],
    (node) => node.items.map(({ items: [id, fields] }) => [textOf(id), textOf(fields)]),
    (key) => ["XLEN", key],
  ],
};

/** Keys that fit a pattern, as the view of keys draws them. */
export async function keysOf(link, pattern) {
  const names = new Map();
  let cursor = "0";
  for (let round = 0; round < ROUNDS && names.size < KEYS; round++) {
    const { items: found } = await link.call(["SCAN", cursor, "MATCH", pattern || "*", "COUNT", "500"]);
    cursor = textOf(found[0]);
    for (const name of found[1].items) names.set(textOf(name), name.text);
    if (cursor === "0") break;
  }
  const total = Number(textOf(await link.call(["DBSIZE"])));
  const keys = await Promise.all(
    [...names].slice(0, KEYS).map(async ([name, key]) => {
      const [type, left, encoding, bytes] = (
        await Promise.all(
          [
            ["TYPE", key],
            ["PTTL", key],
            ["OBJECT", "ENCODING", key],
            ["MEMORY", "USAGE", key],
          ].map((words) => link.call(words)),
        )
      ).map(textOf);
      const [first, read, count] = readers[type] ?? [];
      if (!first) return undefined;
      const [content, size] = await Promise.all([link.call(first(key)), link.call(count(key))]);
      return {
        name,
        type,
        encoding,
        bytes: Number(bytes),
        left: Number(left),
        content: content.type === "error" ? [] : read(content),
        count: Number(textOf(size)),
      };
    }),
  );
  const shown = keys.filter(Boolean).sort((a, b) => (a.name < b.name ? -1 : 1));
  return { keys: shown, more: pattern ? 0 : Math.max(0, total - shown.length), total };
}

/** The fields of INFO. */
export async function info(link) {
  return new Map(
    [...textOf(await link.call(["INFO", "everything"])).matchAll(/^(\w+):(.*?)\r?$/gm)].map(([, name, value]) => [
      name,
      value,
    ]),
  );
}

/** The slowest commands of late. */
export async function slow(link) {
  const { items: found = [] } = await link.call(["SLOWLOG", "GET", "50"]);
  return found.map(({ items: [, at, micros, words, address] }) => ({
    at: Number(textOf(at)) * 1000,
    ms: Number(textOf(micros)) / 1000,
    line: textOf(words),
    address: textOf(address),
  }));
}

/** The connections. */
export async function clients(link) {
  return textOf(await link.call(["CLIENT", "LIST"]))
    .trim()
    .split("\n")
    .map((line) => Object.fromEntries([...line.matchAll(/([\w-]+)=(\S*)/g)].map(([, name, value]) => [name, value])));
}
