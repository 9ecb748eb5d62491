// Reads the session's keys from the leader, or from the store's summary while there is no engine.
import type { StartupAccess, StringValues } from "../client/core/endpoint.js";
import type { AsyncClient } from "../index.js";
import { pendingActivity } from "./activity.js";
import { type Contents, contentsOf, STATE_KEYS } from "./record.js";

export interface Reading extends Contents {
  /** Set if the contents are from the summary. */
  readonly summary?: StringValues;
}

export async function readContents(db: AsyncClient, startup: StartupAccess | undefined): Promise<Reading> {
  const { stored, ...rest } = await readKeys(db, startup);
  return { ...rest, stored: stored && { ...stored, pendingAt: pendingActivity(stored.record.id) } };
}

/** Uses whichever is available first. */
function readKeys(db: AsyncClient, startup: StartupAccess | undefined): Promise<Reading> {
  const fromLeader = () => db.mget(STATE_KEYS).then(contentsOf);
  if (!startup) return fromLeader();
  return new Promise((resolve, reject) => {
    const useSummary = (): void => {
      const summary = startup.values;
      if (summary) resolve({ ...contentsOf(STATE_KEYS.map((key) => summary[key])), summary });
    };
    if (startup.values) return useSummary();
    const stop = startup.watch(STATE_KEYS, useSummary);
    void fromLeader().then(resolve, reject).finally(stop);
  });
}
