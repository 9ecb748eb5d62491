// Converts all IndexedDB databases of a page to JSON text and back.
import { packed } from "../../653a8b7/fill.mjs";
import { unpacked } from "../../steps.mjs";

const resultOf = (request) =>
  new Promise((resolve, reject) => {
    request.addEventListener("success", () => resolve(request.result));
    request.addEventListener("error", () => reject(request.error));
  });

function encode(_, value) {
  if (value instanceof Map) return { mapEntries: [...value] };
  return value instanceof Uint8Array ? packed(value) : value;
}

function decode(_, value) {
  if (value?.mapEntries) return new Map(value.mapEntries);
  return value?.base64 === undefined ? value : unpacked(value);
}

async function dumpStore(database, name) {
  const store = database.transaction(name).objectStore(name);
  const indexes = Array.from(store.indexNames, (index) => [index, store.index(index).keyPath]);
  const [keys, values] = await Promise.all([store.getAllKeys(), store.getAll()].map(resultOf));
  return { name, indexes, records: keys.map((key, index) => [key, values[index]]) };
}

export async function dumpDatabases() {
  const dumps = [];
  for (const { name, version } of await indexedDB.databases()) {
    const database = await resultOf(indexedDB.open(name));
    const stores = await Promise.all(Array.from(database.objectStoreNames, (store) => dumpStore(database, store)));
    dumps.push({ name, version, stores });
    database.close();
  }
  return JSON.stringify(dumps, encode);
}

function restoreStore(database, { name, indexes, records }) {
  const store = database.createObjectStore(name);
  for (const index of indexes) store.createIndex(...index);
  for (const [key, value] of records) store.put(value, key);
}

export async function restoreDatabases(text) {
  for (const { name, version, stores } of JSON.parse(text, decode)) {
    const request = indexedDB.open(name, version);
    request.addEventListener("upgradeneeded", () => stores.forEach((store) => restoreStore(request.result, store)));
    (await resultOf(request)).close();
  }
}
