// Finds a request's session among its cookies. A browser sends one for each domain and path with which it was set, and
// their order says nothing about which is current.
import { warnOnce } from "../../errors/options.js";
import { type Fields, MAX_IDS, type SessionStore } from "./session-store.js";

/** The result of looking up the request's cookies. */
export interface Lookup {
  /** The IDs in the cookies, whether or not they have sessions. */
  readonly ids: readonly string[];
  /** When the lookup began, in milliseconds since 1970. */
  readonly startedAt: number;
  /** The only live session among them, with its remaining lifetime in milliseconds. */
  readonly session?: { readonly id: string; readonly fields: Fields; readonly ttl: number };
  /** The IDs that may be live, if there are several. None of them counts, because one may have been planted. */
  readonly ambiguous?: readonly string[];
  /** Without a session, the IDs that have just been given a successor, whose cookie is on its way to the browser. */
  readonly justMoved?: readonly string[];
  /** Set if the database failed, so it is unknown whether the visitor has a session. */
  readonly failure?: { readonly error: unknown };
}

/** Never rejects, so that routes which do not use the session work without the database. */
export async function lookUp(store: SessionStore, ids: readonly string[]): Promise<Lookup> {
  const request = { ids, startedAt: Date.now() };
  if (ids.length > MAX_IDS) return { ...request, ambiguous: ids };
  try {
    const loaded = await Promise.all(ids.map(async (id) => ({ id, ...(await store.load(id)) })));
    const live = loaded.flatMap(({ id, fields, ttl }) => (fields ? [{ id, fields, ttl }] : []));
    if (live.length === 1) return { ...request, session: live[0]! };
    const justMoved = loaded.filter(({ isJustMoved }) => isJustMoved).map(({ id }) => id);
    return { ...request, ambiguous: live.map(({ id }) => id), justMoved };
  } catch (error) {
    warnOnce(`a session could not be loaded because of ${(error as Error).name}. Requests that use it fail`);
    return { ...request, failure: { error } };
  }
}
