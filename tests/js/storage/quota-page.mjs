// The page of tests/browser/quota.test.mjs. For OPFS, it runs again as a worker.
import { open } from "cachelet";
import { open as openSlim } from "cachelet/slim";
import { openShared as openSlimShared } from "cachelet/slim/tabs";
import { indexedDB } from "cachelet/storage/indexeddb";
import { opfs } from "cachelet/storage/opfs";
import { openShared } from "cachelet/tabs";

let db;
let worker;
let errorName = "QuotaExceededError";

/** Random bytes, because both the engine and browsers compress values. */
function bytesOf(length) {
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length; at += 65_536) crypto.getRandomValues(bytes.subarray(at, at + 65_536));
  return bytes;
}

const request = (pending) =>
  new Promise((resolve, reject) => {
    pending.addEventListener("success", () => resolve(pending.result));
    pending.addEventListener("error", () => reject(pending.error));
  });

const { add: addKey } = IDBObjectStore.prototype;

/** Makes the transaction fail a moment later, as a browser does. */
function overQuota() {
  const { transaction } = this;
  if (Object.hasOwn(transaction, "error")) return;
  Object.defineProperties(transaction, {
    error: { value: new DOMException("full", errorName) },
    commit: { value() {} },
  });
  this.count().addEventListener("success", () => transaction.abort());
}

const methods = {
  /** Every write of the adapter adds a key, unless it only deletes. */
  refuseKeys(refuses) {
    IDBObjectStore.prototype.add = refuses ? overQuota : addKey;
  },
  /** Counts the deletions that a store reports after it has failed to take its turn. */
  async falseDeletions() {
    methods.refuseKeys(true);
    const store = await indexedDB("quota").open({ takeOver: true });
    let count = 0;
    store.onEmptied(() => count++);
    // Chromium can report a full store in this way too, which also means that the connection may be closed.
    errorName = "InvalidStateError";
    await store.write([{ kind: "put", name: "object", bytes: bytesOf(1) }], true).catch(() => {});
    await store.present();
    await store.close();
    return count;
  },
  async objects() {
    const store = await request(globalThis.indexedDB.open("cachelet:quota"));
    const names = request(store.transaction("objects").objectStore("objects").getAllKeys(IDBKeyRange.lowerBound("a")));
    store.close();
    return names;
  },
  async open({ kind, slim, config, refusesKeys = false }) {
    methods.refuseKeys(refusesKeys);
    const module = await WebAssembly.compileStreaming(fetch(slim ? "/slim.wasm" : "/cachelet.wasm"));
    const storage = kind === "opfs" ? opfs("quota") : indexedDB("quota");
    const options = { module, storage, config: { appendfsync: "always", ...config } };
    db =
      kind === "shared"
        ? await (slim ? openSlimShared : openShared)("quota", options)
        : (await (slim ? openSlim : open)(options)).asyncClient();
    return "OK";
  },
  /** Wipes the database, and returns the names of the IndexedDB databases that this deleted. */
  async deletedByWipe() {
    const { deleteDatabase } = IDBFactory.prototype;
    const names = [];
    IDBFactory.prototype.deleteDatabase = function (name) {
      names.push(name);
      return deleteDatabase.call(this, name);
    };
    await db.wipe();
    return names;
  },
  wipe: () => db.wipe().then(() => "OK"),
  call: (...args) => db.call(...args),
  set: (key, size, ...rest) => db.call("SET", key, bytesOf(size), ...rest),
  /** Returns the number of keys that were stored, and the error of the next one. */
  async fill(size, most, ...rest) {
    for (let count = 0; count < most; count++) {
      const reply = await attempt("set", `key:${count}`, size, ...rest);
      if (reply !== "OK") return [count, reply];
    }
    return [most, ""];
  },
  skipTime(milliseconds) {
    const { now } = Date;
    Date.now = () => now() + milliseconds;
  },
  /** Fills the quota with another database. */
  async occupy() {
    const opening = globalThis.indexedDB.open("other");
    opening.addEventListener("upgradeneeded", () => opening.result.createObjectStore("o", { autoIncrement: true }));
    const other = await request(opening);
    const add = (size) =>
      new Promise((resolve) => {
        const transaction = other.transaction("o", "readwrite");
        transaction.addEventListener("complete", () => resolve(true));
        transaction.addEventListener("abort", () => resolve(false));
        // Firefox allows only deletions in the transaction after a quota error.
        if (transaction.mode === "cleanup") resolve(add(size));
        else transaction.objectStore("o").add(bytesOf(size));
      });
    for (const size of [100_000, 4000, 100, 0]) for (let count = 0; count < 100 && (await add(size)); count++);
    other.close();
  },
  vacate: () => request(globalThis.indexedDB.deleteDatabase("other")),
};

async function attempt(method, ...args) {
  try {
    return await methods[method](...args);
  } catch (error) {
    return `${error.name}: ${error.message}`;
  }
}

if (globalThis.document) {
  globalThis.ask = (method, ...args) => {
    if (args[0]?.kind === "opfs") worker = new Worker("/page.js", { type: "module" });
    if (!worker) return attempt(method, ...args);
    const { port1, port2 } = new MessageChannel();
    worker.postMessage([method, ...args], [port2]);
    port1.start();
    return new Promise((resolve) => port1.addEventListener("message", ({ data }) => resolve(data)));
  };
} else addEventListener("message", async ({ data, ports: [port] }) => port.postMessage(await attempt(...data)));
