// The page of session.test.mjs. It exposes the package to the tests, and has a clock that they can move.
import { liveKey, liveWrap } from "cachelet/live";
import { useKey, useSession, useWrap } from "cachelet/react";
import { openSessions } from "cachelet/session";
import { openShared, openSharedLazy } from "cachelet/slim/tabs";
import { indexedDB } from "cachelet/storage/indexeddb";
import { createElement, StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { queryClientOf } from "./tanstack-query.mjs";

const realNow = Date.now;
window.clockOffset = Number(new URLSearchParams(location.search).get("clock"));
Date.now = () => realNow() + window.clockOffset;

Object.assign(window, { liveKey, liveWrap, openSessions, openShared, queryClientOf, warnings: [], states: [] });

// A follower would download the engine in the background, and a running download prevents back/forward caching.
window.openDatabase = async (name) => {
  const module = await WebAssembly.compileStreaming(fetch("/slim.wasm"));
  return (window.isLazy ? openSharedLazy : openShared)(name, {
    module,
    storage: indexedDB(name, { durability: "relaxed" }),
  });
};

window.start = async ({ name, options }) => {
  const opening = window.openDatabase(name);
  window.sessions = await openSessions(opening, { onWarning: (warning) => window.warnings.push(warning), ...options });
  window.db = await opening;
  window.sessions.subscribe(({ session, checking }) => {
    window.session = session;
    window.states.push(`${session?.user ?? "nobody"}${checking ? "?" : ""}`);
  });
};

/** Resolves with the value, or with the name of the error. */
window.outcome = (promise) => promise.catch((error) => error.name);

window.render = () => {
  function Shop({ session }) {
    const cart = useKey(session.db, "cart");
    const { data } = useWrap(session.cache, "greeting", async () => `hello ${session.user}`);
    return `${data}, cart ${cart}`;
  }
  function App() {
    const { session } = useSession(window.sessions);
    return session ? createElement(Shop, { session }) : "signed out";
  }
  const root = createRoot(document.body.appendChild(document.createElement("div")));
  root.render(createElement(StrictMode, null, createElement(App)));
};

/** Whether any record of an IndexedDB database contains `text`. */
window.isStored = async (text) => {
  const result = (request) =>
    new Promise((resolve, reject) => {
      request.onsuccess = () => resolve(request.result);
      request.onerror = () => reject(request.error);
    });
  const records = [];
  for (const { name } of await window.indexedDB.databases()) {
    const db = await result(window.indexedDB.open(name));
    for (const store of db.objectStoreNames)
      records.push(...(await result(db.transaction(store).objectStore(store).getAll())));
    db.close();
  }
  return records.some((record) => ArrayBuffer.isView(record) && new TextDecoder().decode(record).includes(text));
};
