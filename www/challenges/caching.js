// @ts-check
// The tests of the cache-aside and stampede challenges. The learner writes getPrice(id), which can call queryPrice(id).
import { CONNECTIONS, QUERY_MS } from "../learn/application.js";
import { seededRandom } from "../learn/random.js";
import { expect } from "./simulation.js";

/** @import { Challenge, Scenario } from "./judge.js" */
/** @import { CallOptions, Simulation } from "./simulation.js" */

/** @param {Simulation} simulation */
function openShop(simulation, queryMs = QUERY_MS) {
  const random = seededRandom(7);
  // Product 3 is free, which catches code that takes a cached 0 for a miss.
  const prices = Array.from({ length: 11 }, (_, id) => (id === 3 ? 0 : 10.5 + Math.floor(90 * random())));
  simulation.provide({
    name: "queryPrice",
    node: "Database",
    ms: queryMs,
    capacity: CONNECTIONS,
    respond: (id) => prices[Number(id)],
  });
  return {
    reprice() {
      simulation.note(`The price of product 1 changes to ${(prices[1] += 5)} in the database`);
    },
    /**
     * Requests prices and checks them. Returns the number of queries and the longest duration.
     * @param {(CallOptions & { id?: number })[]} requests
     */
    async read(requests, advice = "") {
      const before = simulation.serviceCalls.length;
      const calls = requests.map(({ id = 1, ...options }) => ({
        id,
        call: simulation.call("getPrice", [id], options),
      }));
      await simulation.settle();
      for (const { id, call } of calls) {
        const reason =
          call.value === String(prices[id]) ? "Redis returns strings, so convert the value with Number()." : advice;
        expect(
          call.hasCrashed || call.value === prices[id],
          `${call.name} returned ${JSON.stringify(call.value)}, but product ${id} costs ${prices[id]}. ${reason}`,
        );
      }
      return {
        queries: simulation.serviceCalls.length - before,
        ms: Math.max(...calls.map(({ call }) => (call.end ?? 0) - call.start)),
      };
    },
  };
}

/** @type {Scenario} */
const hits = {
  name: "Cached prices need no query",
  async run(simulation) {
    const shop = openShop(simulation);
    await shop.read([{ id: 1 }, { id: 2 }, { id: 3 }]);
    const random = seededRandom(1);
    const { queries } = await shop.read(
      Array.from({ length: 12 }, (_, index) => ({
        id: 1 + (index % 3),
        after: 100 + 29_000 * Math.floor(index / 4) + Math.floor(3 * random()),
      })),
    );
    expect(
      queries === 0,
      `${queries} of 12 requests queried the database for a price that had been loaded within the last minute. Store each price in Redis for 60 seconds, even a price of 0, and look there first.`,
    );
  },
};

/** @type {Scenario} */
const expiry = {
  name: "A new price appears within 60 seconds",
  async run(simulation) {
    const shop = openShop(simulation);
    await shop.read([{}]);
    shop.reprice();
    simulation.call("getPrice", [1], { after: 40_000 });
    await shop.read([{ after: 61_000 }], "The cached price needs a TTL of 60 seconds, which a hit must not renew.");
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
        const shop = openShop(simulation);
        await shop.read([{}, {}]);
        shop.reprice();
        simulation.note(`The shop runs DEL product:1, which returns ${simulation.ask("DEL product:1")}`);
        await shop.read([{ after: 10 }, { after: 10 }], "Cache it only in Redis, under the key product:1.");
      },
    },
    {
      name: "A crash leaves no price without a TTL",
      async run(simulation, point) {
        const shop = openShop(simulation);
        await shop.read([{ crashAt: point }]);
        shop.reprice();
        await shop.read([{ after: 61_000 }], "Set the value and its TTL in one command.");
      },
    },
  ],
};

/** @type {Challenge} */
export const stampede = {
  services: ["queryPrice"],
  scenarios: [
    {
      name: "30 simultaneous misses share one query",
      async run(simulation) {
        const { queries, ms } = await openShop(simulation).read(
          Array(30).fill({}),
          "A request that does not get the lock must wait for the price.",
        );
        expect(
          queries === 1,
          `The database ran ${queries} queries instead of 1. Let only the request that acquires a lock, in one atomic command, run the query.`,
        );
        expect(
          ms <= 1000,
          `A request took ${ms} ms, although the query took ${QUERY_MS} ms. Check the cache again sooner.`,
        );
      },
    },
    {
      name: "Requests keep waiting during a slow query",
      async run(simulation) {
        const { queries } = await openShop(simulation, 2000).read(
          [{}, { after: 10 }, { after: 1800 }],
          "Keep checking until the price is there.",
        );
        expect(
          queries === 1,
          `The database ran ${queries} queries instead of 1. A query can take 2 seconds, so the lock and the wait must last longer.`,
        );
      },
    },
    {
      name: "Different products do not wait for each other",
      async run(simulation) {
        const { ms } = await openShop(simulation, 1000).read([{ id: 1 }, { id: 2 }, { id: 4 }]);
        expect(ms < 2000, `A request took ${ms} ms, although its query took 1000 ms. Use one lock for each product.`);
      },
    },
    hits,
    expiry,
    {
      name: "Another request takes over after a crash",
      async run(simulation, point) {
        const { queries, ms } = await openShop(simulation).read(
          [{ crashAt: point }, { after: 20 }, { after: 20 }],
          "Try to acquire the lock again while you wait.",
        );
        expect(ms <= 10_000, `A request took ${ms} ms. Give the lock a TTL of 5 seconds.`);
        const own = simulation.serviceCalls.filter(({ call }) => call.hasCrashed).length;
        expect(queries - own <= 1, "Both waiting requests queried the database. They must compete for the lock again.");
      },
    },
  ],
};
