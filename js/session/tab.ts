// Identifies a browser tab. sessionStorage keeps the ID across reloads, but a duplicated tab gets a copy of it. A page
// therefore holds a Web Lock on its ID, and takes a new ID if another page holds that lock.
import { withStallTimeout } from "../timing/stalls.js";

const STORAGE_KEY = "cachelet:tab";

let identifying: Promise<string> | undefined;

export const tabId = (): Promise<string> =>
  (identifying ??= withStallTimeout("respond to the lock request", identify()).catch(() => crypto.randomUUID()));

/** Frames share their tab's sessionStorage, so each has a key with its position. */
function storageKey(frame: Window): string {
  if (frame.parent === frame) return STORAGE_KEY;
  return `${storageKey(frame.parent)}:${Array.prototype.indexOf.call(frame.parent, frame)}`;
}

async function identify(): Promise<string> {
  try {
    const key = storageKey(window);
    let id = sessionStorage.getItem(key);
    if (id === null || !(await lock(id))) await lock((id = crypto.randomUUID()));
    sessionStorage.setItem(key, id);
    addEventListener("pageshow", (event) => void (event.persisted && lock(id)));
    return id;
  } catch {
    // Workers have no sessionStorage, and a page may be denied access to it.
    return crypto.randomUUID();
  }
}

/** Takes the lock if it is free. It is released on leaving, for the tab's next page and for the back/forward cache. */
function lock(id: string): Promise<boolean> {
  return new Promise((resolve) => {
    const hold = (granted: Lock | null) => {
      resolve(granted !== null);
      return granted && new Promise((release) => addEventListener("pagehide", release, { once: true }));
    };
    navigator.locks.request(`${STORAGE_KEY}:${id}`, { ifAvailable: true }, hold).catch(() => resolve(false));
  });
}
