// Storage in Workers KV, for snapshots only. KV allows one write per second to each key, has no transactions, and can take a
// minute or more to show a write in other locations. So there is no log, and every object but the manifest has a new name.
//
// The store cannot be locked. Isolates that share a prefix overwrite each other's manifest, and the last one to save wins.
// An application that needs a single writer should keep its data in a Durable Object.
//
// A Worker's request can end at any moment, and its pending I/O then never settles. So every wait has a timeout.
import { checkOptions } from "../errors/options.js";
import { StorageError } from "../errors/index.js";
import type { Limits, Operation, Storage, Store } from "./adapter.js";
import { check, closed } from "./internal/contract.js";
import { type Duration, toMilliseconds } from "../errors/duration.js";

// A value holds 25 MiB. One write uses only a small part of the 1,000 operations that KV allows an invocation on any plan.
const limits: Limits = { object: 25 << 20, operations: 40, bytes: 32 << 20 };

/** An invocation may wait for six responses at once. The runtime queues further requests. */
const MAX_CONCURRENT_REQUESTS = 6;
/**
 * KV caches "not found" for 60 seconds, so rereading a missing chunk returns the cached miss until then. The wait must last
 * longer, or it could end without KV having looked again.
 */
const PROPAGATION_TIMEOUT_MS = 70_000;
const REQUEST_TIMEOUT_MS = 30_000;
/** Retries of a rate-limited request. The delay doubles each time. */
const MAX_RETRIES = 4;
const RETRY_DELAY_MS = 1_000;

/** What is used of a KV namespace. */
export interface KVNamespaceLike {
  get(key: string, type: "arrayBuffer"): Promise<ArrayBuffer | null>;
  put(key: string, value: ArrayBufferView): Promise<void>;
  delete(key: string): Promise<void>;
  list(options: { prefix: string; cursor?: string }): Promise<{ keys: { name: string }[]; list_complete: boolean; cursor?: string }>;
}

/** Where in a namespace objects are kept. */
export interface WorkersKVOptions {
  /** Before each name; `cachelet/` by default. */
  prefix?: string;
  /**
   * How long `open()` waits for a snapshot chunk to become visible. The default is `"70s"`, because Workers KV
   * caches a miss for a minute. After that the database starts empty and reports it in `db.recovered`.
   */
  propagationTimeout?: Duration;
  /** Timeout for a KV operation. Default: `"30s"`. */
  timeout?: Duration;
}

/**
 * Objects in a KV namespace. Several programs can have it open, and nothing keeps them from writing at the same time: see to
 * it that one does. A write's operations on different names are done side by side, in no order.
 */
export function workersKV(namespace: KVNamespaceLike, options: WorkersKVOptions = {}): Storage {
  checkOptions("workersKV", options, { prefix: 1, propagationTimeout: 1, timeout: 1 });
  const { prefix = "cachelet/", propagationTimeout = PROPAGATION_TIMEOUT_MS, timeout = REQUEST_TIMEOUT_MS } = options;
  const description = `Workers KV "${prefix}"`;
  const propagationMs = toMilliseconds(propagationTimeout, "propagationTimeout");
  const timeoutMs = toMilliseconds(timeout, "timeout");
  return { description, open: async () => new KVStore(namespace, prefix, description, propagationMs, timeoutMs) };
}

/** What is promised, or an error when it takes longer than so many milliseconds. */
async function within<T>(ms: number, promise: Promise<T>): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no response within ${ms / 1000} s`)), ms);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

class KVStore implements Store {
  readonly description: string;
  readonly limits = limits;
  readonly synchronous = false;
  readonly atomic = false;
  readonly appends = false;
  readonly logs = false;
  readonly eventual = true;
  readonly #namespace: KVNamespaceLike;
  readonly #prefix: string;
  readonly writeTimeout: number;
  readonly #visible: number;
  /** When objects that are late are given up. */
  #lateUntil = 0;
  #last: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(namespace: KVNamespaceLike, prefix: string, description: string, visible: number, timeout: number) {
    this.writeTimeout = timeout;
    this.#visible = visible;
    this.#namespace = namespace;
    this.#prefix = prefix;
    this.description = description;
  }

  #checkOpen(): void {
    if (this.#isClosed) throw closed(this.description);
  }

  /** Asks the namespace, again and later where it says that it was asked too often. */
  async #ask<T>(what: string, work: () => Promise<T>): Promise<T> {
    for (let tries = 0; ; tries++) {
      try {
        return await within(this.writeTimeout, work());
      } catch (error) {
        const text = error instanceof Error ? error.message : String(error);
        if (!/\b429\b/.test(text) || tries === MAX_RETRIES) throw new StorageError(`${this.description}: cannot ${what}: ${text}`, error);
        await new Promise((wake) => setTimeout(wake, RETRY_DELAY_MS * 2 ** tries));
      }
    }
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    this.#checkOpen();
    const bytes = await this.#ask(`read ${name}`, () => this.#namespace.get(this.#prefix + name, "arrayBuffer"));
    return bytes === null ? undefined : new Uint8Array(bytes);
  }

  async late(name: string): Promise<Uint8Array | undefined> {
    // What comes together is late together.
    this.#lateUntil ||= Date.now() + this.#visible;
    for (let wait = 50; ; wait = Math.min(wait * 2, 5_000)) {
      const left = this.#lateUntil - Date.now();
      if (left <= 0) return undefined;
      await new Promise((wake) => setTimeout(wake, Math.min(wait, left)));
      const bytes = await this.get(name);
      if (bytes) return bytes;
    }
  }

  async list(prefix: string): Promise<string[]> {
    this.#checkOpen();
    const names: string[] = [];
    for (let cursor: string | undefined; ; ) {
      const page = await this.#ask("list names", () => this.#namespace.list({ prefix: this.#prefix + prefix, ...(cursor ? { cursor } : {}) }));
      for (const { name } of page.keys) names.push(name.slice(this.#prefix.length));
      if (page.list_complete) return names.sort();
      cursor = page.cursor;
    }
  }

  async write(operations: readonly Operation[]): Promise<void> {
    this.#checkOpen();
    check(this, operations);
    await this.#afterAll(async () => {
      let batch = new Map<string, Operation>();
      for (const operation of operations) {
        if (batch.has(operation.name)) {
          await this.#together(batch.values());
          batch = new Map();
        }
        batch.set(operation.name, operation);
      }
      await this.#together(batch.values());
    });
  }

  /** Does operations side by side; throws the first failure once all that was begun is done. */
  async #together(operations: Iterable<Operation>): Promise<void> {
    const failures: unknown[] = [];
    const left = operations[Symbol.iterator]();
    const lane = async () => {
      for (let next; failures.length === 0 && !(next = left.next()).done; ) await this.#do(next.value).catch((error: unknown) => failures.push(error));
    };
    await Promise.all(Array.from({ length: MAX_CONCURRENT_REQUESTS }, lane));
    if (failures.length > 0) throw failures[0];
  }

  #do(operation: Operation): Promise<void> {
    const key = this.#prefix + operation.name;
    if (operation.kind === "put") return this.#ask(`write ${operation.name}`, () => this.#namespace.put(key, operation.bytes));
    return this.#ask(`delete ${operation.name}`, () => this.#namespace.delete(key));
  }

  /** Does something once all that was called before is done, whatever came of it. */
  #afterAll<T>(work: () => Promise<T>): Promise<T> {
    // Who began the last one may be gone with its answer.
    const done = within(this.writeTimeout, this.#last).catch(() => {}).then(work);
    this.#last = done.catch(() => {});
    return done;
  }

  async sync(): Promise<void> {
    this.#checkOpen();
    await this.#afterAll(async () => {});
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await within(this.writeTimeout, this.#last).catch(() => {});
  }
}
