// A session that was signed in through openSharedLazy() before the engine arrived, so that only the store's summary has it.
// Runs in a page.
import { openSessions } from "cachelet/session";
import { indexedDB } from "cachelet/storage/indexeddb";
import { openSharedLazy } from "cachelet/tabs";
import { comparison } from "../../05911d7/scenarios/shared.mjs";
import { dumpDatabases, restoreDatabases } from "../../d66b8d7/scenarios/indexeddb.mjs";

/** Holds back the engine until the returned function is called. */
function delayEngine() {
  const { promise, resolve } = Promise.withResolvers();
  for (const name of ["compile", "compileStreaming"]) {
    const compile = WebAssembly[name];
    WebAssembly[name] = (source) => promise.then(() => compile(source));
  }
  return resolve;
}

const openLazily = () => openSessions(openSharedLazy("app", { storage: indexedDB("app") }));

async function create() {
  delayEngine();
  const sessions = await openLazily();
  const options = { idleTimeout: "40000d", absoluteTimeout: "36500d", data: { since: new Date(5) } };
  const { id } = await sessions.signIn("ada", options);
  const recorded = { id, expiresAt: sessions.get().expiresAt };
  return { recorded, databases: await dumpDatabases(), tab: { ...sessionStorage }, local: { ...localStorage } };
}

async function verify({ recorded, databases, tab, local }) {
  const { problems, same } = comparison();
  await restoreDatabases(databases);
  Object.assign(sessionStorage, tab);
  Object.assign(localStorage, local);
  const releaseEngine = delayEngine();
  const sessions = await openLazily();
  const { session, expiresAt } = sessions.get();
  if (!session) return ["nobody is signed in"];
  same("session", { id: session.id, expiresAt }, recorded);
  same("user and data", [session.user, session.data.since.getTime()], ["ada", 5]);
  releaseEngine();
  same("a command", await session.db.incr("visits"), 1);
  same("signing in again", (await sessions.signIn("ada")).id, recorded.id);
  sessions.close();
  return problems;
}

window.page = (action, ...args) => ({ create, verify })[action](...args);
