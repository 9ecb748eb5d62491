// Converts values to strings and back, so that Dates, bytes, Maps, Sets and bigints keep their types.
//
// Plain data is written as JSON, which is the fastest to parse, and everything else by devalue. Values that devalue
// rejects follow the rules of JSON: `toJSON()` is called, a class instance becomes a plain object, and functions and
// symbols are left out. An object that would come back without its contents, such as a Response, is an error.
import { parse, stringify } from "./devalue.js";

export type Format = "json" | "devalue";

export interface Serialized {
  format: Format;
  text: string;
}

/** Deeper values may be cyclic, so they are left to devalue. */
const MAX_JSON_DEPTH = 64;

/** Types that devalue restores, and that contain no other values. Some have a `toJSON()` method, which is not used. */
const LEAF = /^(?:Date|URL|URLSearchParams|RegExp|ArrayBuffer|Number|String|Boolean|Temporal\.\w+)$/;

/** Marks a function or symbol. */
const OMITTED = Symbol("omitted");

/** Stands for a Node.js Buffer, which devalue would restore as a Uint8Array. */
class NodeBuffer {
  constructor(readonly bytes: ArrayBuffer) {}
}

const REDUCERS = {
  Buffer: (value: unknown) => value instanceof NodeBuffer && value.bytes,
  // devalue rejects this key, which JSON.parse() creates as an ordinary property.
  Entries: (value: unknown) => isObject(value) && Object.hasOwn(value, "__proto__") && Object.entries(value),
};

const REVIVERS = {
  Buffer: (bytes: ArrayBuffer) => globalThis.Buffer?.from(bytes) ?? new Uint8Array(bytes),
  Entries: (entries: [string, unknown][]) => Object.fromEntries(entries),
};

/** The state of one walk through a value. */
interface Walk {
  /** The copy of each object so far, which preserves cycles and shared references. */
  readonly copies: Map<object, unknown>;
  /** The names and positions that lead to the current value. */
  readonly path: (string | number)[];
}

/** Throws a TypeError, with the path of the cause, for a value that cannot be restored. */
export function serialize(value: unknown): Serialized {
  if (isJson(value, 0)) return { format: "json", text: JSON.stringify(value) };
  const walk: Walk = { copies: new Map(), path: [] };
  const prepared = prepare(value, walk);
  if (prepared === undefined || prepared === OMITTED)
    throw unserializable(walk, prepared === undefined ? "undefined" : `a ${typeof value}`);
  return { format: "devalue", text: stringify(prepared, REDUCERS) };
}

export const deserialize = (format: Format, text: string): unknown =>
  format === "json" ? JSON.parse(text) : parse(text, REVIVERS);

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;

/** Unlike `instanceof`, this recognizes objects of other realms, such as Jest's sandbox. */
const typeOf = (value: object): string => Object.prototype.toString.call(value).slice("[object ".length, -1);

/** Whether an object is not an instance of a class. It may be of another realm. */
function isPlain(value: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function unserializable({ path }: Walk, what: string, remedy = "Convert it to plain data"): TypeError {
  const steps = path.map((step) => (typeof step === "number" ? `[${step}]` : `.${step}`));
  return new TypeError(`value${steps.join("")} cannot be serialized, because it is ${what}. ${remedy}`);
}

/** Whether JSON loses nothing that devalue would preserve. */
function isJson(value: unknown, depth: number): boolean {
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  if (!isObject(value)) return value === null || typeof value === "string" || typeof value === "boolean";
  if (depth > MAX_JSON_DEPTH || typeof value.toJSON === "function") return false;
  if (!Array.isArray(value) && typeOf(value) !== "Object") return false;
  const items = Array.isArray(value) ? value : Object.values(value);
  for (const item of items) if (!isJson(item, depth + 1)) return false;
  return items.length > 0 || Array.isArray(value) || isPlain(value);
}

const usesToJson = (value: unknown): value is { toJSON(key: string): unknown } =>
  isObject(value) && typeof value.toJSON === "function" && !ArrayBuffer.isView(value) && !LEAF.test(typeOf(value));

/** Copies a value into types that devalue accepts. */
function prepare(given: unknown, walk: Walk): unknown {
  const { copies, path } = walk;
  const value = usesToJson(given) ? given.toJSON(String(path.at(-1) ?? "")) : given;
  if (typeof value === "function" || typeof value === "symbol") return OMITTED;
  if (!isObject(value)) return value;
  if (copies.has(value)) return copies.get(value);
  const type = typeOf(value);
  if (type.startsWith("Temporal.") && !("Temporal" in globalThis))
    throw unserializable(walk, `a ${type}`, "Install the polyfill as the global Temporal, which restores it");
  if (LEAF.test(type)) return value;

  const remember = <T>(copy: T): T => (copies.set(value, copy), copy);
  const child = (part: unknown, step: string | number): unknown => {
    path.push(step);
    const copy = prepare(part, walk);
    path.pop();
    return copy;
  };
  const item = (part: unknown, index: number): unknown => {
    const copy = child(part, index);
    return copy === OMITTED ? null : copy;
  };
  if (ArrayBuffer.isView(value)) return remember(copyOfView(value, type));
  if (Array.isArray(value)) {
    const array = remember<unknown[]>([]);
    for (const [index, part] of value.entries()) array.push(item(part, index));
    return array;
  }
  if (type === "Set") {
    const set = remember(new Set());
    for (const part of value as unknown as Set<unknown>) set.add(item(part, set.size));
    return set;
  }
  if (type === "Map") {
    const map = remember(new Map());
    for (const [name, part] of value as unknown as Map<unknown, unknown>)
      map.set(item(name, map.size), item(part, map.size));
    return map;
  }
  const object = remember<Record<string, unknown>>({});
  for (const [name, part] of Object.entries(value)) {
    const copy = child(part, name);
    if (copy === OMITTED) continue;
    if (name in object) Object.defineProperty(object, name, { value: copy, enumerable: true });
    else object[name] = copy;
  }
  // The platform's classes have their contents in internal slots, even if an instance also has properties.
  const isBuiltIn = type !== "Object" && type in globalThis;
  if (isBuiltIn || (!isPlain(value) && Object.keys(object).length === 0))
    throw unserializable(walk, `an instance of ${value.constructor?.name || type}, whose contents would be lost`);
  return object;
}

/** devalue would write the whole underlying buffer, which for a small Buffer is a pool with unrelated data. */
function copyOfView(view: ArrayBufferView, type: string): unknown {
  const { buffer } = new Uint8Array(view.buffer, view.byteOffset, view.byteLength).slice();
  if (globalThis.Buffer?.isBuffer(view)) return new NodeBuffer(buffer);
  const View = Reflect.get(globalThis, type) as new (buffer: ArrayBuffer) => ArrayBufferView;
  return new View(buffer);
}
