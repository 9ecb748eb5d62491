// @ts-check
// The tests of the reliable queue challenge. The learner writes processNext(), which calls handle(job), and recover().
import { seededRandom } from "../learn/random.js";
import { expect } from "./simulation.js";

/** @import { CallOptions, Simulation } from "./simulation.js" */

/**
 * @param {Simulation} simulation
 * @param {number} count
 */
function fillQueue(simulation, count) {
  const random = seededRandom(count);
  const jobs = Array.from({ length: count }, (_, index) => `mail:${100 * (index + 1) + Math.floor(100 * random())}`);
  /** @type {unknown[]} */
  const handled = [];
  simulation.provide({ name: "handle", node: "Mailer", ms: 100, respond: (job) => void handled.push(job) });
  simulation.ask(`LPUSH jobs ${jobs.join(" ")}`);
  simulation.note(`A producer runs LPUSH jobs ${jobs.join(" ")}`);

  /** @type {(entry: string, ...clients: CallOptions[]) => Promise<void>} */
  const run = async (entry, ...clients) => {
    for (const options of clients) simulation.call(entry, [], options);
    await simulation.settle();
    for (const { argument, call, end } of simulation.serviceCalls) {
      expect(
        jobs.includes(String(argument)),
        `${call.name} passed ${JSON.stringify(argument)} to handle(), which is not a job.`,
      );
      expect(
        call.hasCrashed || end <= simulation.time,
        `${call.name} returned before its job was done. Await handle().`,
      );
    }
  };

  /** @param {string} advice */
  async function recoverAndDrain(advice) {
    await run("recover", { after: 1000 });
    for (let round = 0; round <= count; round++) {
      const before = handled.length;
      await run("processNext", { after: 10 });
      if (handled.length === before) break;
    }
    const lost = jobs.filter((job) => !handled.includes(job));
    expect(lost.length === 0, `Never handled: ${lost.join(", ")}. ${advice}`);
    expect(simulation.ask("LLEN jobs") === "0", "Finished jobs are still in the list jobs.");
    await run("recover", { after: 1000 });
    expect(
      simulation.ask("LLEN jobs") === "0",
      "A finished job is queued again after recover(). Acknowledge each job when it is done, and move jobs instead of copying them.",
    );
  }
  return { jobs, handled, run, recoverAndDrain };
}

/** @type {import("./judge.js").Challenge} */
export const queue = {
  services: ["handle"],
  scenarios: [
    {
      name: "Concurrent workers handle each job once, oldest first",
      async run(simulation) {
        const { jobs, handled, run, recoverAndDrain } = fillQueue(simulation, 3);
        await run("processNext", {}, {});
        expect(
          String(handled.toSorted()) === String(jobs.slice(0, 2)),
          `The two workers handled ${handled.join(" and ") || "nothing"} instead of ${jobs[0]} and ${jobs[1]}. Each must take one job from the right of the list.`,
        );
        await recoverAndDrain("recover() must leave waiting jobs in the queue.");
        expect(
          handled.length === jobs.length,
          "A finished job ran again after recover(). Acknowledge each job when it is done.",
        );
      },
    },
    {
      name: "No job is lost when a worker crashes",
      async run(simulation, point) {
        const { run, recoverAndDrain } = fillQueue(simulation, 1);
        await run("processNext", { crashAt: point });
        await recoverAndDrain(
          "The job must be in Redis at every moment until handle() has finished, and recover() must requeue it.",
        );
      },
    },
    {
      name: "Failed jobs are retried while others succeed",
      async run(simulation) {
        const { run, recoverAndDrain } = fillQueue(simulation, 3);
        await run("processNext", { serviceFails: true }, { after: 10 }, { after: 20, serviceFails: true });
        await recoverAndDrain(
          "Acknowledge only your own job, and only if it succeeded. recover() must requeue all the others.",
        );
      },
    },
    {
      name: "No job is lost when a worker crashes after a failure",
      async run(simulation, point) {
        const { run, recoverAndDrain } = fillQueue(simulation, 2);
        await run("processNext", { serviceFails: true, crashAt: point });
        await recoverAndDrain("Requeue a failed job atomically, and keep the jobs that are already waiting.");
      },
    },
    {
      name: "No job is lost when the recovery crashes",
      async run(simulation, point) {
        const { run, recoverAndDrain } = fillQueue(simulation, 1);
        await run("processNext", { crashInService: true });
        await run("recover", { after: 1000, crashAt: point });
        await recoverAndDrain("recover() must move each job atomically too.");
      },
    },
  ],
};
