// @ts-check
// Tests a solution to a coding challenge. Only its behavior counts: the source is never inspected.
import { cacheAside, stampede } from "./caching.js";
import { lock } from "./lock.js";
import { queue } from "./queue.js";
import { rateLimiter } from "./rate-limiter.js";
import { Failure, Simulation } from "./simulation.js";

/**
 * @typedef {object} Scenario
 * @property {string} name
 * @property {(simulation: Simulation, point: number) => Promise<void>} run A scenario that injects a fault is repeated
 *   with `point` = 1, 2, 3…, until the fault lies beyond the solution's last command.
 * @typedef {{ services: string[], scenarios: Scenario[] }} Challenge
 * @typedef {{ name: string, failure?: string, scene: import("../flow/scene.js").Scene }} Verdict
 */

const MAX_FAULT_POINTS = 40;

/** @type {Record<string, Challenge>} */
export const CHALLENGES = { "cache-aside": cacheAside, stampede, "rate-limiter": rateLimiter, lock, queue };

/**
 * Yields the verdict of each scenario, up to the first that fails.
 * @param {Challenge} challenge
 * @param {string} source
 * @param {() => import("../code/sandbox.js").Sandbox} startSandbox
 * @param {() => import("../learn/world.js").World} createWorld
 * @returns {AsyncGenerator<Verdict>}
 */
export async function* judge({ scenarios }, source, startSandbox, createWorld) {
  const sandboxes = [startSandbox(), startSandbox()];

  /** @type {(scenario: Scenario, point: number) => Promise<Verdict>} */
  const test = async ({ name, run }, point) => {
    const world = createWorld();
    const simulation = new Simulation(world, sandboxes, source);
    const scene = Object.assign(simulation.scene, { title: name });
    try {
      if (point > MAX_FAULT_POINTS)
        throw new Failure(`One call needs ${MAX_FAULT_POINTS} commands or more. Use fewer.`);
      await run(simulation, point);
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      return { name, scene, failure: error.message };
    } finally {
      world.close();
    }
    return simulation.hasFaulted ? test({ name, run }, point + 1) : { name, scene };
  };

  try {
    for (const scenario of scenarios) {
      const verdict = await test(scenario, 1);
      yield verdict;
      if (verdict.failure) return;
    }
  } finally {
    for (const sandbox of sandboxes) sandbox.stop();
  }
}
