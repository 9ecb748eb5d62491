// On Cloudflare, the clock advances only after I/O. JavaScript cannot observe all I/O, so here a reading lasts for the
// synchronous code and a chain of microtasks. Those always run before the next I/O, so a reading is never too old.
import { sampleMemory } from "./memory.mjs";
import { settings } from "./settings.mjs";

const FROZEN_MICROTASKS = 64;

/** @type {(() => void)[]} */
const resets = [];

/** @param {() => number} read */
function freeze(read) {
  let time;
  async function thaw() {
    for (let count = 0; count < FROZEN_MICROTASKS; count++) await undefined;
    time = undefined;
  }
  resets.push(() => (time = undefined));
  return () => {
    // Cachelet reads the clock for its commands, so this finds peaks inside a synchronous batch.
    sampleMemory();
    if (settings.except.clock) return read();
    if (time === undefined) {
      time = read();
      void thaw();
    }
    return time;
  };
}

/** Ends the current readings. `ctx.abort()` discards the microtasks that would have done so. */
export const advanceClock = () => resets.forEach((reset) => reset());

export function freezeClock() {
  const now = freeze(Date.now);
  // A bound function prints as native code. Otherwise js/engine/clock.ts would take its path for fake timers.
  Date.now = now.bind(Date);
  performance.now = freeze(performance.now.bind(performance));
  globalThis.Date = new Proxy(Date, {
    construct: (target, args, subclass) => Reflect.construct(target, args.length > 0 ? args : [now()], subclass),
  });
  Date.prototype.constructor = Date;
}
