// @ts-check
// The tests of the lock challenge. The learner writes runExclusive(), which calls work() only while it holds the lock.
import { acquisitionOf, explainOverlap } from "./exclusion.js";
import { duration, expect, Failure, show } from "./failure.js";

/** @import { Diagnosis } from "./failure.js" */
/** @import { CallOptions, Simulation } from "./simulation.js" */
/** @import { Trace, TraceEvent } from "./trace.js" */

/** Far more than the round trips that acquire a free lock. */
const MAX_WAIT_MS = 200;

/**
 * Runs the clients, and returns each one's call of work(), if it made one.
 * @param {Simulation} simulation
 * @param {CallOptions[]} clients
 */
async function compete(simulation, clients) {
  const { trace } = simulation;
  simulation.provide({ name: "work", node: "Job", ms: 1000, respond: () => undefined });
  const calls = clients.map((options) => simulation.call("runExclusive", [], options));
  await simulation.settle();
  return calls.map((call, index) => {
    const { stall } = clients[index];
    const start = call.start + (stall?.isBeforeService ? stall.ms : 0);
    const runs = simulation.serviceCalls.filter((one) => one.call === call);
    const moment = trace.last("end", call.name);
    expect(runs.length <= 1, `${call.name} called work() ${runs.length} times.`, { moment: runs[1]?.event });
    expect(
      !runs[0] || runs[0].event.at - start < MAX_WAIT_MS,
      `${call.name} waited for the lock, and then did the work.`,
      {
        cause: "If the lock is held, the function must return false at once.",
        moment: runs[0]?.event,
      },
    );
    const hasWorked = runs.length === 1;
    expect(
      !call.serviceFails || !hasWorked || call.hasThrown,
      `${call.name} returned ${show(call.value)}, although its work had failed.`,
      {
        cause:
          "The code swallows the error of work(), which must reach the caller. A return inside finally discards an error, and so does a catch that does not throw it again.",
        moment,
      },
    );
    if (call.hasCrashed || call.serviceFails) return runs[0]?.event;
    expect(
      call.value === hasWorked,
      `${call.name} ${hasWorked ? "did" : "skipped"} the work, and returned ${show(call.value)}.`,
      {
        cause:
          !hasWorked && moment && acquisitionOf(trace, moment)
            ? "The code acquires the lock, but never calls work()."
            : `On this path, the function must return ${hasWorked}.`,
        moment,
      },
    );
    expect(!hasWorked || runs[0].end <= Number(call.end), `${call.name} returned while its work was still running.`, {
      cause: "The code does not wait for work() to finish.",
      moment,
    });
    return runs[0]?.event;
  });
}

/**
 * Fails if both clients did the work.
 * @param {Trace} trace
 * @param {TraceEvent | undefined} first
 * @param {TraceEvent | undefined} second
 */
function expectExclusive(trace, first, second) {
  if (!first || !second) return;
  const words = { task: "the work", needed: "It must last for 10 s.", early: "the work had finished" };
  throw new Failure(
    `${first.node} and ${second.node} worked at the same time.`,
    explainOverlap(trace, first, second, words),
  );
}

/**
 * Explains why the lock of Client 1 was still there after it had finished.
 * @param {Trace} trace
 * @param {string} cause Applies if the client made no attempt to release it.
 * @returns {Diagnosis}
 */
function explainLeftover(trace, cause) {
  const clients = ["Client 1", trace.last("start")?.node ?? ""];
  const attempt = trace
    .between(trace.last("service", "Client 1"))
    .findLast(({ kind, node }) => kind === "command" && node === "Client 1");
  if (!attempt) return { cause, clients, moment: trace.last("end", "Client 1") };
  return {
    cause:
      "The release ran, but did not delete the lock. Check that it gets the key and the value that the lock was taken with.",
    clients,
    moment: attempt,
  };
}

/**
 * The first client outlives its lock, which passes to the second. The third must then be refused.
 * @param {Simulation} simulation
 * @param {CallOptions} first
 */
async function outlive(simulation, first) {
  const [, second, third] = await compete(simulation, [first, { after: 11_000, serviceMs: 5000 }, { after: 14_000 }]);
  expectExclusive(simulation.trace, second, third);
  expect(second || third, "The lock never became available again.", { cause: "It outlasts its TTL of 10 s." });
}

/**
 * Like `outlive()`, but the first two clients start in the same millisecond, and the second stalls before it acquires.
 * @param {Simulation} simulation
 * @param {number} point
 */
async function startTogether(simulation, point) {
  const { trace } = simulation;
  const [first, second, third] = await compete(simulation, [
    { serviceMs: 12_000 },
    { stall: { at: point, ms: 11_000, isBeforeService: true }, serviceMs: 5000 },
    { after: 14_000 },
  ]);
  const release = second && third && trace.between(second, third).find(({ removed }) => removed?.length);
  if (!first || !second || !third || release?.node !== first.node) return expectExclusive(trace, second, third);
  // The earlier tests have shown that the release is safe between clients that start at different times.
  throw new Failure(`${second.node} and ${third.node} worked at the same time.`, {
    cause: `${first.node} and ${second.node} started in the same millisecond and chose the same token, so ${first.node} deleted a lock that was not its own. The time is not unique between clients.`,
    clients: [first.node, second.node, third.node],
    moment: release,
  });
}

/** @type {import("./judge.js").Challenge} */
export const lock = {
  services: ["work"],
  scenarios: [
    {
      name: "One of three simultaneous clients does the work",
      async run(simulation) {
        const { trace } = simulation;
        const [first, second] = (await compete(simulation, [{}, {}, {}])).filter(Boolean);
        const taken = trace.events.find(({ created }) => created?.length);
        expect(first, "No client did the work.", {
          cause: taken
            ? `${taken.node} acquired the lock, but the code took the reply for a refusal.`
            : "No client acquired the lock, although it was free.",
          moment: taken,
        });
        expectExclusive(trace, first, second);
      },
    },
    {
      name: "The lock is held during the work, and released after it",
      async run(simulation) {
        const { trace } = simulation;
        const [first, second, third, fourth] = await compete(simulation, [
          { serviceMs: 8000 },
          { after: 100 },
          { after: 7900 },
          { after: 8200 },
        ]);
        expect(first, "Client 1 did not do the work, although the lock was free.");
        expectExclusive(trace, first, second ?? third);
        expect(
          fourth,
          "Client 4 was refused after the work had finished.",
          explainLeftover(trace, "The code never releases the lock."),
        );
      },
    },
    {
      name: "If the work throws, the lock is released and the caller gets the error",
      async run(simulation) {
        const [, second] = await compete(simulation, [{ serviceFails: true }, { after: 2000 }]);
        const cause = "The error of work() skips the release, which must run whether the work succeeds or fails.";
        expect(second, "Client 2 was refused after the work had failed.", explainLeftover(simulation.trace, cause));
      },
    },
    {
      name: "The lock expires after a crash",
      async run(simulation, point) {
        const { trace } = simulation;
        const [, second] = await compete(simulation, [{ crashAt: point }, { after: 11_500 }]);
        if (second) return;
        const crash = trace.last("crash");
        const held = crash && acquisitionOf(trace, crash);
        const ttl = Number(trace.keys.get(held?.created?.[0] ?? "")) - Math.floor(held?.at ?? 0);
        throw new Failure("Client 2 was still refused 11.5 s after the lock's holder had crashed.", {
          cause: Number.isFinite(ttl)
            ? `The lock has a TTL of ${duration(ttl)} instead of 10 s. Check the number and its unit.`
            : "The lock had no TTL when its holder crashed, so it is never released. It needs one from the moment it exists.",
          moment: Number.isFinite(ttl) ? held : crash,
        });
      },
    },
    {
      name: "A slow client does not release another client's lock",
      run: (simulation) => outlive(simulation, { serviceMs: 12_000 }),
    },
    {
      name: "A stall during the release does no harm",
      run: (simulation, point) => outlive(simulation, { stall: { at: point, ms: 11_000 } }),
    },
    { name: "Clients that start together have different tokens", run: startTogether },
  ],
};
