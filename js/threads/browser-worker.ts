// The entry point of a `cachelet/cluster` worker in browsers.
import { openStored } from "../client/open.js";
import { indexedDB as databaseIn } from "../storage/indexeddb.js";
import { checkParts, partOf } from "./index.js";
import { type FromThread, host, type ToThread } from "./thread.js";

/** The members of a dedicated worker's global scope that this file uses. */
const scope = globalThis as unknown as {
  postMessage(message: FromThread): void;
  onmessage: (event: MessageEvent<ToThread>) => void;
};

const take = host(
  (message) => scope.postMessage(message),
  async ({ module, config, memoryLimit, storage, part, parts }) => {
    if (storage === undefined) return openStored(module, { config, memoryLimit });
    const prefix = `cachelet:${storage}/`;
    const names = (await indexedDB.databases()).flatMap(({ name }) =>
      name?.startsWith(prefix) ? [name.slice(prefix.length)] : [],
    );
    checkParts(names, parts, storage);
    return openStored(module, { config, memoryLimit, storage: databaseIn(`${storage}/${partOf(part, parts)}`) });
  },
);
scope.onmessage = ({ data }) => take(data);
