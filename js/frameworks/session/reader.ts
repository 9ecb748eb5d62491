// Reads the session's keys from the leader, or from the store's summary while there is no engine.
import type { StartupAccess, StringValues } from "../../client/core/endpoint.js";
import type { AsyncClient } from "../../index.js";
import { type Contents, contentsOf, STATE_KEYS } from "./record.js";

export interface Reading extends Contents {
  /** Set if the contents are from the summary. */
  readonly summary?: StringValues;
}

/** Uses whichever is available first. */
export function readContents(db: AsyncClient, startup: StartupAccess | undefined): Promise<Reading> {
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
