// @ts-check
// Tests a solution to a coding challenge. Only its behavior counts: the source is read only to explain a failure.
import { blameAwait } from "./awaits.js";
import { cacheAside, stampede } from "./caching.js";
import { Failure } from "./failure.js";
import { lock } from "./lock.js";
import { queue } from "./queue.js";
import { rateLimiter } from "./rate-limiter.js";
import { Simulation } from "./simulation.js";

/**
 * @typedef {object} Scenario
 * @property {string} name
 * @property {(simulation: Simulation, point: number) => Promise<void>} run A scenario that injects a fault is repeated
 *   with `point` = 1, 2, 3…, until the fault lies beyond the solution's last command.
 * @typedef {{ services: string[], scenarios: Scenario[] }} Challenge
 * @typedef {{ name: string, failure?: Failure, events: import("./trace.js").TraceEvent[] }} Verdict
 */

const MAX_FAULT_POINTS = 40;

/** @type {Record<string, Challenge>} */
export const CHALLENGES = { "cache-aside": cacheAside, stampede, "rate-limiter": rateLimiter, lock, queue };

/**
 * Yields the verdict of each scenario, up to the first that fails. Throws if the source has a syntax error.
 * @param {Challenge} challenge
 * @param {string} source
 * @param {(isQuiet: boolean) => import("../code/sandbox.js").Sandbox} startSandbox The output of a quiet one is not shown.
 * @param {() => import("../learn/world.js").World} createWorld
 * @returns {AsyncGenerator<Verdict>}
 */
export async function* judge({ scenarios, services }, source, startSandbox, createWorld) {
  let sandboxes = [startSandbox(false), startSandbox(false)];

  /** @type {(scenario: Scenario, code: string, point?: number) => Promise<Verdict>} */
  const test = async ({ name, run }, code, point = 1) => {
    const world = createWorld();
    const simulation = new Simulation(world, sandboxes, code);
    const { events } = simulation.trace;
    try {
      if (point > MAX_FAULT_POINTS)
        throw new Failure(`One call needs ${MAX_FAULT_POINTS} commands or more. Use fewer.`);
      await run(simulation, point);
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      return { name, events, failure: error };
    } finally {
      world.close();
    }
    if (!simulation.hasFaulted) return { name, events };
    // The last run has no fault, so the one before it shows better what a passed test was about.
    const next = await test({ name, run }, code, point + 1);
    return next.failure || next.events.some(({ kind }) => /crash|stall|eviction/.test(kind)) ? next : { name, events };
  };

  /** @type {(scenario: Scenario, failure: Failure) => Promise<string | undefined>} */
  const findForgottenAwait = (scenario, failure) =>
    blameAwait(source, services, failure, async (code) => {
      // The failed run may have ended a worker, or left global variables in it.
      for (const sandbox of sandboxes) sandbox.stop();
      sandboxes = [startSandbox(true), startSandbox(true)];
      try {
        return (await test(scenario, code)).failure;
      } catch (error) {
        // Some places, such as a constructor, do not allow await.
        if (error instanceof SyntaxError) return failure;
        throw error;
      }
    });

  try {
    for (const scenario of scenarios) {
      const verdict = await test(scenario, source);
      const { failure } = verdict;
      if (failure) failure.cause = (await findForgottenAwait(scenario, failure)) ?? failure.cause;
      yield verdict;
      if (failure) return;
    }
  } finally {
    for (const sandbox of sandboxes) sandbox.stop();
  }
}
