// Data sets of a given number of 1,000-byte values, as sequences of commands.
import { noise, range } from "./values.mjs";

const VALUE_BYTES = 1000;
const VALUES_PER_COMMAND = 50;

export const value = (index) => noise(index, VALUE_BYTES);

function* inBatches(count, prefix, argumentsOf) {
  for (let first = 0; first < count; first += VALUES_PER_COMMAND) {
    const size = Math.min(VALUES_PER_COMMAND, count - first);
    yield [...prefix, ...range(size, (offset) => argumentsOf(first + offset)).flat()];
  }
}

export function* keys(count, prefix = "key:") {
  for (let index = 0; index < count; index++) yield ["SET", prefix + index, value(index)];
}

export const taggedKeys = (count) => keys(count, "{tag}:");

export const list = (count) => inBatches(count, ["RPUSH", "list"], (index) => [value(index)]);

export const hash = (count) => inBatches(count, ["HSET", "hash"], (index) => [`field:${index}`, value(index)]);

/** Writes of 50 KB each that overwrite the same 10 keys. */
export function* overwrites(count) {
  for (let index = 0; index < count; index++) yield ["SET", `key:${index % 10}`, noise(index, 50_000)];
}

/** Runs commands without yielding to the event loop. */
export function load(db, commands) {
  for (const command of commands) db.call(...command);
}
