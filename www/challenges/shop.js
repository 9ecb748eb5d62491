// @ts-check
// The shop of the two caching challenges: it requests prices, checks them, and diagnoses a wrong price or a needless query.
import { quote } from "../../dist/resp/print.js";
import { CONNECTIONS, QUERY_MS } from "../learn/application.js";
import { seededRandom } from "../learn/random.js";
import { duration, Failure, show } from "./failure.js";

/** @import { Diagnosis } from "./failure.js" */
/** @import { Call, CallOptions, Simulation } from "./simulation.js" */
/** @import { TraceEvent } from "./trace.js" */

const TTL_MS = 60_000;
const encoder = new TextEncoder();

/**
 * The learner chooses the names of the keys. A price lives for about a minute, and a lock for much less.
 * @param {Map<string, number> | undefined} keys
 * @param {number} now
 */
export const longLivedKeys = (keys, now) =>
  [...(keys ?? [])].filter(([, expiresAt]) => expiresAt - now > TTL_MS / 2).map(([key]) => key);

export class Shop {
  #simulation;
  #trace;
  #prices;
  /** @type {{ price: number, event: TraceEvent } | undefined} Product 1 before its price changed. */
  #outdated;

  /** @param {Simulation} simulation */
  constructor(simulation, queryMs = QUERY_MS) {
    this.#simulation = simulation;
    this.#trace = simulation.trace;
    const random = seededRandom(7);
    // Product 3 is free, which catches code that takes a cached 0 for a miss.
    this.#prices = Array.from({ length: 11 }, (_, id) => (id === 3 ? 0 : 10.5 + Math.floor(90 * random())));
    simulation.provide({
      name: "queryPrice",
      node: "Database",
      ms: queryMs,
      capacity: CONNECTIONS,
      respond: (id) => this.#prices[Number(id)],
    });
  }

  reprice() {
    const price = this.#prices[1];
    this.#prices[1] += 5;
    this.#outdated = { price, event: this.#simulation.note("Database", `The price changes to ${this.#prices[1]}`) };
  }

  /** @param {number} point Redis evicts the price before the nth command that would find it cached. */
  evictAt(point) {
    const simulation = this.#simulation;
    let count = 0;
    simulation.beforeCommand = () => {
      if (longLivedKeys(this.#trace.keys, simulation.time).length === 0 || ++count !== point) return;
      simulation.hasFaulted = true;
      this.evict();
    };
  }

  /** Evicts the cached prices, but no lock. */
  evict() {
    const simulation = this.#simulation;
    const keys = longLivedKeys(this.#trace.keys, simulation.time);
    if (keys.length === 0) return;
    const names = keys.map((key) => quote(encoder.encode(key)));
    simulation.intervene(`DEL ${names.join(" ")}`, `${keys.join(", ")} is evicted`, "eviction");
  }

  /**
   * Requests prices and checks them. Returns the queries that they caused, and the slowest call with its duration.
   * @param {(CallOptions & { id?: number })[]} requests
   */
  async read(requests) {
    const simulation = this.#simulation;
    const before = simulation.serviceCalls.length;
    const calls = requests.map(({ id = 1, ...options }) => ({ id, call: simulation.call("getPrice", [id], options) }));
    await simulation.settle();
    for (const { id, call } of calls) {
      if (call.hasCrashed || call.value === this.#prices[id]) continue;
      throw new Failure(`${call.name} returned ${show(call.value)}, but product ${id} costs ${this.#prices[id]}.`, {
        clients: [call.name],
        moment: this.#trace.last("end", call.name),
        ...this.#explainPrice(call, id),
      });
    }
    const durations = calls.map(({ call }) => (call.end ?? 0) - call.start);
    const ms = Math.max(...durations);
    return { queries: simulation.serviceCalls.slice(before), ms, slowest: calls[durations.indexOf(ms)].call };
  }

  /**
   * @param {Call} call
   * @param {number} id
   * @returns {Diagnosis}
   */
  #explainPrice({ name, value }, id) {
    const price = this.#prices[id];
    const commands = this.#trace.commandsOf(name);
    const query = this.#simulation.serviceCalls.find(({ call }) => call.name === name);
    const eviction = this.#trace.last("eviction");
    const last = commands.at(-1);
    if (value === String(price))
      return { cause: "Redis returns strings, and the code did not convert this one back to a number." };
    if (id === 1 && this.#outdated && value === this.#outdated.price) return this.#explainStale(this.#outdated.event);
    if (query && Number(query.argument) !== id)
      return { cause: `The query asked for ${show(query.argument)} instead of the product's ID.`, moment: query.event };
    if (eviction)
      return {
        moment: eviction,
        cause: query
          ? "The code stored the price and then read it back, but the key was evicted in between. A key can disappear between any two commands."
          : "The key existed when the code checked for it, and was gone when the code read it. A key can expire or be evicted between any two commands, so one command must do both.",
      };
    if (!last && !query) return { cause: "The code asked neither Redis nor the database." };
    if (value && [Math.floor(price), Math.ceil(price)].includes(Number(value)))
      return { cause: "The price was converted to an integer, which drops the cents." };
    if (this.#prices.includes(Number(value)) && commands.some(({ reply }) => reply === String(value)))
      return { cause: "That is the price of another product. All products share one key, because it lacks the ID." };
    if (query) return { cause: "The code queried the database, but did not return the result." };
    if (last?.reply === String(value))
      return { cause: "The key holds something other than the price. A lock needs a key of its own.", moment: last };
    if (value === undefined && commands.length <= 1)
      return { cause: "The function returns nothing here. A return inside a callback does not return from it." };
    const hasMissed = commands.every(({ reply }) => !reply?.includes(String(price)));
    if (!hasMissed) return { cause: "The code found the price in Redis, but did not return it as a number." };
    if (commands.every(({ text }) => /^(?:M?GET|EXISTS|HGET)/.test(text)))
      return {
        cause: "The code took a miss for a cached value. Redis replies null if a key does not exist.",
        moment: last,
      };
    const waited = (last?.at ?? 0) - commands[0].at;
    return {
      moment: last,
      cause:
        waited > 5
          ? `The request stopped waiting after ${duration(waited)}, although the price was not cached yet. It must keep trying until it has the price.`
          : "The request did not get the lock, and returned at once instead of waiting for the price.",
    };
  }

  /**
   * @param {TraceEvent} change The note of the new price.
   * @returns {Diagnosis}
   */
  #explainStale(change) {
    const trace = this.#trace;
    const write = trace
      .between(undefined, change)
      .findLast(({ created }) => created?.some((key) => trace.keys.has(key)));
    const key = write?.created?.[0];
    if (!write || key === undefined)
      return { cause: "The code keeps the price in a variable, which nothing invalidates. Cache it only in Redis." };
    const clients = [write.node];
    const crash = trace.last("crash");
    if (this.#simulation.time < TTL_MS)
      return {
        clients,
        moment: write,
        cause: `The price is cached under the key ${key}, but the shop deletes product:1.`,
      };
    if (trace.keys.get(key) === Infinity)
      return {
        clients,
        moment: crash ?? write,
        cause: crash
          ? "The value and its TTL are set by two commands. The client crashed between them, so the key never expires."
          : "The price was stored without a TTL, so it never expires.",
      };
    const renewal = trace.between(change).find(({ renewed }) => renewed?.includes(key));
    if (renewal)
      return {
        clients,
        moment: renewal,
        cause: "Each hit renews the TTL, so the price of a popular product never expires.",
      };
    const ttl = duration(Number(trace.keys.get(key)) - Math.floor(write.at));
    return {
      clients,
      moment: write,
      cause: `The key has a TTL of ${ttl} instead of 60 s. Check the number and its unit.`,
    };
  }

  /**
   * Explains a query for a price that should have been cached.
   * @param {Simulation["serviceCalls"][number]} query
   * @returns {Diagnosis}
   */
  explainMiss({ call, event, argument }) {
    const trace = this.#trace;
    const loader = this.#simulation.serviceCalls.find((one) => one.argument === argument) ?? { call, event };
    const clients = [loader.call.name, call.name];
    const blame = (/** @type {string} */ cause, moment = event) => ({ cause, moment, clients });
    const write = trace.between(loader.event).find(({ node, created }) => node === loader.call.name && created?.length);
    const reads = trace.commandsOf(call.name, event);
    const isFree = this.#prices[Number(argument)] === 0;
    if (!write && isFree) return blame("The code does not store a price of 0, although that is a valid price.");
    if (!write)
      return blame(
        "The code does not store the price in Redis after the query, so every server has to ask the database.",
      );
    const key = write.created?.[0] ?? "";
    const loss = trace.between(write, event).find(({ removed }) => removed?.includes(key));
    if (loss?.kind === "expiry")
      return blame(
        `The key expired after ${duration(trace.lifetimeOf(loss))} instead of 60 s. Check the TTL and its unit.`,
        loss,
      );
    if (loss) return blame("The code deletes the price that it has cached.", loss);
    const hit = reads.find(({ text }) => text.split(" ").includes(key));
    if (hit && isFree)
      return blame("The code takes a cached price of 0 for a miss. Only null means that a key is missing.", hit);
    if (hit) return blame("The price was in Redis, but the code queried the database anyway.");
    if (reads.length > 0)
      return blame(`The code stores the price under ${key}, but looks for it under another key.`, reads[0]);
    return blame("The code queries the database before it looks in Redis.");
  }
}
