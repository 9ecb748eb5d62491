// Lets one generator serve both synchronous and asynchronous stores.
import type { Awaitable } from "../storage/adapter.js";

/** Work that yields the result of each store call, and is resumed with its awaited value. */
export type Steps<T> = Generator<Awaitable<unknown>, T, unknown>;

export const isPromise = (value: unknown): value is Promise<unknown> =>
  typeof (value as { then?: unknown } | undefined)?.then === "function";

/** Runs the steps synchronously. Throws a TypeError if the store returns a promise. */
export function now<T>(steps: Steps<T>): T {
  for (let step = steps.next(); ;) {
    if (step.done) return step.value;
    if (isPromise(step.value)) {
      step.value.catch(() => {});
      throw new TypeError("openSync() does not support asynchronous storage. Use open()");
    }
    step = steps.next(step.value);
  }
}

/** Runs the steps, and awaits any promises. With a synchronous store, they are done when this returns. */
export async function inTime<T>(steps: Steps<T>): Promise<T> {
  for (let step = steps.next(); ;) {
    if (step.done) return step.value;
    try {
      step = steps.next(isPromise(step.value) ? await step.value : step.value);
    } catch (error) {
      step = steps.throw(error);
    }
  }
}
