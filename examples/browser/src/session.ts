// The database and the session that all tabs share. They are opened once, on first use.
import { openSessions, type Session } from "cachelet/session";
import { openSharedLazy, type Shared } from "cachelet/slim/tabs";
import { indexedDB } from "cachelet/storage/indexeddb";
import { api, ApiError } from "./api.ts";

export type ShopSession = Session<{ token: string }>;

async function open() {
  const opening: Promise<Shared> = openSharedLazy("shop", {
    storage: indexedDB("shop"),
    // Signing in again is better than an app that cannot start.
    recover: "empty",
    // The session ends by itself. This only lets the sign-in form explain why.
    onCleared: async ({ reason }) => reason !== "wiped" && (await opening).set("notice", reason),
  });
  // Raise the version when a deploy changes the shape of a cached value.
  const cache = { ttl: "5m", version: 1 } as const;
  return {
    sessions: await openSessions<{ token: string }>(opening, { absoluteTimeout: "8h", cache }),
    db: await opening,
  };
}

let starting: ReturnType<typeof open> | undefined;

/** Does not wait for the engine, which downloads in the background. Call it only in the browser, as in an effect. */
export const start = () => (starting ??= open());

export async function signIn(name: string, idleSeconds: number) {
  const data = await api<{ token: string }>("POST", "/sign-in", { body: { name } });
  const { sessions } = await start();
  await sessions.signIn(name, { data, idleTimeout: idleSeconds * 1000 });
}

export async function signOut(session: ShopSession) {
  // Erase first, so that signing out also works offline.
  await session.signOut();
  const { db } = await start();
  await api("POST", "/sign-out", session.data).catch(() => db.set("notice", "unconfirmed"));
}

export function fetchAsUser<T>(session: ShopSession, path: string): Promise<T> {
  return api<T>("GET", path, session.data).catch(async (error) => {
    if (error instanceof ApiError && error.status === 401) await session.signOut("rejected");
    throw error;
  });
}
