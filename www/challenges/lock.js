// @ts-check
// The tests of the lock challenge. The learner writes runExclusive(), which calls work() only while it holds the lock.
import { expect } from "./simulation.js";

/** @import { CallOptions, Simulation } from "./simulation.js" */

/**
 * Runs the clients, and returns whether each one did the work.
 * @param {Simulation} simulation
 * @param {CallOptions[]} clients
 */
async function compete(simulation, clients) {
  simulation.provide({ name: "work", node: "Job", ms: 1000, respond: () => undefined });
  const calls = clients.map((options) => simulation.call("runExclusive", [], options));
  await simulation.settle();
  return calls.map((call) => {
    const runs = simulation.serviceCalls.filter((one) => one.call === call).length;
    expect(runs <= 1, `${call.name} called work() ${runs} times.`);
    expect(
      call.hasCrashed || call.serviceFails || call.value === (runs === 1),
      `${call.name} ${runs ? "did" : "skipped"} the work, so it must return ${runs === 1}, not ${JSON.stringify(call.value)}.`,
    );
    return runs === 1;
  });
}

/**
 * The first client outlives its lock, which passes to the second. The third must then be refused.
 * @param {Simulation} simulation
 * @param {CallOptions} first
 * @param {string} advice
 */
async function outlive(simulation, first, advice) {
  const [, second, third] = await compete(simulation, [first, { after: 11_000, serviceMs: 5000 }, { after: 14_000 }]);
  expect(
    !(second && third),
    `Client 1 released a lock that had passed to Client 2, so Clients 2 and 3 worked at the same time. ${advice}`,
  );
  expect(second || third, "The lock never became available again.");
}

/** @type {import("./judge.js").Challenge} */
export const lock = {
  services: ["work"],
  scenarios: [
    {
      name: "One of three simultaneous clients does the work",
      async run(simulation) {
        const count = (await compete(simulation, [{}, {}, {}])).filter(Boolean).length;
        expect(
          count === 1,
          `${count} clients did the work instead of 1. Check and take the lock in one command, and return false if it is held.`,
        );
      },
    },
    {
      name: "The lock is held during the work, and released after it",
      async run(simulation) {
        const [first, second, third, fourth] = await compete(simulation, [
          { serviceMs: 8000 },
          { after: 100 },
          { after: 7900 },
          { after: 8200 },
        ]);
        expect(
          first && !second && !third,
          "Client 1 did not have the lock to itself. Hold it for up to 10 seconds, await work(), and release it only if you acquired it.",
        );
        expect(fourth, "Client 4 was refused after the work had finished. Release the lock.");
      },
    },
    {
      name: "The lock is released if the work throws",
      async run(simulation) {
        const [, second] = await compete(simulation, [{ serviceFails: true }, { after: 2000 }]);
        expect(second, "Client 2 was refused after the work had failed. Release the lock in a finally block.");
      },
    },
    {
      name: "The lock expires after a crash",
      async run(simulation, point) {
        const [, second] = await compete(simulation, [{ crashAt: point }, { after: 11_500 }]);
        expect(
          second,
          "The lock outlasted the crash of its holder. Set a TTL of 10 seconds in the command that creates it.",
        );
      },
    },
    {
      name: "A slow client does not release another client's lock",
      run: (simulation) =>
        outlive(simulation, { serviceMs: 12_000 }, "Store a unique token, and compare it before you delete."),
    },
    {
      name: "A stall during the release does no harm",
      run: (simulation, point) =>
        outlive(
          simulation,
          { stall: { at: point, ms: 11_000 } },
          "Compare and delete atomically, with a Lua script or WATCH.",
        ),
    },
  ],
};
