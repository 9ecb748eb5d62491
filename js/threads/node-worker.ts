// The entry point of a `cachelet/cluster` worker thread in Node and Deno.
import { existsSync, readdirSync } from "node:fs";
import { parentPort } from "node:worker_threads";
import { files } from "../storage/files.js";
import { checkParts, partOf } from "./index.js";
import { host } from "./thread.js";

const port = parentPort!;

const take = host(
  (message) => port.postMessage(message),
  async ({ module, config, memoryLimit, storage, part, parts }) => {
    const { open } = await ("Deno" in globalThis ? import("../platform/deno.js") : import("../platform/node.js"));
    if (storage === undefined) return open({ module, config, memoryLimit });
    if (existsSync(storage)) checkParts(readdirSync(storage), parts, storage);
    return open({ module, config, memoryLimit, storage: files(`${storage}/${partOf(part, parts)}`) });
  },
);
port.on("message", take);
