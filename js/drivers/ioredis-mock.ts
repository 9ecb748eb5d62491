// The two client options that ioredis-mock adds to those of ioredis.
import type { Cachelet } from "../index.js";

export interface MockOptions {
  /** Initial keys. */
  data?: Record<string, unknown>;
  /** A value for the `notify-keyspace-events` parameter. */
  notifyKeyspaceEvents?: string;
  db?: number;
  keyPrefix?: string;
}

/** Applies the options and removes them, so that `duplicate()` does not overwrite newer data. */
export function applyMockOptions(options: MockOptions, database: () => Cachelet): void {
  const { data, notifyKeyspaceEvents, db, keyPrefix } = options;
  if (!data && !notifyKeyspaceEvents) return;
  delete options.data;
  delete options.notifyKeyspaceEvents;
  const client = database().client();
  try {
    client.select(db ?? 0);
    for (const [name, value] of Object.entries(data ?? {})) {
      const key = (keyPrefix ?? "") + name;
      const [command, values] = commandFor(value);
      if (!values.every(isScalar))
        throw new TypeError(`Invalid value for data["${name}"]: only strings, numbers and buffers can be stored`);
      client.del(key);
      if (values.length > 0) client.call(command, key, ...values.map(toArgument));
    }
    if (notifyKeyspaceEvents) client.call("CONFIG", "SET", "notify-keyspace-events", notifyKeyspaceEvents);
  } finally {
    void client.close();
  }
}

/** The command that stores a value of ioredis-mock, and its arguments after the key. */
function commandFor(value: unknown): [command: string, values: unknown[]] {
  if (Array.isArray(value)) return ["RPUSH", value];
  if (value instanceof Set) return ["SADD", [...value]];
  if (value instanceof Map) return ["ZADD", [...value].flatMap(([member, entry]) => [entry?.score, member])];
  if (value && !isScalar(value)) return ["HSET", Object.entries(value).flat()];
  return ["SET", [value]];
}

const isScalar = (value: unknown): boolean =>
  ["string", "number", "bigint", "boolean"].includes(typeof value) || Buffer.isBuffer(value);

const toArgument = (value: unknown): string | Buffer => (Buffer.isBuffer(value) ? value : String(value));
