// `cachelet/typed`: a view of a client whose values are objects, booleans, Dates or bytes instead of strings.
//
// It is a function rather than a method of the clients, so that only the applications that use it bundle the serializer.
import type { Many, OneOf } from "../engine/types.js";
import type { GetexOptions } from "../generated/commands.js";
import { isBytes } from "../resp/bytes.js";
import type { Arg } from "../resp/codec.js";
import { readText } from "../resp/text.js";
import { decodeValue, encodeValue } from "../serializer/readable.js";
import type { Cachelet } from "./client.js";
import type { AsyncClient } from "./portable.js";
import { isInProcess, requireClient } from "./require-client.js";

export { type AsyncTypedJson, type JsonPath, type JsonType, type TypedJson, typedJson } from "./typed-json.js";

/** Any value except `undefined`, which stands for a missing key. */
export type Storable = NonNullable<unknown> | null;

type Expiry = Record<"ex" | "px" | "exat" | "pxat", number | bigint> & { keepttl: boolean };

/** The options of SET. `ifeq` and `ifne` compare serialized values, so the order of properties matters. */
export type TypedSetOptions = { get?: boolean } & OneOf<Expiry> &
  OneOf<{ nx: boolean; xx: boolean; ifeq: Storable; ifne: Storable }>;

type Result<T, IsAsync extends boolean> = IsAsync extends true ? Promise<T> : T;

/** The methods of a typed view. Type arguments are assertions: values are not validated. */
export interface TypedView<IsAsync extends boolean> {
  /** Returns the value of a key, or `undefined` if the key does not exist. */
  get<T = unknown>(key: Arg): Result<T | undefined, IsAsync>;
  /** Returns the value of a key and deletes the key. */
  getdel<T = unknown>(key: Arg): Result<T | undefined, IsAsync>;
  /** Returns the value of a key and sets or removes its TTL. */
  getex<T = unknown>(key: Arg, options?: GetexOptions): Result<T | undefined, IsAsync>;
  /** Returns the values of several keys. */
  mget<T = unknown>(...keys: Many[]): Result<(T | undefined)[], IsAsync>;
  /** Sets the value of a key, and returns the previous one. */
  set<T extends Storable>(key: Arg, value: T, options: TypedSetOptions & { get: true }): Result<T | undefined, IsAsync>;
  /** Sets the value of a key. Returns null if a condition such as `nx` prevented that. */
  set<T extends Storable>(
    key: Arg,
    value: T,
    options?: TypedSetOptions & { get?: false },
  ): Result<"OK" | null, IsAsync>;
  /** Sets several keys. */
  mset<T extends Record<keyof T, Storable>>(values: T & object): Result<"OK", IsAsync>;
  /** Deletes keys, and returns how many existed. */
  del(...keys: Many[]): Result<number, IsAsync>;
  /** Returns the value of a hash field, or `undefined` if the field does not exist. */
  hget<T = unknown>(key: Arg, field: Arg): Result<T | undefined, IsAsync>;
  /** Returns the values of several hash fields. */
  hmget<T = unknown>(key: Arg, ...fields: Many[]): Result<(T | undefined)[], IsAsync>;
  /** Returns the fields of a hash. A missing key has none. */
  hgetall<T extends object = Record<string, unknown>>(key: Arg): Result<Partial<T>, IsAsync>;
  /** Sets hash fields, and returns how many are new. */
  hset<T extends Record<keyof T, Storable>>(key: Arg, fields: T & object): Result<number, IsAsync>;
  hset<T extends Storable>(key: Arg, field: Arg, value: T): Result<number, IsAsync>;
}

/** The typed view of a synchronous client. */
export type Typed = TypedView<false>;

/** The typed view of an async client. */
export type AsyncTyped = TypedView<true>;

/** The commands that the view sends. Replies may be promises. */
type Client = Record<keyof Typed, (...args: unknown[]) => unknown>;

const textOf = (arg: unknown): string => (isBytes(arg) ? readText(arg, 0, arg.length) : String(arg));

const describe = (key: unknown, field: unknown): string =>
  `${field === undefined ? "" : `field ${JSON.stringify(textOf(field))} of `}key ${JSON.stringify(textOf(key))}`;

function encode(value: unknown, key: unknown, field?: unknown): string {
  try {
    return encodeValue(value);
  } catch (cause) {
    throw new TypeError(`cannot write ${describe(key, field)}: ${(cause as Error).message}`, { cause });
  }
}

function decode(reply: unknown, key: unknown, field?: unknown): unknown {
  try {
    return reply === null ? undefined : decodeValue(textOf(reply));
  } catch (cause) {
    throw new SyntaxError(`the value of ${describe(key, field)} is corrupt: ${(cause as Error).message}`, { cause });
  }
}

function mapValues(record: unknown, convert: (value: unknown, name: string) => unknown): object {
  if (Object.prototype.toString.call(record) !== "[object Object]")
    throw new TypeError("expected an object of names and values");
  return Object.fromEntries(Object.entries(record as object).map(([name, value]) => [name, convert(value, name)]));
}

function encodeConditions(options: TypedSetOptions, key: Arg): object {
  const { ifeq, ifne } = options;
  if (ifeq !== undefined) options = { ...options, ifeq: encode(ifeq, key) } as TypedSetOptions;
  return ifne === undefined ? options : { ...options, ifne: encode(ifne, key) };
}

function createView(db: Client, isAsync: boolean): Record<keyof Typed, unknown> {
  // An async client rejects instead of throwing, also for a value that cannot be serialized.
  const run: <R>(send: () => unknown, read?: (reply: R) => unknown) => unknown = isAsync
    ? async (send, read) => (read ? read((await send()) as never) : send())
    : (send, read) => (read ? read(send() as never) : send());
  const readOne = (send: () => unknown, key: Arg, field?: Arg) => run(send, (reply) => decode(reply, key, field));
  return {
    get: (key: Arg) => readOne(() => db.get(key), key),
    getdel: (key: Arg) => readOne(() => db.getdel(key), key),
    getex: (key: Arg, options: GetexOptions = {}) => readOne(() => db.getex(key, options), key),
    mget(...given: Many[]) {
      const keys = given.flat();
      return run<unknown[]>(
        () => db.mget(keys),
        (replies) => replies.map((reply, at) => decode(reply, keys[at])),
      );
    },
    set(key: Arg, value: unknown, options?: TypedSetOptions) {
      if (!options) return run(() => db.set(key, encode(value, key)));
      const send = () => db.set(key, encode(value, key), encodeConditions(options, key));
      return options.get ? readOne(send, key) : run(send);
    },
    mset: (values: object) => run(() => db.mset(mapValues(values, encode))),
    del: (...keys: Many[]) => db.del(keys.flat()),
    hget: (key: Arg, field: Arg) => readOne(() => db.hget(key, field), key, field),
    hmget(key: Arg, ...given: Many[]) {
      const fields = given.flat();
      return run<unknown[]>(
        () => db.hmget(key, fields),
        (replies) => replies.map((reply, at) => decode(reply, key, fields[at])),
      );
    },
    hgetall: (key: Arg) =>
      run(
        () => db.hgetall(key),
        (fields) => mapValues(fields, (reply, field) => decode(reply, key, field)),
      ),
    hset: (key: Arg, ...args: unknown[]) =>
      run(() => {
        const encodeField = (value: unknown, field: unknown) => encode(value, key, field);
        if (args.length === 1) return db.hset(key, mapValues(args[0], encodeField));
        return db.hset(key, ...args.map((arg, at) => (at % 2 === 0 ? arg : encodeField(arg, args[at - 1]))));
      }),
  };
}

const views = new WeakMap<object, object>();

/**
 * Returns a view of a client that serializes values as `wrap()` does. It uses the client's connection, and is
 * synchronous if the client is.
 *
 * @example
 * const values = typed(db);
 * await values.set("user", { name: "Ada", seen: new Date() }, { ex: 3600 });
 * const user = await values.get<User>("user");
 */
export function typed<D extends Cachelet | AsyncClient>(db: D): D extends { instance: object } ? Typed : AsyncTyped;
export function typed(db: Cachelet | AsyncClient): object {
  let view = views.get(db);
  if (view) return view;
  requireClient("typed", db, "getex");
  views.set(db, (view = createView(db as unknown as Client, !isInProcess(db))));
  return view;
}
