// Reads the session's keys from the leader, or from the store's summary while there is no engine.
import type { StartupAccess, StringValues } from "../client/core/endpoint.js";
import type { AsyncClient } from "../index.js";
import type { Reply } from "../resp/codec.js";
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
    let early: Promise<void> | undefined;
    const useReply = (reply: Reply): void => resolve(contentsOf(reply as (string | null)[]));
    const useSummary = (): void => {
      const summary = startup.values;
      if (summary) resolve({ ...contentsOf(STATE_KEYS.map((key) => summary[key])), summary });
      else early = startup.runEarly(["MGET", ...STATE_KEYS])?.then(useReply, () => {});
    };
    useSummary();
    if (startup.values) return;
    const stop = startup.watch(STATE_KEYS, useSummary);
    const fail = async (error: unknown) => (await early, reject(error));
    void fromLeader().then(resolve, fail).finally(stop);
  });
}
