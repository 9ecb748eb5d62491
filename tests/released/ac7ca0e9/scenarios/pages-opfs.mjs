// The stores of pages.mjs in OPFS. The page also starts this script as a worker, which OPFS requires.
import { loadEngine } from "cachelet";
import { opfs } from "cachelet/storage/opfs";
import { packed } from "../../653a8b7/fill.mjs";
import { unpacked } from "../../steps.mjs";
import { createStores, verifyStores } from "./pages.mjs";

const directoryOf = async (name) => (await navigator.storage.getDirectory()).getDirectoryHandle(name, { create: true });

async function dump(name) {
  const records = [];
  for await (const [file, handle] of await directoryOf(name)) {
    records.push([file, packed(new Uint8Array(await (await handle.getFile()).arrayBuffer()))]);
  }
  return records;
}

async function restore(name, records) {
  const directory = await directoryOf(name);
  for (const [file, record] of records) {
    // The global keeps the handle from the garbage collector, as js/storage/opfs.ts does.
    const handle = await (globalThis.opening = await directory.getFileHandle(file, { create: true })).createSyncAccessHandle();
    handle.write(unpacked(record), { at: 0 });
    handle.close();
  }
}

async function run(action, ...args) {
  const host = { storage: opfs, dump, restore, options: { module: await loadEngine("/cachelet.wasm") } };
  return { create: createStores, verify: verifyStores }[action](host, ...args);
}

if ("window" in globalThis) {
  window.page = (...args) =>
    new Promise((resolve, reject) => {
      const worker = new Worker(import.meta.url, { type: "module" });
      worker.addEventListener("message", ({ data }) => resolve(data));
      worker.addEventListener("error", ({ message }) => reject(new Error(message)));
      worker.postMessage(args);
    });
} else {
  self.addEventListener("message", ({ data }) => run(...data).then(postMessage, reportError));
}
