// @ts-check
// Decides when each test file starts.

/**
 * @typedef {object} ScheduledFile
 * @property {string} path
 * @property {number} [seconds] its recorded duration
 * @property {number} lanes how many lanes it occupies while it runs
 * @property {boolean} compiles whether it needs to be compiled before it runs
 */

/**
 * Runs the longest files first, so that the short ones fill the lanes at the end. A file without a recorded duration
 * may be long, so it starts before all others.
 *
 * Files are compiled one after another, while those that need no compilation run. No compiled file starts until the
 * last compilation has ended, because it would wait for Cargo's lock on the build directory within its timeout.
 * @param {ScheduledFile[]} files
 * @param {object} options
 * @param {number} options.lanes With 1, nothing overlaps.
 * @param {(path: string) => Promise<void>} options.compile
 * @param {(path: string) => Promise<void>} options.run
 */
export async function runScheduled(files, { lanes, compile, run }) {
  const duration = (/** @type {ScheduledFile} */ file) => file.seconds ?? Number.MAX_SAFE_INTEGER;
  const pending = [...files].sort((a, b) => duration(b) - duration(a));

  let isCompiling = true;
  const compilation = (async () => {
    for (const { path } of pending.filter((file) => file.compiles)) await compile(path);
    isCompiling = false;
  })();
  if (lanes === 1) await compilation;

  /** @type {Map<ScheduledFile, Promise<unknown>>} */
  const running = new Map();
  /** @param {ScheduledFile} file */
  const fits = (file) =>
    running.size === 0 || (lanes > 1 && [...running.keys(), file].reduce((sum, each) => sum + each.lanes, 0) <= lanes);

  while (pending.length > 0 || running.size > 0) {
    const next = pending.find((file) => !(file.compiles && isCompiling));
    if (next && fits(next)) {
      pending.splice(pending.indexOf(next), 1);
      const finished = run(next.path).then(() => running.delete(next));
      running.set(next, finished);
    } else {
      await Promise.race([...running.values(), ...(isCompiling ? [compilation] : [])]);
    }
  }
}
