// A page that loads its engine as an application does, and can open any build: current, slim or released.
import { open } from "cachelet";
import { createCache } from "cachelet/cache";
import { liveKey, liveWrap } from "cachelet/live";
import * as slim from "cachelet/slim/tabs";
import { indexedDB } from "cachelet/storage/indexeddb";
import * as full from "cachelet/tabs";

const builds = {
  full: () => ({ ...full, indexedDB }),
  slim: () => ({ ...slim, indexedDB }),
  "7b237e98": () => import(new URL("/app/7b237e98.js", location.href).href),
};

/** The reasons that `onCleared` has received. */
window.cleared = [];
/** The values that live stores still had at those times. */
window.shownWhenCleared = [];

function onCleared({ reason }) {
  window.cleared.push(reason);
  window.shownWhenCleared.push(...(window.shown?.().filter(Boolean) ?? []));
}

window.openBuild = async (name, { build = "full", store = name, ...options } = {}) => {
  const { openShared, indexedDB } = await builds[build]();
  return openShared(name, { storage: indexedDB(store, { durability: "relaxed" }), onCleared, ...options });
};

window.join = async (name, options) => void (window.db = await window.openBuild(name, options));

window.openPlain = async (name, options) => void (window.db = await open({ storage: indexedDB(name), ...options }));

window.outcome = (promise) =>
  promise.then(
    (value) => ({ value }),
    (error) => ({ error: error.name, message: error.message }),
  );

window.call = (...args) => window.outcome(window.db.call(...args));

/** The kinds of the messages that this page has sent to the leader or to followers. */
window.sent = [];
const { postMessage } = BroadcastChannel.prototype;
BroadcastChannel.prototype.postMessage = function (message) {
  if (Array.isArray(message)) window.sent.push(message[0]);
  postMessage.call(this, message);
};

/** Reads a key until the reply comes from the cache, and returns it. */
window.readCached = async (key) => {
  for (let tries = 0; tries < 500; tries++) {
    const before = window.sent.length;
    const value = await window.db.get(key);
    if (window.sent.length === before) return value;
  }
  throw new Error(`${key} is never cached`);
};

/** A busy machine can pause any tab for so long that followers replace it. With a slow clock, this one does not. */
const realNow = performance.now.bind(performance);
window.setClockRate = (rate) => {
  const [start, realStart] = [performance.now(), realNow()];
  performance.now = () => start + (realNow() - realStart) * rate;
};
window.setClockRate(1 / 10);

/** Moves this page's clock forward. */
window.advanceClock = (ms) => {
  const { now } = performance;
  performance.now = () => now() + ms;
};

/** Everything in a database's IndexedDB store, as one string. */
window.storedText = async (name) => {
  const result = (request) =>
    new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
  const db = await result(window.indexedDB.open(`cachelet:${name}`));
  const objects = await result(db.transaction("objects").objectStore("objects").getAll());
  db.close();
  return objects.map((object) => (object instanceof Uint8Array ? new TextDecoder().decode(object) : "")).join("");
};

/**
 * Hides the outcome of the next write of a log piece, so that this page stores nothing more. That write is committed or
 * aborted. `window.isStalled` is set once it has ended.
 */
window.stallNextWrite = (commits) => {
  const { put } = IDBObjectStore.prototype;
  const { commit } = IDBTransaction.prototype;
  const { transaction } = IDBDatabase.prototype;
  let stalled;
  const hide = (event) => {
    if (event.currentTarget !== stalled) return;
    event.stopImmediatePropagation();
    window.isStalled = true;
  };
  window.isStalled = false;
  // Chromium calls a transaction's listeners in the order of registration, even capturing ones.
  IDBDatabase.prototype.transaction = function (...args) {
    const created = transaction.apply(this, args);
    for (const type of ["complete", "abort", "error"]) created.addEventListener(type, hide);
    return created;
  };
  IDBObjectStore.prototype.put = function (value, key) {
    if (key.startsWith("log/")) stalled ??= this.transaction;
    return put.call(this, value, key);
  };
  IDBTransaction.prototype.commit = function () {
    if (this === stalled && !commits) this.abort();
    else commit.call(this);
  };
};

Object.assign(window, { createCache, liveKey, liveWrap, indexedDBStorage: indexedDB });
