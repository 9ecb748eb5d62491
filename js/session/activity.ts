// The time of activity that no engine has stored yet. It is kept in localStorage, where other tabs and later visits
// find it, so that none of them erases the session of an active user.
export const PENDING_PREFIX = "cachelet:active-at:";

/** Workers have no localStorage, and a page's may be full or denied. The activity then counts in this tab only. */
const unshared = new Map<string, number>();

/** Returns 0 if the session has none. */
export function pendingActivity(id: string): number {
  try {
    const time = Number(localStorage.getItem(PENDING_PREFIX + id));
    return Math.max(Number.isSafeInteger(time) ? time : 0, unshared.get(id) ?? 0);
  } catch {
    return unshared.get(id) ?? 0;
  }
}

export function setPendingActivity(id: string, time: number): void {
  try {
    localStorage.setItem(PENDING_PREFIX + id, String(time));
  } catch {
    unshared.set(id, time);
  }
}

export function clearPendingActivity(id: string): void {
  unshared.delete(id);
  try {
    localStorage.removeItem(PENDING_PREFIX + id);
  } catch {
    // Without access, nothing was stored.
  }
}
