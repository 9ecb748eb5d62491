// @ts-check
// The tests of the cache-aside and stampede challenges. The learner writes getPrice(id), which can call queryPrice(id).
import { QUERY_MS } from "../learn/application.js";
import { seededRandom } from "../learn/random.js";
import { acquisitionOf, explainOverlap } from "./exclusion.js";
import { duration, expect, Failure } from "./failure.js";
import { longLivedKeys, Shop } from "./shop.js";

/** @import { Diagnosis } from "./failure.js" */
/** @import { Challenge, Scenario } from "./judge.js" */
/** @import { Call, Simulation } from "./simulation.js" */
/** @import { Trace, TraceEvent } from "./trace.js" */

/** Far more than a query and a few polls take. */
const MAX_WAIT_MS = 1000;

/** @type {Scenario} */
const hits = {
  name: "Cached prices need no query",
  async run(simulation) {
    const shop = new Shop(simulation);
    await shop.read([{ id: 1 }, { id: 2 }, { id: 3 }]);
    const random = seededRandom(1);
    const { queries } = await shop.read(
      Array.from({ length: 12 }, (_, index) => ({
        id: 1 + (index % 3),
        after: 100 + 29_000 * Math.floor(index / 4) + Math.floor(3 * random()),
      })),
    );
    if (queries.length > 0)
      throw new Failure(
        `${queries.length} of 12 requests queried the database for a price that had been loaded within the last minute.`,
        shop.explainMiss(queries[0]),
      );
  },
};

/** @type {Scenario} */
const expiry = {
  name: "A new price appears within 60 seconds",
  async run(simulation) {
    const shop = new Shop(simulation);
    await shop.read([{}]);
    shop.reprice();
    simulation.call("getPrice", [1], { after: 40_000 });
    await shop.read([{ after: 61_000 }]);
  },
};

/** @type {Scenario} */
const eviction = {
  name: "A price can be evicted at any moment",
  async run(simulation, point) {
    const shop = new Shop(simulation);
    shop.evictAt(point);
    await shop.read([{}, { after: 20 }]);
    await shop.read([{ after: 100 }]);
  },
};

/** @type {Challenge} */
export const cacheAside = {
  services: ["queryPrice"],
  scenarios: [
    hits,
    expiry,
    {
      name: "Deleting the key invalidates the price",
      async run(simulation) {
        const shop = new Shop(simulation);
        await shop.read([{}, {}]);
        shop.reprice();
        simulation.intervene("DEL product:1", "The shop deletes product:1");
        await shop.read([{ after: 10 }, { after: 10 }]);
      },
    },
    {
      name: "A crash leaves no price without a TTL",
      async run(simulation, point) {
        const shop = new Shop(simulation);
        await shop.read([{ crashAt: point }]);
        shop.reprice();
        await shop.read([{ after: 61_000 }]);
      },
    },
    eviction,
  ],
};

/**
 * Returns the command that stored the result of a query.
 * @param {Trace} trace
 * @param {TraceEvent} query
 */
const storeOf = (trace, query) =>
  trace
    .between(query)
    .find(
      ({ node, created, keys, at }) =>
        node === query.node && longLivedKeys(keys, at).some((key) => created?.includes(key)),
    );

/**
 * Explains the query of a client that acquired the lock when the price was already cached.
 * @param {Trace} trace
 * @param {TraceEvent} store The command that cached the price.
 * @param {TraceEvent} taken The acquisition of the lock.
 * @param {TraceEvent} query
 */
function explainLateQuery(trace, store, taken, query) {
  const client = query.node;
  const readsPrice = (/** @type {TraceEvent} */ { node, text }) =>
    node === client && text.split(" ").some((word) => store.created?.includes(word));
  if (trace.between(taken, query).some(readsPrice))
    return `${client} checked the cache again once it had the lock, but queried the database although the price was there.`;
  const previous = trace.commandsOf(client, taken).at(-1);
  if (previous && isRetry(previous, taken))
    return `${client} waited for the lock instead of the price. The price was cached by then, but the code did not look again.`;
  return `${client} missed the cache, and got the lock only after ${store.node} had stored the price and released it. The holder of the lock must check the cache again before it queries.`;
}

/**
 * Whether two commands have the same name and first argument.
 * @param {TraceEvent} first
 * @param {TraceEvent} second
 */
const isRetry = (first, second) => `${first.text.split(" ", 2)}` === `${second.text.split(" ", 2)}`;

/** @param {Simulation} simulation */
function expectOneQuery({ trace, serviceCalls }) {
  const queries = serviceCalls.filter(({ call }) => !call.hasCrashed).map(({ event }) => event);
  const [first, second] = queries;
  if (!second) return;
  const store = storeOf(trace, first);
  const taken = acquisitionOf(trace, second);
  const message = `The database ran ${queries.length} queries for one product instead of 1.`;
  if (store && taken && trace.between(store).includes(taken))
    throw new Failure(message, {
      cause: explainLateQuery(trace, store, taken, second),
      moment: taken,
      clients: [first.node],
    });
  const hasStored = trace
    .between(first)
    .some(({ node, effects }) => node === first.node && effects?.some((effect) => !/^(?:DEL|UNLINK) /i.test(effect)));
  if (taken && !hasStored)
    throw new Failure(message, {
      cause: "The holder of the lock does not store the price, so each waiting request has to load it again.",
      moment: second,
      clients: [first.node],
    });
  const words = { task: "the query", needed: "A query can take 2 s.", early: "it stored the price" };
  throw new Failure(message, explainOverlap(trace, first, second, words));
}

/**
 * Evicts the price after all requests have returned, and expects that the next one can reload it at once.
 * @param {Simulation} simulation
 * @param {Shop} shop
 */
async function expectReleased({ trace }, shop) {
  shop.evict();
  const leftover = trace.events.findLast(({ created }) => created?.some((key) => trace.keys.has(key)));
  const { ms, slowest } = await shop.read([{ after: 10 }]);
  if (ms <= MAX_WAIT_MS || !leftover) return;
  throw new Failure(`${slowest.name} took ${duration(ms)} to reload an evicted price, although no query was running.`, {
    cause: `${leftover.node} returned without releasing its lock, so the next miss had to wait until the lock expired.`,
    moment: trace.last("end", leftover.node),
    clients: [leftover.node, slowest.name],
  });
}

/**
 * Explains why a request waits too long after the holder of the lock has crashed.
 * @param {Trace} trace
 * @param {Call} waiter
 * @returns {Diagnosis}
 */
function explainStuckLock(trace, waiter) {
  const crash = trace.last("crash");
  const held = crash && acquisitionOf(trace, crash);
  if (!crash || !held) return {};
  const clients = [crash.node, waiter.name];
  const key = held.created?.[0] ?? "";
  const expiresAt = trace.commandsOf(crash.node).at(-1)?.keys?.get(key) ?? Infinity;
  if (expiresAt === Infinity)
    return {
      clients,
      moment: crash,
      cause:
        "The lock had no TTL when its holder crashed, so it is never released. It needs one from the moment it exists.",
    };
  if (expiresAt - held.at > 9000)
    return {
      clients,
      moment: held,
      cause: `The lock has a TTL of ${duration(expiresAt - Math.floor(held.at))}, so nobody can take over within 10 s of a crash.`,
    };
  return {
    clients,
    moment: trace.last("expiry"),
    cause:
      "The lock of the crashed client expired, but the waiting requests only watch the cache. They must try the lock again too.",
  };
}

/** @type {Challenge} */
export const stampede = {
  services: ["queryPrice"],
  scenarios: [
    {
      name: "30 simultaneous misses share one query",
      async run(simulation) {
        const { ms, slowest } = await new Shop(simulation).read(Array(30).fill({}));
        expectOneQuery(simulation);
        expect(ms <= MAX_WAIT_MS, `A request took ${duration(ms)}, although the query took ${QUERY_MS} ms.`, {
          cause: "A waiting request pauses too long before it checks the cache again.",
          moment: simulation.trace.commandsOf(slowest.name).at(-1),
          clients: [simulation.serviceCalls[0]?.call.name],
        });
      },
    },
    {
      name: "Requests keep waiting during a slow query",
      async run(simulation) {
        await new Shop(simulation, 2000).read([{}, { after: 10 }, { after: 1800 }]);
        expectOneQuery(simulation);
      },
    },
    {
      name: "A stall after the query causes no second query",
      async run(simulation, point) {
        await new Shop(simulation).read([{ stall: { at: point, ms: 300 } }, { after: 200 }]);
        expectOneQuery(simulation);
      },
    },
    {
      name: "A stall before the query causes no second query, and leaves no lock",
      async run(simulation, point) {
        const shop = new Shop(simulation);
        await shop.read([{ stall: { at: point, ms: 300, isBeforeService: true } }, { after: 100 }]);
        expectOneQuery(simulation);
        await expectReleased(simulation, shop);
      },
    },
    {
      name: "Different products do not wait for each other",
      async run(simulation) {
        const { ms, slowest } = await new Shop(simulation, 1000).read([{ id: 1 }, { id: 2 }, { id: 4 }]);
        expect(ms < 2000, `A request took ${duration(ms)}, although its query took 1 s.`, {
          cause: "All products share one lock, so a request waits for the queries of other products.",
          moment: simulation.trace.commandsOf(slowest.name).find(({ text }) => /^(?:SET|EVAL)/.test(text)),
          clients: ["Client 1", slowest.name],
        });
      },
    },
    hits,
    expiry,
    {
      name: "Another request takes over after a crash",
      async run(simulation, point) {
        simulation.explainHang = (call) => explainStuckLock(simulation.trace, call);
        const { ms, slowest } = await new Shop(simulation).read([{ crashAt: point }, { after: 20 }, { after: 20 }]);
        expect(ms <= 10_000, `A request took ${duration(ms)}.`, explainStuckLock(simulation.trace, slowest));
        expectOneQuery(simulation);
      },
    },
    eviction,
  ],
};
