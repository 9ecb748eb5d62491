// Calls to Durable Objects: their limits, the latency between regions, and calls that are not delivered.
import { advanceClock } from "./clock.mjs";
import { addRoute, admitSubrequest, currentInvocation } from "./invocation.mjs";
import { sampleMemory } from "./memory.mjs";
import { settings } from "./settings.mjs";

/** The RPC method that receives a call together with its route. */
export const DELIVER = "deliverInProduction";
/** How often the runtime repeats an undelivered call, unless the stub's `retry` option says otherwise. */
const RUNTIME_RETRIES = 4;

/** @typedef {{ name?: string, method: string, args: unknown[] }} Call */

let fault = { remaining: 0, dropped: 0, matches: (/** @type {Call} */ _call) => true };

/**
 * Leaves this isolate's next attempts to call an object undelivered, as when the object moves. Replaces an earlier fault.
 * @param {number} attempts The runtime's retries count too.
 * @param {(call: Call) => boolean} [matches]
 * @returns {{ remaining: number, dropped: number }} Live counters.
 */
export const dropCalls = (attempts, matches = () => true) => (fault = { remaining: attempts, dropped: 0, matches });

/** @type {(call: Call, retries: number) => boolean} */
function isDelivered(call, retries) {
  if (fault.remaining === 0 || !fault.matches(call)) return true;
  const dropped = Math.min(fault.remaining, retries + 1);
  fault.remaining -= dropped;
  fault.dropped += dropped;
  return dropped <= retries;
}

/** @type {Map<string, string>} */
const regions = new Map();

/** @type {(id: unknown, preferred: string) => string} An object stays in the region where it was created. */
function locate(id, preferred) {
  if (settings.regionLatencyMs === 0) return preferred;
  if (!regions.has(String(id))) regions.set(String(id), preferred);
  return regions.get(String(id));
}

/** @type {(from: string, to: string) => number} */
function latencyBetween(from, to) {
  const { regionLatencyMs } = settings;
  if (from === to) return 0;
  return typeof regionLatencyMs === "number" ? regionLatencyMs : (regionLatencyMs[from] ?? 0);
}

/** @type {(send: () => Promise<unknown>, latencyMs: number) => Promise<unknown>} */
async function crossRegions(send, latencyMs) {
  const travel = () => scheduler.wait(latencyMs / 2);
  await travel();
  return send().finally(travel);
}

/**
 * @param {DurableObjectStub} stub
 * @param {DurableObjectNamespaceGetDurableObjectOptions} [options]
 */
export function wrapStub(stub, options) {
  const caller = currentInvocation();
  const route = { depth: caller.depth + 1, region: locate(stub.id, options?.locationHint ?? caller.region) };
  let disconnection;

  /** @type {(method: string, args: any[]) => Promise<unknown>} */
  function call(method, args) {
    try {
      admitSubrequest(method, route.depth);
    } catch (error) {
      return Promise.reject(error);
    }
    if (
      !disconnection &&
      !isDelivered({ name: stub.name, method, args }, options?.retry?.maxRetries ?? RUNTIME_RETRIES)
    )
      disconnection = Object.assign(new Error("Network connection lost."), { retryable: true });
    if (disconnection) return Promise.reject(disconnection);
    sampleMemory();
    const send = () =>
      method === "fetch" ? stub.fetch(addRoute(route, ...args)) : stub[DELIVER](route, method, ...args);
    const latencyMs = latencyBetween(caller.region, route.region);
    const result = latencyMs > 0 ? crossRegions(send, latencyMs) : send();
    // The caller gets the runtime's own promise, which supports pipelining.
    result.then(sampleMemory, advanceClock);
    return result;
  }

  return new Proxy(stub, {
    get(_, key) {
      const value = stub[key];
      if (typeof value !== "function" || key === "constructor") return value;
      const isBuiltIn = Object.getPrototypeOf(value) === Function.prototype;
      return isBuiltIn && key !== "fetch" ? value.bind(stub) : (...args) => call(key, args);
    },
  });
}
