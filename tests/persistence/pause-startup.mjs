// @ts-check
// Preloaded into a server. It pauses before each step of a start at which clients could run, so that the test can ask
// them: reading a file, opening a listener and closing one. It sends the step's name, and continues at the reply.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { Server } from "node:net";
import { isMainThread } from "node:worker_threads";

/** @type {(() => void)[]} */
const paused = [];

/** @param {string} step @returns {Promise<void>} */
function pause(step) {
  process.channel?.ref();
  process.send?.(step);
  return new Promise((resume) => paused.push(resume));
}

if (isMainThread) {
  process.on("message", () => {
    paused.shift()?.();
    if (paused.length === 0) process.channel?.unref();
  });
  process.channel?.unref();
}

for (const step of /** @type {const} */ (["listen", "close"])) {
  const original = /** @type {Function} */ (Server.prototype[step]);
  /** @this {Server} @param {unknown[]} args */
  Server.prototype[step] = function (...args) {
    // A worker thread cannot reach the test, so it only leaves a trace.
    if (!isMainThread) fs.writeSync(1, `worker thread: ${step}\n`);
    void (isMainThread ? pause(step) : Promise.resolve()).then(() => original.apply(this, args));
    return this;
  };
}

const { createReadStream } = fs;
Object.assign(fs, {
  /** @param {Parameters<typeof createReadStream>} args */
  async *createReadStream(...args) {
    await pause("read");
    yield* createReadStream(...args);
  },
});
syncBuiltinESMExports();
