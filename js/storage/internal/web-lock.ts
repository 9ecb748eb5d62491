// The Web Lock that marks the owner of an IndexedDB store. It is released when its tab or worker closes.
import { withStallTimeout } from "../../timing/stalls.js";
import { takenError } from "./browser.js";
import { failure } from "./indexeddb-connection.js";

/** How long a request waits for a lock that is held. */
const WAIT_MS = 500;

/** A Web Lock that is held. */
export interface Held {
  /** Releases the lock. Resolves when others can acquire it. */
  release(): Promise<void>;
  /** Resolves if another tab or worker steals the lock. */
  readonly stolen: Promise<void>;
}

/** Acquires the lock of a database. Returns undefined if Web Locks are unavailable. */
export async function claim(name: string, description: string, takeOver: boolean): Promise<Held | undefined> {
  const locks = (globalThis.navigator as Navigator | undefined)?.locks;
  if (!locks) return undefined;
  const granted = new Promise<Held>((resolve, reject) => {
    const { promise: stolen, resolve: steal } = Promise.withResolvers<void>();
    const hold = () =>
      new Promise<void>((free) => {
        const release = async () => {
          free();
          // Browsers manage locks in another process. Its answer to a query shows that it has handled the release.
          const confirmed = over.then(() => locks.query());
          // If the lock is still held after all, the next open reports that.
          await withStallTimeout("release the lock", confirmed).catch(() => {});
        };
        resolve({ release, stolen });
      });
    // A page in the back/forward cache keeps its lock. Chromium 148 discards that page only for a request that waits.
    const wait = () =>
      locks.request(name, { signal: AbortSignal.timeout(WAIT_MS) }, hold).catch(() => {
        steal();
        reject(takenError(description, "Close it there, or use openShared() from cachelet/tabs in every tab"));
      });
    const over: Promise<unknown> = locks
      .request(name, takeOver ? { steal: true } : { ifAvailable: true }, (lock) => (lock ? hold() : wait()))
      .catch((error: unknown) => {
        steal();
        reject(failure(description, error));
      });
  });
  // The request is not repeated, because a second one would find the lock held by the first.
  return withStallTimeout("respond to the lock request", granted).catch((error: unknown) => {
    granted.then((late) => late.release()).catch(() => {});
    throw failure(description, error);
  });
}
