// The part of a benchmark's Worker that workerd.mjs relies on. A request names an action, a target and the action's options.
import { counts, countsOf, meterStorage, takeCounts, untilIdle } from "../cloudflare/meter.mjs";

/**
 * @typedef {{ kind: string, name: string }} Target An object, by its class and its name.
 * @typedef {(env: object, target: any, options: any) => unknown} Action
 */

/** Applies to objects that start from now on. Metering costs CPU time, so it is off while that is measured. */
export let isMetered = false;

/** Adds the meter, and the methods that every benchmark needs, to an object's class. */
export const measurable = (Base) =>
  class extends Base {
    constructor(ctx, env) {
      counts.instances++;
      if (isMetered) meterStorage(ctx.storage);
      super(ctx, env);
    }
    size() {
      return this.ctx.storage.sql.databaseSize;
    }
    stop() {
      this.ctx.abort("stopped by the benchmark");
    }
  };

/** @param {Target} target */
export const stubOf = (env, { kind, name }) => env[kind].getByName(name);

/**
 * Returns the default export of a Worker with these actions, and the common ones.
 * @param {Record<string, Action>} actions
 */
export function workerOf(actions) {
  /** @type {Record<string, Action>} */
  const common = {
    nothing() {},
    meter: (_env, _target, { isOn }) => void (isMetered = isOn),
    counts: takeCounts,
    counted: (env, target, [action, options]) => countsOf(() => run(env, action, target, options)),
    idle: (_env, _target, { ms }) => untilIdle(ms),
    size: (env, target) => stubOf(env, target).size(),

    /** Discards an object's instance, as hibernation does. */
    stop: (env, target) =>
      stubOf(env, target)
        .stop()
        .catch(() => {}),
  };
  const run = (env, action, target, options) => (actions[action] ?? common[action])(env, target, options);
  return {
    async fetch(request, env) {
      try {
        return Response.json((await run(env, ...(await request.json()))) ?? null);
      } catch (error) {
        return new Response(error.stack, { status: 500 });
      }
    },
  };
}
