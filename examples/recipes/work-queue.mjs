// A queue whose jobs are done at least once: what a worker had when it died goes to another.
// Not for jobs that must not run twice, unless they check that themselves. For delays, priorities and retries with pauses take BullMQ, which
// runs on a database in your program, too.

/**
 * @param {import("cachelet").AsyncClient} db
 * @param {{ name?: string, visibilityTimeout?: number, patience?: number }} [options]
 *   `patience` is a deprecated alias of `visibilityTimeout`.
 */
export function workQueue(db, { name = "jobs", patience = 60_000, visibilityTimeout = patience } = {}) {
  return {
    /** Adds a job; answers its id. */
    add: (/** @type {unknown} */ job) => db.xadd(name, "*", { job: JSON.stringify(job) }),
    /** Does jobs, one at a time, until the signal is given. One that throws is tried again when `visibilityTimeout` milliseconds are over. */
    async work(/** @type {(job: any, id: string) => unknown} */ work, /** @type {AbortSignal} */ signal) {
      await db.xgroupCreate(name, "workers", "0", { mkstream: true }).catch((error) => {
        if (error.code !== "BUSYGROUP") throw error;
      });
      // Goes on where it stopped: jobs that fail again and again do not hide those behind them.
      let from = "0-0";
      while (!signal.aborted) {
        const [next, left] = await db.xautoclaim(name, "workers", "any", visibilityTimeout, from, { count: 1 });
        from = next;
        const jobs = left.length > 0 ? left : (await news(signal))?.[name];
        const [id, fields] = /** @type {[string, string[]]} */ (jobs?.[0] ?? []);
        if (id === undefined) continue;
        try {
          await work(JSON.parse(fields[1]), id);
          await db.multi().xack(name, "workers", id).xdel(name, id).exec();
        } catch (error) {
          console.error(`job ${id} failed and will be retried`, error);
        }
      }
    },
  };
  /** Waits for a job that nobody has had yet. */
  async function news(/** @type {AbortSignal} */ signal) {
    return db
      .xreadgroup("workers", "any", { [name]: ">" }, { count: 1, block: Math.min(visibilityTimeout, 5000), signal })
      .catch((error) => {
        if (!signal.aborted) throw error;
      });
  }
}
