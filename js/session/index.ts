// `cachelet/session`: one user's session in a database that browser tabs share.
import { createCache } from "../cache/index.js";
import type { AsyncClient } from "../index.js";
import { SessionManager } from "./manager.js";
import { checkSessionsOptions } from "./options.js";
import { clearsOf } from "./scope.js";
import { tabId } from "./tab.js";
import type { Sessions, SessionsOptions } from "./types.js";

export * from "../client/errors.js";
export type { Duration } from "../errors/duration.js";
export type { Session, Sessions, SessionsOptions, SessionState, SessionWarning, SignInOptions } from "./types.js";

type SharedClient = AsyncClient & { wipe(): Promise<void> };

/**
 * Manages the session of the signed-in user, for all tabs. Sessions own the whole database: signing in, signing out
 * and expiry erase all of it. If the session has expired since the last visit, it is erased before this resolves.
 *
 * @example
 * const sessions = await openSessions(openShared("app", { storage: indexedDB("app") }), { idleTimeout: "15m" });
 * const session = await sessions.signIn("ada");
 * await session.db.hincrby("cart", "tea", 1);
 * await session.signOut();
 */
export async function openSessions<Data = undefined>(
  shared: SharedClient | Promise<SharedClient>,
  options: SessionsOptions = {},
): Promise<Sessions<Data>> {
  // Invalid options must not turn a failure to open into an unhandled rejection.
  Promise.resolve(shared).catch(() => {});
  checkSessionsOptions(options);
  const db = await shared;
  if (typeof db?.wipe !== "function" || !clearsOf(db))
    throw new TypeError("openSessions() needs a client from openShared() of cachelet/tabs or cachelet/slim/tabs");
  // This checks the cache's options before anyone signs in.
  createCache(db, options.cache);
  const manager = new SessionManager<Data>(db, options, await tabId());
  try {
    await manager.start();
  } catch (error) {
    manager.close();
    throw error;
  }
  return manager;
}
