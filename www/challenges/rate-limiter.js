// @ts-check
// The tests of the sliding window challenge. The learner writes allow(user).
import { seededRandom } from "../learn/random.js";
import { expect, Failure, show } from "./failure.js";

/** @import { Diagnosis } from "./failure.js" */
/** @import { Call, Simulation } from "./simulation.js" */
/**
 * @typedef {object} Mismatch A group of requests of which the wrong number were allowed.
 * @property {Simulation} simulation
 * @property {Call[]} calls
 * @property {number} excess How many more were allowed than should have been. It can be negative.
 * @property {import("./trace.js").TraceEvent | undefined} expiry The latest expiry of a key within the window.
 */

const LIMIT = 5;
const WINDOW_MS = 10_000;

/**
 * Sends groups of simultaneous requests, and compares the number that are allowed with an exact sliding window.
 * @param {Simulation} simulation
 * @param {[at: number, count: number, user?: string][]} groups
 * @param {(mismatch: Mismatch) => Diagnosis} explain
 */
async function send(simulation, groups, explain) {
  const { trace } = simulation;
  /** @type {{ at: number, user: string, name: string }[]} */
  const history = [];
  for (const [at, count, user = "ann"] of groups) {
    expect(simulation.time <= at, "A request took too long.", {
      cause: "A rate limiter must reply at once, without waiting for the window to move.",
    });
    const calls = Array.from({ length: count }, () =>
      simulation.call("allow", [user], { after: at - simulation.time }),
    );
    await simulation.settle();
    for (const { name, value } of calls)
      expect(typeof value === "boolean", `${name} returned ${show(value)} instead of true or false.`, {
        cause:
          value === undefined
            ? "The function returns nothing on this path."
            : "The code returns the reply of Redis as it is. A script replies with a number, a string or null, never a boolean.",
        moment: trace.last("end", name),
      });
    const recent = history.filter((one) => one.user === user && one.at > at - WINDOW_MS);
    const expected = Math.min(count, LIMIT - recent.length);
    const allowed = calls.filter(({ value }) => value);
    const excess = allowed.length - expected;
    if (excess !== 0) {
      const wrong = excess > 0 ? allowed[expected] : calls.find(({ value }) => !value);
      const expiry = trace.events.findLast((event) => event.kind === "expiry" && event.at > recent[0]?.at);
      throw new Failure(
        `At ${at / 1000} s, ${user} had used ${recent.length} of ${LIMIT} requests and sent ${count} more. The code allowed ${allowed.length} instead of ${expected}.`,
        {
          moment: trace.last("end", wrong?.name),
          clients: [wrong, recent.at(-1) ?? history.at(-1) ?? calls[0]].map((one) => one?.name ?? ""),
          ...explain({ simulation, calls, excess, expiry }),
        },
      );
    }
    history.push(...allowed.map(({ name }) => ({ at, user, name })));
  }
}

/** @type {(mismatch: Mismatch) => Diagnosis} */
function explainBurst({ simulation, calls, excess }) {
  const { trace } = simulation;
  const commands = trace.commandsOf(calls[calls.length - 1].name);
  const read = commands.find(({ text }) => /^(?:ZCARD|ZCOUNT|ZRANGE|GET|LLEN|LRANGE)/.test(text));
  const write = commands.find(({ wrote, text }) => wrote || text.startsWith("ZADD"));
  const isWatched = commands.some(({ text }) => text.startsWith("WATCH"));
  const isOneTransaction = read?.reply === "QUEUED" && read.at === write?.at;
  const count = isWatched || isOneTransaction ? undefined : read;
  if (!trace.events.some(({ wrote }) => wrote))
    return { cause: "The code records no request in Redis, so the servers have no count to share." };
  if (excess > 0 && count && write && commands.indexOf(count) < commands.indexOf(write))
    return {
      cause: "Every request read the count before any had added to it. Counting and recording must be one atomic step.",
      moment: count,
    };
  if (excess < 0 && count && write)
    return {
      cause:
        "Every request recorded itself before any read the count, so each counted all the others. Counting and recording must be one atomic step.",
      moment: count,
    };
  if (Math.abs(excess) === 1) return { cause: `The comparison with the limit of ${LIMIT} is off by one.` };
  if (excess === -LIMIT)
    return {
      cause: "Redis recorded requests, but the function returned false for them. Check how it interprets the reply.",
    };
  const removal = trace.events.find(({ effects }) => effects?.some((effect) => /^ZREMRANGE/i.test(effect)));
  if (removal)
    return { cause: "The code removes requests that are still in the window. Check the range.", moment: removal };
  const [key = ""] = trace.keys.keys();
  if (excess > 0 && /^[\w:.-]+$/.test(key) && simulation.ask(`ZCARD ${key}`) === "1")
    return {
      cause: "Requests in the same millisecond are recorded as the same member, so the sorted set counts them as one.",
    };
  return {
    cause: "The count does not match the requests that were allowed. Check what is recorded, and how it is counted.",
  };
}

/** @type {(mismatch: Mismatch) => Diagnosis} */
function explainBoundary({ simulation: { trace }, calls, excess, expiry }) {
  if (excess < 0)
    return { cause: "A request that is more than 10 s old still counts. Old requests must leave the window." };
  const commands = trace.commandsOf(calls[0].name);
  const earlier = trace.between(undefined, commands[0]).flatMap(({ created }) => created ?? []);
  const restart = expiry ?? commands.find(({ created }) => created?.some((key) => !earlier.includes(key)));
  if (!restart) return { cause: "Requests leave the window before they are 10 s old. Check the unit of the times." };
  return {
    cause:
      "The whole count starts again at once, as in a fixed window. Each request must count for 10 s from its own time.",
    moment: restart,
  };
}

/** @type {(mismatch: Mismatch) => Diagnosis} */
function explainTraffic({ simulation: { trace }, excess, expiry }) {
  if (excess > 0 && expiry)
    return {
      cause:
        "The key expired while it held requests that still count. It must live for 10 s after each request that it records.",
      moment: expiry,
    };
  const keys = new Set(trace.events.flatMap(({ created }) => created ?? []));
  const hasTwoUsers = trace.events.some(({ kind, text }) => kind === "start" && text.includes("bob"));
  if (excess < 0 && hasTwoUsers && keys.size === 1)
    return { cause: "All users share one key, so the requests of one count against another." };
  return {
    cause: `Requests leave the window too ${excess > 0 ? "early" : "late"}. It is exactly 10 s long, with times in milliseconds.`,
  };
}

/** @type {import("./judge.js").Challenge} */
export const rateLimiter = {
  services: [],
  scenarios: [
    {
      name: "Simultaneous requests respect the limit",
      run: (simulation) => send(simulation, [[0, 8]], explainBurst),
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
          explainBoundary,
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
          (mismatch) =>
            mismatch.excess < 0
              ? { cause: "Rejected requests are recorded too, so a user who keeps trying stays locked out." }
              : explainTraffic(mismatch),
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
          explainTraffic,
        );
      },
    },
    {
      name: "Keys last as long as their window",
      run: (simulation) =>
        send(
          simulation,
          Array.from({ length: 14 }, (_, index) => [9700 * index, 3]),
          explainTraffic,
        ),
    },
    {
      name: "Idle users leave no keys behind",
      async run(simulation, point) {
        await send(simulation, [[0, 2]], explainBurst);
        simulation.call("allow", ["bob"], { crashAt: point });
        await simulation.settle();
        expect(simulation.ask("DBSIZE") !== "0", "Nothing is stored in Redis, so the servers cannot share the limit.");
        const [, keys, expiring] = /keys=(\d+),expires=(\d+)/.exec(simulation.ask("INFO keyspace")) ?? [];
        const { trace } = simulation;
        const key = [...trace.keys.keys()].find((name) => trace.keys.get(name) === Infinity) ?? "";
        const write = trace.events.findLast(({ created }) => created?.includes(key));
        const crash = trace.last("crash", write?.node);
        expect(keys === expiring, `The key ${key} would stay in memory forever.`, {
          cause: crash
            ? "The key and its TTL are set by two commands, and the client crashed between them."
            : "The key has no TTL after the request that created it.",
          moment: crash ?? write,
        });
      },
    },
  ],
};
