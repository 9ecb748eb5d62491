// @ts-check
// The tests of the reliable queue challenge. The learner writes processNext(), which calls handle(job), and recover().
import { seededRandom } from "../learn/random.js";
import { expect, Failure, show } from "./failure.js";

/** @import { Diagnosis } from "./failure.js" */
/** @import { CallOptions, Simulation } from "./simulation.js" */

/** @param {number} count */
function distinctJobs(count) {
  const random = seededRandom(count);
  return Array.from({ length: count }, (_, index) => `mail:${100 * (index + 1) + Math.floor(100 * random())}`);
}

class Queue {
  /** @type {unknown[]} */
  handled = [];
  #simulation;
  #trace;
  #jobs;

  /**
   * @param {Simulation} simulation
   * @param {string[]} jobs
   */
  constructor(simulation, jobs) {
    this.#simulation = simulation;
    this.#trace = simulation.trace;
    this.#jobs = jobs;
    simulation.provide({ name: "handle", node: "Mailer", ms: 100, respond: (job) => void this.handled.push(job) });
    simulation.intervene(`LPUSH jobs ${jobs.join(" ")}`, `jobs is [${jobs.toReversed().join(", ")}]`);
  }

  /**
   * @param {string} entry
   * @param {CallOptions[]} clients
   */
  async run(entry, ...clients) {
    const simulation = this.#simulation;
    for (const options of clients) simulation.call(entry, [], options);
    await simulation.settle();
    for (const { argument, call, end, event } of simulation.serviceCalls) {
      expect(this.#jobs.includes(String(argument)), `${call.name} passed ${show(argument)} to handle().`, {
        cause:
          argument === null
            ? "The queue was empty, and the code took the null reply for a job."
            : "That is not a job. handle() expects the string that was in the list.",
        moment: event,
      });
      expect(call.hasCrashed || end <= Number(call.end), `${call.name} returned before its job was done.`, {
        cause: "The code does not wait for handle() to finish.",
        moment: this.#trace.last("end", call.name),
      });
    }
  }

  /** @param {() => Diagnosis} explainLoss Applies if recover() did its part. */
  async recoverAndDrain(explainLoss) {
    const { handled } = this;
    const trace = this.#trace;
    await this.run("recover", { after: 1000 });
    const recovery = trace.last("end");
    const leftover = [...trace.keys.keys()].find((key) => key !== "jobs" && this.#holdsJob(key));
    for (let round = 0; round <= this.#jobs.length; round++) {
      const before = handled.length;
      await this.run("processNext", { after: 10 });
      if (handled.length === before) break;
    }
    const lost = [...this.#jobs];
    for (const job of handled) if (lost.includes(String(job))) lost.splice(lost.indexOf(String(job)), 1);
    if (lost.length > 0) {
      const cause = `recover() returned while unfinished jobs were still in ${leftover}. It must requeue all of them.`;
      throw new Failure(
        `${lost.length === 1 ? "One job was" : `${lost.length} jobs were`} never handled: ${lost.join(", ")}.`,
        leftover ? { cause, moment: recovery } : explainLoss(),
      );
    }
    const hasFault = trace.last("crash") || this.#simulation.serviceCalls.some(({ call }) => call.serviceFails);
    if (handled.length > this.#jobs.length && !hasFault)
      throw new Failure("A finished job ran again after recover().", this.#explainRepeat());
    const isEmpty = () => this.#simulation.ask("LLEN jobs") === "0";
    expect(isEmpty(), "Finished jobs are still in the list jobs.", {
      cause: "The code does not remove a job that it has handled.",
    });
    await this.run("recover", { after: 1000 });
    expect(isEmpty(), "recover() queued a finished job again, so it would run twice.", {
      cause: "recover() copies the unfinished jobs instead of moving them, so they stay unfinished forever.",
      moment: trace.events.findLast(({ created }) => created?.includes("jobs")),
    });
  }

  /** @returns {Diagnosis} */
  #explainRepeat() {
    const trace = this.#trace;
    const last = trace.commandsOf("Client 1").at(-1);
    const clients = ["Client 1", "Client 3"];
    if (last && trace.between(trace.last("service", "Client 1")).includes(last))
      return {
        cause: "The acknowledgement did not remove the job. Check its key and its arguments.",
        moment: last,
        clients,
      };
    const cause = "The code never acknowledges a job, so recover() takes it for unfinished.";
    return { cause, moment: trace.last("end", "Client 1"), clients };
  }

  /** @param {string} key */
  #holdsJob(key) {
    const readers = [`LRANGE "${key}" 0 -1`, `SMEMBERS "${key}"`, `HGETALL "${key}"`, `ZRANGE "${key}" 0 -1`];
    const contents = /^[\w:.-]+$/.test(key) ? readers.map((line) => this.#simulation.ask(line)).join() : "";
    return this.#jobs.some((job) => contents.includes(job));
  }
}

/**
 * Returns the first write of a client after it called handle(), which is its acknowledgement.
 * @param {Simulation} simulation
 * @param {string} client
 */
function acknowledgementOf({ trace }, client) {
  const start = trace.last("service", client);
  return start && trace.between(start).find(({ node, wrote }) => node === client && wrote);
}

/**
 * Explains the loss of the only job when Client 1 crashed.
 * @param {Simulation} simulation
 * @returns {Diagnosis}
 */
function explainCrash({ trace }) {
  const moment = trace.last("crash");
  const commands = trace.commandsOf("Client 1");
  if (commands.at(-1)?.keys?.size) return { cause: "recover() does not put the unfinished job back in jobs.", moment };
  const cause = commands.some(({ created }) => created?.length)
    ? "The job was acknowledged before handle() had finished, so it existed only in the worker that crashed."
    : "The worker removed the job from Redis, and crashed while it had the only copy. Taking a job and recording it as unfinished must be one atomic step.";
  return { cause, moment };
}

/** @type {import("./judge.js").Challenge} */
export const queue = {
  services: ["handle"],
  scenarios: [
    {
      name: "Concurrent workers handle each job once, oldest first",
      async run(simulation) {
        const { trace } = simulation;
        const jobs = distinctJobs(3);
        const queue = new Queue(simulation, jobs);
        const { handled } = queue;
        await queue.run("processNext", {}, {});
        const causes = [
          handled.length < 2 && "Each call must take one job and pass it to handle().",
          handled.length > 2 && "Each call must handle only one job.",
          handled[0] === handled[1] &&
            "Both read the same job before either removed it. Reading and taking a job must be one atomic step.",
          "The code takes the newest job. The oldest is at the right of the list.",
        ];
        expect(
          String(handled.toSorted()) === String(jobs.slice(0, 2)),
          `The two workers handled ${handled.join(" and ") || "nothing"} instead of ${jobs[0]} and ${jobs[1]}.`,
          { cause: String(causes.find(Boolean)), moment: trace.last("service") },
        );
        await queue.recoverAndDrain(() => ({
          cause: "A waiting job was removed from the queue, although no worker had taken it.",
          moment: trace.events.find(({ removed }) => removed?.includes("jobs")),
        }));
      },
    },
    {
      name: "No job is lost when a worker crashes",
      async run(simulation, point) {
        const queue = new Queue(simulation, distinctJobs(1));
        await queue.run("processNext", { crashAt: point });
        await queue.recoverAndDrain(() => explainCrash(simulation));
      },
    },
    {
      name: "Failed jobs are retried while others succeed",
      async run(simulation) {
        const queue = new Queue(simulation, distinctJobs(3));
        await queue.run("processNext", { serviceFails: true }, { after: 10 }, { after: 20, serviceFails: true });
        await queue.recoverAndDrain(() => {
          const moment = acknowledgementOf(simulation, "Client 1");
          if (moment)
            return { cause: "The job is acknowledged even if handle() throws, so it is never retried.", moment };
          return {
            cause: "Client 2 removed the unfinished job of another worker. A worker must acknowledge only its own job.",
            moment: acknowledgementOf(simulation, "Client 2"),
            clients: ["Client 1", "Client 3"],
          };
        });
      },
    },
    {
      name: "No job is lost when a worker crashes after a failure",
      async run(simulation, point) {
        const { trace } = simulation;
        const queue = new Queue(simulation, distinctJobs(2));
        await queue.run("processNext", { serviceFails: true, crashAt: point });
        await queue.recoverAndDrain(() =>
          acknowledgementOf(simulation, "Client 1")
            ? {
                cause: "A failed job is removed and requeued by two commands, and the worker crashed between them.",
                moment: trace.last("crash"),
              }
            : {
                cause: "recover() replaces the queue, which discards the jobs that were already waiting.",
                moment: trace.commandsOf("Client 2").find(({ wrote }) => wrote),
              },
        );
      },
    },
    {
      name: "No job is lost when the recovery crashes",
      async run(simulation, point) {
        const queue = new Queue(simulation, distinctJobs(1));
        await queue.run("processNext", { crashInService: true });
        await queue.run("recover", { after: 1000, crashAt: point });
        await queue.recoverAndDrain(() => ({
          cause:
            "recover() removes a job and requeues it with two commands, and crashed between them. It must move each job atomically.",
          moment: simulation.trace.last("crash"),
        }));
      },
    },
    {
      name: "Equal jobs are separate jobs",
      async run(simulation) {
        const queue = new Queue(simulation, Array(3).fill("mail:100"));
        await queue.run("processNext", { serviceFails: true }, { after: 10, crashInService: true }, { after: 20 });
        await queue.recoverAndDrain(() => {
          const moment = acknowledgementOf(simulation, "Client 1") ?? acknowledgementOf(simulation, "Client 3");
          const cause = moment?.text.startsWith("LREM")
            ? "One acknowledgement removed every equal job, including those that other workers had not finished."
            : "Equal jobs share one entry while they are unfinished, so one acknowledgement removed them all.";
          return { cause, moment, clients: ["Client 1", "Client 2", "Client 3"] };
        });
      },
    },
  ],
};
