// The Web Lock that says whether an IndexedDB store has an owner. It ends with the tab or worker that holds it.
import { takenError } from "./browser.js";
import { failure } from "./indexeddb-connection.js";
import { withTimeout } from "./stalls.js";

/** A Web Lock that is held. */
export interface Held {
  /** Gives it back; others can have it when that is done. */
  release(): Promise<void>;
  /** Another stole it. */
  readonly stolen: Promise<void>;
}

/** The lock of a database; undefined where there are none. */
export async function claim(name: string, description: string, takeOver: boolean): Promise<Held | undefined> {
  const locks = (globalThis.navigator as Navigator | undefined)?.locks;
  if (!locks) return undefined;
  const granted = new Promise<Held>((resolve, reject) => {
    let steal: () => void;
    const stolen = new Promise<void>((settle) => (steal = settle));
    const over = locks
      .request(name, takeOver ? { steal: true } : { ifAvailable: true }, (lock) => {
        if (!lock)
          return reject(takenError(description, "Close it there, or use openShared() from cachelet/tabs in every tab"));
        return new Promise<void>((free) => {
          const release = async () => {
            free();
            // Browsers keep locks in a process of their own: when it has answered this, it has heard that.
            const confirmed = over.then(() => locks.query());
            // If the lock is still held after all, the next open reports that.
            await withTimeout("release the lock", confirmed).catch(() => {});
          };
          resolve({ release, stolen });
        });
      })
      .catch((error: unknown) => {
        steal();
        reject(failure(description, error));
      });
  });
  // The request is not repeated, because a second one would find the lock held by the first.
  return withTimeout("respond to the lock request", granted).catch((error: unknown) => {
    granted.then((late) => late.release()).catch(() => {});
    throw failure(description, error);
  });
}
