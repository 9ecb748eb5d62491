// @ts-check
// The application of the caching lessons: a shop that reads prices from a slow database, with Redis as its cache.
//
// Every cache operation is a real command, and hits, misses, stale reads and queries are counted as they happen. Only
// durations are simulated, from the constants below, so that a replay produces the same results.
import { createScene, HOP_MS, kindOf, shorten } from "../flow/scene.js";
import { textOf } from "./replies.js";

export const CACHE_MS = 2 * HOP_MS;
export const QUERY_MS = 50;
/** How many queries the database runs at once. The others wait in a queue. */
export const CONNECTIONS = 10;
const PRODUCTS = 50;
const REQUESTS_PER_SECOND = 20;
/** The length of one run of traffic, and of the window over which its metrics are calculated. */
export const WINDOW_SECONDS = 10;
const HISTORY_SECONDS = 60;
const BURST_REQUESTS = 100;
const LOCK_SECONDS = 5;
/** A request that waits for another one's load polls at this interval, and queries the database after the last try. */
const POLL_MS = 20;
const MAX_POLLS = 25;

/** @type {Record<string, [label: string, description: string]>} */
export const CONTROLS = {
  traffic: ["Send traffic", `Sends ${WINDOW_SECONDS * REQUESTS_PER_SECOND} requests over ${WINDOW_SECONDS} seconds`],
  reprice: ["Change price", "Raises the price of product 1 in the database by 5"],
  burst: ["Send burst", `Sends ${BURST_REQUESTS} simultaneous requests for product 1`],
  race: ["Compare", "Sends ten commands one by one, and the same ten as a pipeline"],
  spike: ["Spike", "Tests your design with a traffic spike"],
  outage: ["Crash", "Tests your design with a power failure on every machine"],
  partition: ["Partition", "Tests your design by cutting a master off from the network"],
};

/**
 * @typedef {{ ms: number, isHit: boolean, isStale: boolean, hasQueried: boolean, hasWaited: boolean }} Result
 * @typedef {{ ttl?: string, invalidate?: string, lock?: string, stale?: string }} Settings The fields of the hash `app`.
 * @typedef {Generator<number | "query", void, void>} Request Yields each delay in milliseconds, or a database query.
 * @typedef {ReturnType<typeof summarize>} Metrics
 */

/** @param {Result[]} results */
export function summarize(results) {
  const count = (/** @type {keyof Result} */ flag) => results.filter((result) => result[flag]).length;
  const times = results.map(({ ms }) => ms).sort((a, b) => a - b);
  return {
    requests: results.length,
    hitRatio: Math.round((1000 * count("isHit")) / results.length) / 10,
    queries: count("hasQueried"),
    stale: count("isStale"),
    waited: count("hasWaited"),
    average: Math.round((10 * times.reduce((sum, ms) => sum + ms)) / times.length) / 10,
    p99: times[Math.ceil(0.99 * times.length) - 1],
  };
}

export class Application {
  /** The database: the price of each product, by ID. */
  prices = new Map(Array.from({ length: PRODUCTS }, (_, index) => [index + 1, 10 * (index + 1)]));
  /** @type {Result[][]} The results of each recent second of traffic. */
  seconds = [];
  /** @type {Metrics | undefined} The latest burst. */
  burst;
  /** The latest error reply from Redis. The application treats it as a miss. */
  error = "";
  #secondsMeasured = 0;
  #isBurstMeasured = false;
  #wasInvalidated = false;
  /** @type {((request: string, reply: string, kind: import("../flow/scene.js").Kind) => void) | undefined} Set while a request runs. */
  #record;
  #seed = 1;
  #machine;

  /**
   * @param {import("./machine.js").LessonMachine} machine
   * @param {string[]} controls The names in `CONTROLS` that the lesson offers.
   */
  constructor(machine, controls) {
    this.#machine = machine;
    this.controls = controls;
    machine.trace.nodes.push({ id: "Database", column: 1, capacity: CONNECTIONS });
  }

  /** @returns {Metrics | undefined} The metrics of the latest traffic. */
  get traffic() {
    return this.seconds.length > 0 ? summarize(this.seconds.slice(-WINDOW_SECONDS).flat()) : undefined;
  }

  /** Makes `metric()` ignore everything so far. */
  beginMeasurement() {
    this.#secondsMeasured = 0;
    this.#isBurstMeasured = false;
  }

  /**
   * @param {string} name Such as `traffic.hitRatio` or `burst.queries`.
   * @returns {number | undefined} Undefined until the workload has run in full.
   */
  metric(name) {
    if (name === "reprice.invalidated") return Number(this.#wasInvalidated);
    const [workload, field] = name.split(".");
    const traffic = this.#secondsMeasured >= WINDOW_SECONDS ? this.traffic : undefined;
    const burst = this.#isBurstMeasured ? this.burst : undefined;
    return (workload === "burst" ? burst : traffic)?.[/** @type {keyof Metrics} */ (field)];
  }

  /**
   * @param {string} control
   * @param {string} argument The product whose price changes, by default 1.
   */
  perform(control, argument) {
    if (control === "traffic") {
      for (let second = 0; second < WINDOW_SECONDS; second++) {
        this.serveOneSecond();
        this.#machine.pass(1000);
      }
    } else if (control === "burst") {
      this.burst = summarize(this.#serve(Array(BURST_REQUESTS).fill(1), 0));
      this.#isBurstMeasured = true;
    } else {
      const id = Number(argument || 1);
      const price = this.prices.get(id);
      if (price === undefined) throw new RangeError(`there is no product ${argument}`);
      this.prices.set(id, price + 5);
      // Earlier requests say nothing about how this change is handled.
      this.beginMeasurement();
      this.#wasInvalidated = this.#settings().invalidate === "yes";
      if (this.#wasInvalidated) this.#call(`DEL product:${id}`);
    }
  }

  serveOneSecond() {
    const ids = Array.from({ length: REQUESTS_PER_SECOND }, () => this.#pickProduct());
    this.seconds = [...this.seconds.slice(1 - HISTORY_SECONDS), this.#serve(ids, 1000 / REQUESTS_PER_SECOND)];
    this.#secondsMeasured++;
  }

  /** As in real traffic, a few products get most of the requests: popularity falls roughly as 1 / ID. */
  #pickProduct() {
    this.#seed = (this.#seed * 48_271) % 2_147_483_647;
    return Math.floor((PRODUCTS + 1) ** (this.#seed / 2_147_483_647));
  }

  /**
   * @param {string} command
   * @returns {string | undefined} Undefined for a null or an error.
   */
  #call(command) {
    const reply = this.#machine.ask(command);
    const outcome = command.startsWith("GET") ? { reply: "hit: ", miss: "miss: " }[String(kindOf(reply))] : "";
    this.#record?.(command, shorten(`${outcome ?? ""}${textOf(reply)}`), kindOf(reply));
    if (reply?.type === "error") this.error = `${command}: ${textOf(reply)}`;
    return !reply || reply.type === "null" || reply.type === "error" ? undefined : textOf(reply);
  }

  /** @returns {Settings} */
  #settings() {
    return Object.fromEntries(
      ["ttl", "invalidate", "lock", "stale"].map((name) => [name, this.#call(`HGET app ${name}`)?.toLowerCase()]),
    );
  }

  /**
   * Runs requests concurrently, by always resuming the one that is due next.
   * @param {number[]} ids
   * @param {number} intervalMs The time between arrivals.
   */
  #serve(ids, intervalMs) {
    this.error = "";
    const settings = this.#settings();
    /** When each database connection becomes free. */
    const freeAt = Array(CONNECTIONS).fill(0);
    const { trace } = this.#machine;
    const scene = createScene([...trace.nodes], intervalMs > 0 ? "The last second of traffic" : "The burst");
    /** @type {(from: string, to: string, start: number, label: string, kind: import("../flow/scene.js").Kind) => void} */
    const record = (from, to, start, label, kind) =>
      void scene.messages.push({ from, to, start, end: start + HOP_MS, label, kind });
    const requests = ids.map((id, index) => {
      const client = `Client ${index + 1}`;
      scene.nodes.push({ id: client, column: 0 });
      const result = { ms: 0, isHit: false, isStale: false, hasQueried: false, hasWaited: false };
      return {
        id,
        client,
        result,
        steps: this.#request(id, settings, result),
        start: index * intervalMs,
        due: index * intervalMs,
      };
    });
    for (const running = new Set(requests); running.size > 0;) {
      const request = [...running].reduce((first, other) => (other.due < first.due ? other : first));
      const { id, client, due } = request;
      this.#record = (command, reply, kind) => {
        record(client, "Redis", due, command, "request");
        record("Redis", client, due + HOP_MS, reply, kind);
      };
      const { done, value } = request.steps.next();
      this.#record = undefined;
      if (done) {
        request.result.ms = request.due - request.start;
        running.delete(request);
      } else if (value === "query") {
        const connection = freeAt.indexOf(Math.min(...freeAt));
        request.due = freeAt[connection] = Math.max(request.due, freeAt[connection]) + QUERY_MS;
        request.result.hasQueried = true;
        record(client, "Database", due, `price of product ${id}`, "query");
        record("Database", client, request.due - HOP_MS, String(this.prices.get(id)), "reply");
      } else request.due += value;
    }
    trace.show(scene);
    return requests.map(({ result }) => result);
  }

  /**
   * One request for a price: cache-aside, with the protections that the settings turn on.
   * @param {number} id
   * @param {Settings} settings
   * @param {Result} result
   * @returns {Request}
   */
  *#request(id, { ttl, lock, stale }, result) {
    if (ttl === undefined) return yield "query";
    const key = `product:${id}`;
    const read = (/** @type {string} */ name) => {
      const value = this.#call(`GET ${name}`);
      result.isStale = value !== undefined && value !== String(this.prices.get(id));
      return value !== undefined;
    };
    result.isHit = read(key);
    yield CACHE_MS;
    if (result.isHit) return;

    let hasLock = false;
    if (lock === "yes") {
      hasLock = this.#call(`SET lock:${key} app NX EX ${LOCK_SECONDS}`) === "OK";
      yield CACHE_MS;
      if (!hasLock && stale === "yes") {
        const hasCopy = read(`stale:${key}`);
        yield CACHE_MS;
        if (hasCopy) return;
      }
      for (let polls = 0; !hasLock && polls < MAX_POLLS; polls++) {
        result.hasWaited = true;
        yield POLL_MS;
        const isLoaded = read(key);
        yield CACHE_MS;
        if (isLoaded) return;
      }
    }

    yield "query";
    // These writes are pipelined, so they take one round trip.
    this.#call(`SET ${key} ${this.prices.get(id)} EX ${JSON.stringify(ttl)}`);
    if (stale === "yes") this.#call(`SET stale:${key} ${this.prices.get(id)} EX 3600`);
    if (hasLock) this.#call(`DEL lock:${key}`);
    yield CACHE_MS;
  }
}
