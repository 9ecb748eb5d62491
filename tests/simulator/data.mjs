// Reproducible data. Plans contain short placeholders, such as `<bytes:7:300000>`, which are expanded when a step runs.
import { MB, noise, range } from "../memory/support/values.mjs";
import { Random } from "./random.mjs";

export const DATABASES = 3;

/** Text that LZF cannot compress and that JSON need not escape. */
const POOL = noise(0, 3 * MB).toString("base64");

/** `size` bytes, which are highly compressible for one `id` in four. */
function bytes(id, size) {
  if (id % 4 === 0) return "".padEnd(size, `value ${id};`);
  const start = (Math.imul(id, 0x9e3779b1) >>> 0) % (POOL.length / 2);
  return "".padEnd(size, POOL.slice(start, start + size));
}

/** The member or field number `index`. Those of size 0 are integers, and the others sort by their index. */
export function member(index, size) {
  if (size === 0) return String(index);
  return `m${String(index).padStart(7, "0")}${bytes(index, Math.max(0, size - 8))}`;
}

/** Field names stay short enough to be listed when memory is full. Some take as much memory as their values. */
export const fieldSize = (size) => Math.min(size, size % 3 === 0 ? 240 : 40);

const JSON_DOCUMENTS = {
  array: (count, size) => JSON.stringify({ a: range(count, (index) => (size ? member(index, size) : index)), b: true }),
  object: (count, size) => `{"a":{${range(count, (index) => `"m${index}":"${member(index, size)}"`)}},"b":1}`,
  records: (count, size) => JSON.stringify({ a: range(count, (b) => ({ b, c: member(b, size), d: [true] })), b: "b" }),
  text: (count, size) => JSON.stringify({ a: bytes(count, count * (size + 1)), b: [1] }),
};
export const JSON_SHAPES = Object.keys(JSON_DOCUMENTS);

/** Expands a placeholder. `now` is the current time. Other arguments are returned unchanged. */
export function expand(argument, now) {
  const [, name, first, second] = /^<([a-z-]+):(\d+)(?::(\d+))?>$/.exec(argument) ?? [];
  const [a, b] = [Number(first), Number(second)];
  if (name === "bytes") return bytes(a, b);
  if (name === "member") return member(a, b);
  if (name === "in-ms") return String(now + a);
  if (name === "in-seconds") return String(Math.ceil(now / 1000) + a);
  return name?.startsWith("json-") ? JSON_DOCUMENTS[name.slice(5)](a, b) : argument;
}

export const ORDERS = {
  sorted: (indexes) => indexes,
  reversed: (indexes) => indexes.reverse(),
  shuffled: (indexes) => new Random(indexes.length).shuffled(indexes),
  "outside in": (indexes) => indexes.map((_, at) => indexes[at % 2 ? indexes.length - (at + 1) / 2 : at / 2]),
};

const score = (key, index) => (key.startsWith("zl") ? "0" : String(index));
const degrees = (index, factor, span) => (((Math.imul(index + 1, factor) >>> 0) / 2 ** 32 - 0.5) * span).toFixed(5);

/** For each command group, the commands that add the elements with these indexes to a key. */
const ADD = {
  string: (key, indexes, size) => [["APPEND", key, bytes(indexes[0] + 1, indexes.length * (size || 1))]],
  list: (key, indexes, size) => [["RPUSH", key, ...indexes.map((index) => member(index, size))]],
  set: (key, indexes, size) => [["SADD", key, ...indexes.map((index) => member(index, size))]],
  hyperloglog: (key, indexes, size) => [["PFADD", key, ...indexes.map((index) => member(index, fieldSize(size)))]],
  hash: (key, indexes, size) => [
    ["HSET", key, ...indexes.flatMap((index) => [member(index, fieldSize(size)), member(index, size)])],
  ],
  "sorted-set": (key, indexes, size) => [
    ["ZADD", key, ...indexes.flatMap((index) => [score(key, index), member(index, size)])],
  ],
  geo: (key, indexes, size) => [
    [
      "GEOADD",
      key,
      ...indexes.flatMap((index) => [
        degrees(index, 0x9e3779b1, 358),
        degrees(index, 0x85ebca6b, 168),
        member(index, size),
      ]),
    ],
  ],
  stream: (key, indexes, size) => indexes.map((index) => ["XADD", key, `${index + 1}-1`, "f", member(index, size)]),
};
ADD.bitmap = ADD.string;

/** The most elements in one command, which also keeps argument lists within the limits of JavaScript's stack. */
const MAX_BATCH = 5000;

export function* batches(items, size) {
  const length = Math.min(size, MAX_BATCH);
  for (let at = 0; at < items.length; at += length) yield items.slice(at, at + length);
}

/** The pipelines that create the key of a `fill` step. */
export function* fillPipelines({ group, key, count, size, first, order, batch, fieldTtls = [], pending }) {
  if (group === "json") return yield [["JSON.SET", key, "$", JSON_DOCUMENTS[order](count, size)]];
  const indexes = ORDERS[order](range(count, (at) => first + at));
  for (const part of batches(indexes, batch)) {
    const commands = ADD[group](key, part, size);
    for (const [at, ttl] of fieldTtls.entries()) {
      const fields = part.filter((index) => index % fieldTtls.length === at).map((i) => member(i, fieldSize(size)));
      if (ttl && fields.length > 0)
        commands.push(["HPEXPIRE", key, ttl, "FIELDS", fields.length, ...fields].map(String));
    }
    yield commands;
  }
  if (group !== "stream") return;
  yield [["XGROUP", "CREATE", key, "G1", "0"]];
  for (let read = 0; read < pending; read += batch) {
    const consumer = `C${1 + ((read / batch) % 3)}`;
    yield [
      ["XREADGROUP", "GROUP", "G1", consumer, "COUNT", String(Math.min(batch, pending - read)), "STREAMS", key, ">"],
    ];
  }
}

/** The pipelines that create the many keys of a `populate` step. Each key and field draws its TTL from `ttls`. */
export function* populatePipelines({ group, prefix, first, count, size, ttls, batch }) {
  const random = new Random(first);
  const write = (index) => {
    const [key, ttl] = [prefix + index, random.pick(ttls)];
    if (group === "string") return [["SET", key, bytes(index, size), ...(ttl ? ["PX", String(ttl)] : [])]];
    const fields = group === "hash" ? range(4, (at) => [member(at, fieldSize(size >> 2)), random.pick(ttls)]) : [];
    const expirations = fields
      .filter(([, ms]) => ms)
      .map(([field, ms]) => ["HPEXPIRE", key, String(ms), "FIELDS", "1", field]);
    if (ttl) expirations.push(["PEXPIRE", key, String(ttl)]);
    return [...ADD[group](key, range(4), size >> 2), ...random.shuffled(expirations)];
  };
  const indexes = range(count, (at) => first + at);
  for (const part of batches(indexes, batch ?? Math.ceil(Math.min(count > 10_000 ? 1000 : 100, 100_000 / size))))
    yield part.flatMap(write);
}
