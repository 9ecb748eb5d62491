// Owns the Redis servers and the thread that runs plans. It reports a hang or a crash of that thread as a failure.
import { Worker } from "node:worker_threads";
import { referenceServer } from "../../scripts/servers.mjs";
import { further } from "../js/oracle/further.mjs";
import { knownCommands } from "../js/oracle/known.mjs";
import { startRedis } from "../js/oracle/server.mjs";
import { Theirs } from "../js/oracle/sides.mjs";
import { DATABASES } from "./data.mjs";
import { planOf } from "./plan.mjs";

/** A step that takes this long counts as a hang. The slowest ones take a few seconds. */
const HANG_MS = 60_000;

/**
 * @typedef {{ kind: string, message: string, index: number }} FailedStep
 * @typedef {{ failures: FailedStep[], statistics: Record<string, number> }} Outcome
 */

export class Supervisor {
  #servers = {};
  #stops = [];
  #worker;
  /** The index of the running step. */
  #progress = new Int32Array(new SharedArrayBuffer(4));

  async #start() {
    for (const reference of ["redis", "redis8"]) {
      const options = ["--databases", DATABASES, "--loglevel", "nothing"];
      const { port, name, version, directory, stop } = await startRedis(await referenceServer(reference), {
        frozen: true,
        options,
      });
      this.#stops.push(stop);
      const connection = new Theirs(port);
      this.#servers[reference] = { port, name, version, directory, known: await knownCommands(connection) };
      connection.close();
    }
    const workerData = { servers: this.#servers, progress: this.#progress };
    this.#worker = new Worker(new URL("worker.mjs", import.meta.url), {
      workerData,
      resourceLimits: { maxOldGenerationSizeMb: 4096 },
    });
  }

  async stop() {
    await this.#worker?.terminate();
    this.#worker = undefined;
    for (const stop of this.#stops.splice(0)) await stop();
  }

  async plan(seed, hasMaxstorage) {
    if (!this.#worker) await this.#start();
    const references = Object.entries(this.#servers).map(([reference, { name, version, known }]) => [
      reference,
      { known, ...further(name, version) },
    ]);
    return planOf(seed, Object.fromEntries(references), hasMaxstorage);
  }

  /** @returns {Promise<Outcome>} */
  async run(plan) {
    if (!this.#worker) await this.#start();
    const worker = this.#worker;
    let [index, since, timer, isLost] = [-1, performance.now(), undefined, false];
    Atomics.store(this.#progress, 0, index);
    const outcome = await new Promise((resolve) => {
      const abandon = (kind, message) => {
        isLost = true;
        resolve({ statistics: {}, failures: [{ kind, message, index: Atomics.load(this.#progress, 0) }] });
      };
      worker.on("message", resolve).on("error", (error) => abandon("uncaught error", error.stack));
      timer = setInterval(() => {
        const current = Atomics.load(this.#progress, 0);
        if (current !== index) [index, since] = [current, performance.now()];
        else if (performance.now() - since > HANG_MS) abandon("hang", `A step ran for more than ${HANG_MS} ms`);
      }, 1000);
      worker.postMessage(plan);
    });
    clearInterval(timer);
    worker.removeAllListeners("message").removeAllListeners("error");
    if (isLost || outcome.failures.at(-1)?.kind === "Redis exited") await this.stop();
    return outcome;
  }
}
