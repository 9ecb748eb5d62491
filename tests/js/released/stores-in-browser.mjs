// Restores and checks released stores in a browser. The page also starts this script as a worker, which OPFS requires.
import { indexedDB } from "cachelet/storage/indexeddb";
import { opfs } from "cachelet/storage/opfs";
import { unpacked } from "../../released/steps.mjs";
import { verifyStore } from "./verify-store.mjs";

async function verify(adapter, expected) {
  const module = await WebAssembly.compileStreaming(fetch("/cachelet.wasm"));
  return verifyStore(() => adapter("released"), expected, { module });
}

async function verifyIndexedDB({ dump, expected }) {
  await new Promise((resolve, reject) => {
    const request = window.indexedDB.open(dump.database, dump.version);
    request.onupgradeneeded = () => {
      const objects = request.result.createObjectStore(dump.store);
      for (const [key, record] of dump.records) objects.put(unpacked(record), key);
    };
    request.onsuccess = () => resolve(request.result.close());
    request.onerror = () => reject(request.error);
  });
  return verify(indexedDB, expected);
}

async function verifyOpfs({ dump, expected }) {
  const directory = await (await navigator.storage.getDirectory()).getDirectoryHandle("released", { create: true });
  for (const [name, record] of dump.records) {
    // The global keeps the handle from the garbage collector, as js/storage/opfs.ts does.
    const file = await (globalThis.opening = await directory.getFileHandle(name, {
      create: true,
    })).createSyncAccessHandle();
    file.write(unpacked(record), { at: 0 });
    file.close();
  }
  return verify(opfs, expected);
}

const verifyInWorker = (input) =>
  new Promise((resolve, reject) => {
    const worker = new Worker(import.meta.url, { type: "module" });
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = ({ message }) => reject(new Error(message));
    worker.postMessage(input);
  });

if ("window" in globalThis) {
  window.page = (kind, input) => (kind === "opfs" ? verifyInWorker(input) : verifyIndexedDB(input));
} else {
  self.onmessage = async ({ data }) => postMessage(await verifyOpfs(data).catch((error) => [String(error.stack)]));
}
