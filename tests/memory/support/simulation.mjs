// Databases on a manual clock. Background work advances only in `step`, so a test controls how it interleaves with
// writes, and a failure repeats exactly.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { sleep } from "../../support/wait.mjs";
import { built } from "./build.mjs";

/** The callbacks of the host's own timers, while a database closes. Otherwise undefined, and they use real time. */
let heldTimers;

// The host keeps the setTimeout that it finds when it is loaded.
const realTimeout = globalThis.setTimeout;
globalThis.setTimeout = (work, ...rest) => (heldTimers ? heldTimers.push(work) : realTimeout(work, ...rest));
const { open } = await built("platform/node.js");
globalThis.setTimeout = realTimeout;

const STEP_MS = 10;

/** In a worker thread, console.log would lose the last lines when the thread is stopped. */
const print = (text) => writeFileSync(1, `${text}\n`);

/** Turns an operation that never finishes into a failure. */
const MAX_STEPS = 20_000;

export class Simulation {
  now = Date.UTC(2030, 0, 1);
  #seed;
  #opened = 0;
  #instances = [];
  #waiting = [];

  constructor(t, seed = 1) {
    this.#seed = seed;
    t.after(() => {
      for (const instance of this.#instances) instance.close();
    });
  }

  open(options) {
    return open({
      ...options,
      config: { "enable-debug-command": "yes", ...options.config },
      seed: [this.#seed, ++this.#opened],
      now: () => this.now,
      prepared: (instance) => {
        instance.onSchedule = () => {};
        this.#instances.push(instance);
        if (process.env.CACHELET_LOG) instance.door.rarely((engine) => engine.set_log((_, text) => print(text)));
      },
    });
  }

  /** Resolves in the next {@link turn}. A store that waits for this does not depend on the speed of the test. */
  nextTurn() {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  get isAwaited() {
    return this.#waiting.length > 0;
  }

  /** Lets asynchronous operations complete, without advancing the clock. */
  turn() {
    for (const resolve of this.#waiting.splice(0)) resolve();
    return setImmediate();
  }

  async step() {
    this.now += STEP_MS;
    this.#instances = this.#instances.filter((instance) => !instance.closed);
    for (const work of heldTimers?.splice(0) ?? []) work();
    for (const instance of this.#instances) instance.tick();
    await this.turn();
    // The speed of the disk must not affect the number of steps.
    const isFlushing = ({ closed, persistence }) => !closed && persistence?.store.flushing > 0;
    while (this.#instances.some(isFlushing)) await sleep(1);
  }

  /** Calls `work` and steps until `holds` returns true. */
  async until(what, holds, work = () => {}) {
    for (let steps = 0; !holds(); steps++) {
      assert.ok(steps < MAX_STEPS, `Gave up after ${MAX_STEPS} steps waiting until ${what}`);
      work();
      await this.step();
    }
  }

  /** Steps until `promise` settles, and returns its result. */
  async finish(what, promise) {
    let isSettled = false;
    const settle = () => (isSettled = true);
    promise.then(settle, settle);
    await this.until(`${what} finishes`, () => isSettled);
    return promise;
  }

  /** While close() waits for the store, a timer advances the snapshot. That must happen in steps too. */
  async close(db) {
    const held = (heldTimers ??= []);
    try {
      await this.finish("close()", db.close());
    } finally {
      heldTimers = undefined;
      for (const work of held.splice(0)) work();
    }
  }
}
