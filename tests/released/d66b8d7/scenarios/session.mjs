// A signed-in session of cachelet/session: its IndexedDB store, and the tab's ID in sessionStorage. Runs in a page.
import { loadEngine } from "cachelet";
import { openSessions } from "cachelet/session";
import { indexedDB } from "cachelet/storage/indexeddb";
import { openShared } from "cachelet/tabs";
import { comparison } from "../../05911d7/scenarios/shared.mjs";
import { dumpDatabases, restoreDatabases } from "./indexeddb.mjs";

async function withSessions(use) {
  const db = await openShared("app", { module: await loadEngine("/cachelet.wasm"), storage: indexedDB("app") });
  const sessions = await openSessions(db);
  try {
    return await use(sessions);
  } finally {
    sessions.close();
    await db.close();
  }
}

async function create() {
  const recorded = await withSessions(async (sessions) => {
    const options = { idleTimeout: "40000d", absoluteTimeout: "36500d", data: { since: new Date(5) } };
    const session = await sessions.signIn("ada", options);
    await session.db.set(session.tabKey("draft"), "text");
    await session.cache.set("profile", { name: "Ada" });
    return { id: session.id, expiresAt: sessions.get().expiresAt };
  });
  return { recorded, databases: await dumpDatabases(), tab: { ...sessionStorage } };
}

async function verify({ recorded, databases, tab }) {
  await restoreDatabases(databases);
  Object.assign(sessionStorage, tab);
  return withSessions(async (sessions) => {
    const { problems, same } = comparison();
    const { session, expiresAt } = sessions.get();
    if (!session) return ["nobody is signed in"];
    same("session", { id: session.id, expiresAt }, recorded);
    same("user and data", [session.user, session.data.since.getTime()], ["ada", 5]);
    same("tabKey", await session.db.get(session.tabKey("draft")), "text");
    same("cache", await session.cache.get("profile"), { name: "Ada" });
    same("signing in again", (await sessions.signIn("ada")).id, recorded.id);
    return problems;
  });
}

window.page = (action, ...args) => ({ create, verify })[action](...args);
