// @ts-check
// The tests of the sliding window challenge. The learner writes allow(user).
import { seededRandom } from "../learn/random.js";
import { expect } from "./simulation.js";

/** @import { Simulation } from "./simulation.js" */

const LIMIT = 5;
const WINDOW_MS = 10_000;

/**
 * Sends groups of simultaneous requests, and compares the number that are allowed with an exact sliding window.
 * @param {Simulation} simulation
 * @param {[at: number, count: number, user?: string][]} groups
 * @param {string} advice
 */
async function send(simulation, groups, advice) {
  /** @type {{ at: number, user: string }[]} */
  const history = [];
  for (const [at, count, user = "ann"] of groups) {
    expect(simulation.time <= at, "A rate limiter must reply at once, without waiting for the window to move.");
    const calls = Array.from({ length: count }, () =>
      simulation.call("allow", [user], { after: at - simulation.time }),
    );
    await simulation.settle();
    for (const { name, value } of calls)
      expect(typeof value === "boolean", `${name} returned ${JSON.stringify(value)} instead of true or false.`);
    const recent = history.filter((one) => one.user === user && one.at > at - WINDOW_MS).length;
    const expected = Math.min(count, LIMIT - recent);
    const allowed = calls.filter(({ value }) => value).length;
    expect(
      allowed === expected,
      `At ${at / 1000} s, ${user} had used ${recent} of ${LIMIT} requests and sent ${count} more. Your code allowed ${allowed} instead of ${expected}. ${advice}`,
    );
    history.push(...Array(allowed).fill({ at, user }));
  }
}

/** @type {import("./judge.js").Challenge} */
export const rateLimiter = {
  services: [],
  scenarios: [
    {
      name: "Simultaneous requests respect the limit",
      run: (simulation) =>
        send(simulation, [[0, 8]], "Count and record in one atomic step, with a unique member for each request."),
    },
    {
      name: "No burst passes at a window boundary",
      run: (simulation) =>
        send(
          simulation,
          [
            [0, 1],
            [9500, 4],
            [10_500, 5],
          ],
          "The limit applies to every period of 10 seconds.",
        ),
    },
    {
      name: "Rejected requests do not count",
      run: (simulation) =>
        send(
          simulation,
          [
            [0, 5],
            [6000, 3],
            [10_500, 5],
          ],
          "Record only the requests that you allow.",
        ),
    },
    {
      name: "Each user has an exact limit under random traffic",
      run(simulation) {
        const random = seededRandom(3);
        // No two multiples of 700 ms are exactly one window apart, so either end of the window may be inclusive.
        return send(
          simulation,
          Array.from({ length: 40 }, (_, index) => [
            700 * index,
            1 + Math.floor(2 * random()),
            random() < 0.6 ? "ann" : "bob",
          ]),
          "Keep a separate window for each user, with times in milliseconds.",
        );
      },
    },
    {
      name: "Keys last as long as their window",
      run: (simulation) =>
        send(
          simulation,
          Array.from({ length: 14 }, (_, index) => [9700 * index, 3]),
          "A key must live for at least 10 seconds after each request that it records.",
        ),
    },
    {
      name: "Idle users leave no keys behind",
      async run(simulation, point) {
        await send(simulation, [[0, 2]], "");
        simulation.call("allow", ["bob"], { crashAt: point });
        await simulation.settle();
        expect(simulation.ask("DBSIZE") !== "0", "Nothing is stored in Redis, so the servers cannot share the limit.");
        const [, keys, expiring] = /keys=(\d+),expires=(\d+)/.exec(simulation.ask("INFO keyspace")) ?? [];
        expect(
          keys === expiring,
          "A key has no TTL, so it would stay in memory forever. Set it in the same atomic step as the write.",
        );
      },
    },
  ],
};
