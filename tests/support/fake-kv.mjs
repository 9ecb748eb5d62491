// @ts-check
// An in-memory Deno KV for tests in Node. It enforces the real limits, and lets tests delay or lose requests and
// replies. tests/deno/fake-kv.test.mjs compares it with the real one.
import { Buffer } from "node:buffer";
import { deserialize, Serializer } from "node:v8";

/** @typedef {readonly (Uint8Array | string | number | boolean)[]} Key */
/** @typedef {{ key: Key, value: any, versionstamp: string | null }} Entry */
/** @typedef {{ prefix?: Key, start?: Key, end?: Key }} Selector */
/** @typedef {{ key: Key, versionstamp: string | null }} Check */
/** @typedef {{ type: "set" | "delete", key: Key, value?: unknown }} Mutation */
/** @typedef {{ bytes: Uint8Array, raw: boolean }} EncodedValue */
/** @typedef {{ key: Key, value: EncodedValue, versionstamp: string }} Row */
/**
 * One request. A `list` makes one for each batch.
 * @typedef {{ kind: "get", key: Key } | { kind: "getMany", keys: Key[] } | { kind: "list", selector: Selector }
 *   | { kind: "commit", checks: Check[], mutations: Mutation[] }} Operation
 */
/**
 * @typedef {object} HandleOptions
 * @property {(op: Operation) => unknown} [before] Awaited before a request takes effect. Throw to lose the request.
 * @property {(op: Operation, result: any) => unknown} [after] Awaited before the reply. Throw to lose the reply.
 * @property {boolean} [watch] With false, `watch` misses other handles' changes, like processes that share a file.
 */

const MAX_KEY_BYTES = 2048;
const MAX_VALUE_BYTES = 65_536;
const MAX_CHECKS = 100;
const MAX_MUTATIONS = 1000;
const MAX_COMMIT_BYTES = 819_200;
const MAX_COMMIT_KEY_BYTES = 81_920;
const MAX_READ_KEYS = 10;
const MAX_WATCHED_KEYS = 10;
const MAX_BATCH_ENTRIES = 1000;

/** @type {(what: string, size: number, max: number) => void} */
function enforce(what, size, max) {
  if (size > max) throw new TypeError(`${what} (max ${max})`);
}

/**
 * FoundationDB's tuple encoding, as a string of bytes, so that comparing strings orders the keys.
 * @param {Key} key
 */
function encodeKey(key, maxBytes = MAX_KEY_BYTES + 1) {
  const escape = (/** @type {Buffer} */ bytes) => `${bytes.toString("latin1").replaceAll("\0", "\0\xff")}\0`;
  const parts = key.map((part) => {
    if (part instanceof Uint8Array) return `\x01${escape(Buffer.from(part))}`;
    if (typeof part === "string") return `\x02${escape(Buffer.from(part))}`;
    if (typeof part === "boolean") return part ? "\x27" : "\x26";
    if (typeof part !== "number") throw new TypeError(`Unsupported key part of type ${typeof part}`);
    const bytes = Buffer.alloc(8);
    bytes.writeDoubleBE(part);
    if (bytes[0] & 0x80) bytes.forEach((byte, i) => (bytes[i] = ~byte));
    else bytes[0] |= 0x80;
    return `\x21${bytes.toString("latin1")}`;
  });
  const id = parts.join("");
  enforce("Key too large", id.length, maxBytes);
  return id;
}

/** @param {Key} key */
function encodeWrittenKey(key) {
  if (key.length === 0) throw new TypeError("Key cannot be empty");
  return encodeKey(key, MAX_KEY_BYTES);
}

/** @type {(value: unknown) => EncodedValue} */
const encodeValue = (value) =>
  value instanceof Uint8Array
    ? { bytes: new Uint8Array(value), raw: true }
    : { bytes: serializeWithBuffers(value), raw: false };

/** @type {(row: Row) => Entry} */
const decodeRow = ({ key, value, versionstamp }) => ({
  key: structuredClone(key),
  value: value.raw ? value.bytes.slice() : deserialize(value.bytes),
  versionstamp,
});

/**
 * Node's `serialize` writes only the visible part of a typed array. Deno writes its whole ArrayBuffer, so a small
 * `subarray` inside an object can exceed the value limit.
 * @param {unknown} value
 */
function serializeWithBuffers(value) {
  const serializer = new Serializer();
  serializer.writeHeader();
  serializer.writeValue(value);
  return serializer.releaseBuffer();
}

/** The first and the first excluded encoded key of a selector. @param {Selector} selector */
function rangeOf({ prefix, start, end }) {
  if (prefix ? start && end : !start || !end) throw new TypeError("Invalid selector");
  const base = prefix ? encodeKey(prefix) : "";
  const from = start ? encodeKey(start) : `${base}\0`;
  const to = end ? encodeKey(end) : `${base}\xff`;
  if ([from, to].some((id) => !id.startsWith(base) || (prefix && id === base))) {
    throw new TypeError("Key is not in the keyspace defined by prefix");
  }
  if (from > to) throw new TypeError("Start key is greater than end key");
  return { from, to };
}

/** The data that all handles share. */
class Store {
  /** @type {Map<string, Row>} */
  rows = new Map();
  /** @type {Set<(writer: FakeKv, ids: string[]) => void>} */
  watchers = new Set();
  /** `commits` counts those that passed their checks. `reads` counts read requests, and `list` makes one per batch. */
  counts = { commits: 0, failedChecks: 0, reads: 0 };
  version = 0;

  /** @param {string} id @param {Key} key @returns {Entry} */
  read(id, key) {
    const row = this.rows.get(id);
    return row ? decodeRow(row) : { key, value: null, versionstamp: null };
  }

  /** The encoded keys in a range, in order. @param {string} from @param {string} to */
  range(from, to) {
    return [...this.rows.keys()].filter((id) => id >= from && id < to).sort();
  }
}

export class FakeKv {
  #store;
  #options;
  #closed = false;
  /** @type {Set<() => void>} */
  #endWatches = new Set();

  /** @param {HandleOptions} [options] */
  constructor(options = {}, store = new Store()) {
    this.#options = options;
    this.#store = store;
  }

  /** Another handle on the same data. @param {HandleOptions} [options] */
  handle(options) {
    return new FakeKv(options, this.#store);
  }

  /** The request counts of all handles together. */
  get counts() {
    return this.#store.counts;
  }

  /** Every entry in key order, without hooks or counting. */
  entries() {
    return this.#store.range("", "\xff").map((id) => this.#store.read(id, []));
  }

  /** @param {Key} key */
  async get(key) {
    const id = encodeKey(key);
    return this.#request({ kind: "get", key }, () => this.#store.read(id, key));
  }

  /** @param {Key[]} keys */
  async getMany(keys) {
    enforce("Too many ranges", keys.length, MAX_READ_KEYS);
    const ids = keys.map((key) => encodeKey(key));
    return this.#request({ kind: "getMany", keys }, () => ids.map((id, i) => this.#store.read(id, keys[i])));
  }

  /**
   * Each batch is a separate request, so a listing is not a snapshot.
   * @param {Selector} selector
   * @param {{ limit?: number, batchSize?: number, reverse?: boolean }} [options]
   */
  async *list(selector, { limit, batchSize = Math.min(limit ?? 100, 500), reverse = false } = {}) {
    if (!((limit ?? 1) > 0 && batchSize > 0)) throw new Error("limit and batchSize must be positive");
    enforce("Too many entries", batchSize, MAX_BATCH_ENTRIES);
    let { from, to } = rangeOf(selector);
    let remaining = limit ?? Infinity;
    for (;;) {
      const batch = await this.#request({ kind: "list", selector }, () => {
        const ids = this.#store.range(from, to);
        return (reverse ? ids.reverse() : ids).slice(0, batchSize).map((id) => this.#store.read(id, []));
      });
      for (const entry of batch) {
        if (reverse) to = encodeKey(entry.key);
        else from = `${encodeKey(entry.key)}\0`;
        yield entry;
        if (--remaining === 0) return;
      }
      if (batch.length < batchSize) return;
    }
  }

  /** @param {Key} key @param {unknown} value */
  set(key, value) {
    return this.atomic().set(key, value).commit();
  }

  /** @param {Key} key */
  async delete(key) {
    await this.atomic().delete(key).commit();
  }

  atomic() {
    /** @type {Check[]} */
    const checks = [];
    /** @type {(Mutation & { encoded?: EncodedValue })[]} */
    const mutations = [];
    const operation = {
      check: (/** @type {Check[]} */ ...added) => {
        checks.push(...added.map(({ key, versionstamp }) => ({ key, versionstamp })));
        return operation;
      },
      set: (/** @type {Key} */ key, /** @type {unknown} */ value) => {
        mutations.push({ type: "set", key, value, encoded: encodeValue(value) });
        return operation;
      },
      delete: (/** @type {Key} */ key) => {
        mutations.push({ type: "delete", key });
        return operation;
      },
      commit: () => this.#commit([...checks], [...mutations]),
    };
    return operation;
  }

  /**
   * @param {Check[]} checks
   * @param {(Mutation & { encoded?: EncodedValue })[]} mutations
   * @returns {Promise<{ ok: true, versionstamp: string } | { ok: false }>}
   */
  async #commit(checks, mutations) {
    enforce("Too many checks", checks.length, MAX_CHECKS);
    enforce("Too many mutations", mutations.length, MAX_MUTATIONS);
    if (checks.some(({ versionstamp }) => versionstamp != null && !/^[\da-f]{20}$/.test(versionstamp))) {
      throw new TypeError("Invalid versionstamp");
    }
    const checked = checks.map(({ key }) => encodeWrittenKey(key));
    const written = mutations.map(({ key }) => encodeWrittenKey(key));
    const keys = mutations.map(({ key }) => structuredClone(key));
    // As in Deno, the key of a `set` counts twice towards the commit's size.
    let bytes = checked.join("").length + written.join("").length;
    let keyBytes = 0;
    mutations.forEach(({ encoded }, i) => {
      if (!encoded) return;
      enforce("Value too large", encoded.bytes.length, MAX_VALUE_BYTES);
      bytes += encoded.bytes.length + written[i].length;
      keyBytes += written[i].length;
    });
    enforce("Total mutation size too large", bytes, MAX_COMMIT_BYTES);
    enforce("Total key size too large", keyBytes, MAX_COMMIT_KEY_BYTES);

    return this.#request({ kind: "commit", checks, mutations }, () => {
      const { rows, counts, watchers } = this.#store;
      if (checked.some((id, i) => (rows.get(id)?.versionstamp ?? null) !== (checks[i].versionstamp ?? null))) {
        counts.failedChecks++;
        return { ok: false };
      }
      const versionstamp = `${(++this.#store.version).toString(16).padStart(16, "0")}0000`;
      counts.commits++;
      mutations.forEach(({ encoded }, i) => {
        if (encoded) rows.set(written[i], { key: keys[i], value: encoded, versionstamp });
        else rows.delete(written[i]);
      });
      for (const notify of watchers) notify(this, written);
      return { ok: true, versionstamp };
    });
  }

  /**
   * Emits the current entries, then the latest ones after a change. A slow reader misses intermediate states.
   * @param {Key[]} keys
   * @returns {ReadableStream<Entry[]>}
   */
  watch(keys) {
    this.#checkOpen();
    enforce("Too many keys", keys.length, MAX_WATCHED_KEYS);
    const ids = keys.map((key) => encodeKey(key));
    let changed = true;
    let ended = false;
    let wake = () => {};
    let emitted = "none";
    const notify = (/** @type {FakeKv} */ writer, /** @type {string[]} */ written) => {
      if (this.#options.watch === false && writer !== this) return;
      if (!written.some((id) => ids.includes(id))) return;
      changed = true;
      wake();
    };
    const end = () => {
      ended = true;
      this.#store.watchers.delete(notify);
      this.#endWatches.delete(end);
      wake();
    };
    this.#store.watchers.add(notify);
    this.#endWatches.add(end);
    let cancelled = false;
    return new ReadableStream({
      pull: async (controller) => {
        for (;;) {
          if (ended) return cancelled ? undefined : controller.close();
          if (!changed) {
            await new Promise((resolve) => (wake = () => resolve(undefined)));
            continue;
          }
          changed = false;
          const entries = ids.map((id, i) => this.#store.read(id, keys[i]));
          const versions = entries.map((entry) => entry.versionstamp).join();
          if (versions === emitted) continue;
          emitted = versions;
          return controller.enqueue(entries);
        }
      },
      cancel: () => {
        cancelled = true;
        end();
      },
    });
  }

  /** Closes this handle and ends its watches. The data and the other handles remain. */
  close() {
    this.#closed = true;
    for (const end of this.#endWatches) end();
  }

  #checkOpen() {
    if (this.#closed) throw Object.assign(new Error("Bad resource ID"), { name: "BadResource" });
  }

  /**
   * @template T
   * @param {Operation} op
   * @param {() => T} run
   */
  async #request(op, run) {
    this.#checkOpen();
    await this.#options.before?.(op);
    if (op.kind !== "commit") this.#store.counts.reads++;
    const result = run();
    await this.#options.after?.(op, result);
    return result;
  }
}
