// The parts of Cloudflare's types that a CacheletObject uses.
import type { ObjectStorage } from "../../storage/durable-object.js";

/** The members of a Durable Object's `ctx` that Cachelet uses. */
export interface ObjectContext {
  readonly id: unknown;
  readonly storage: ObjectStorage & { getAlarm(): Promise<number | null>; setAlarm(at: number): Promise<void> };
  blockConcurrencyWhile<T>(work: () => Promise<T>): Promise<T>;
  acceptWebSocket(socket: unknown, tags?: string[]): void;
  getWebSockets(tag?: string): unknown[];
  abort(why?: string): void;
}

/** Resolves when Cloudflare has committed the object's writes so far. */
export const committed = async ({ storage }: ObjectContext): Promise<void> =>
  (storage as { sync?(): Promise<void> }).sync?.();
