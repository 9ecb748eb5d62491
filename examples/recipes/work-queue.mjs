// A queue whose jobs run at least once: if a worker dies or loses its connection, its job is delivered again.
// A job that must not run twice has to check that itself. For delays, priorities and backoff, use BullMQ.
// Needs streams.
import { retryUntilAborted } from "./retry.mjs";

/**
 * @param {import("cachelet").AsyncClient} db
 * @param {{ name?: string, visibilityTimeout?: number }} [options]
 */
export function workQueue(db, { name = "jobs", visibilityTimeout = 60_000, ...unknown } = {}) {
  for (const option in unknown)
    throw new TypeError(`workQueue() has no option "${option}". Its options are name, visibilityTimeout`);
  return {
    /** Adds a job and returns its ID. After an InterruptedError, the job may have been added. */
    add: (/** @type {unknown} */ job) => db.xadd(name, "*", { job: JSON.stringify(job) }),
    /** Runs jobs one at a time until `signal` aborts. A job that throws is retried after `visibilityTimeout` ms. */
    async work(/** @type {(job: any, id: string) => unknown} */ work, /** @type {AbortSignal} */ signal) {
      // The search for overdue jobs continues where it stopped, so that failing jobs do not hide later ones.
      let from = "0-0";

      /** Takes an overdue job, or waits for a new one. */
      async function take() {
        try {
          const [next, overdue] = await db.xautoclaim(name, "workers", "any", visibilityTimeout, from, { count: 1 });
          from = next;
          if (overdue.length > 0) return overdue[0];
          const block = Math.min(visibilityTimeout, 5000);
          return (await db.xreadgroup("workers", "any", { [name]: ">" }, { count: 1, block, signal }))?.[name]?.[0];
        } catch (error) {
          // The queue is new, or the database has lost it in a restart or a flush.
          if (/** @type {any} */ (error).code !== "NOGROUP") throw error;
          await createGroup();
        }
      }

      while (!signal.aborted) {
        const [id, fields] = /** @type {[string, string[]]} */ ((await retryUntilAborted(take, signal)) ?? []);
        if (id === undefined) continue;
        try {
          await work(JSON.parse(fields[1]), id);
        } catch (error) {
          console.error(`job ${id} failed and will be retried`, error);
          continue;
        }
        await acknowledge(id, signal);
      }
    },
  };

  async function createGroup() {
    await db.xgroupCreate(name, "workers", "0", { mkstream: true }).catch((error) => {
      if (error.code !== "BUSYGROUP") throw error;
    });
  }

  async function acknowledge(/** @type {string} */ id, /** @type {AbortSignal} */ signal) {
    const remove = () => db.multi().xack(name, "workers", id).xdel(name, id).exec();
    /** @type {unknown} */
    let cause;
    const reply = await retryUntilAborted(remove, signal).catch((error) => void (cause = error));
    if (!reply) console.error(`job ${id} was not acknowledged and may run again`, cause ?? signal.reason);
  }
}
