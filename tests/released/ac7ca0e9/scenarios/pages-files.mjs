// The stores of pages.mjs in directories.
import { mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { files } from "cachelet/storage/files";
import { packed } from "../../653a8b7/fill.mjs";
import { unpacked } from "../../steps.mjs";
import { createStores, verifyStores } from "./pages.mjs";

const hostIn = (root) => ({
  storage: (name) => files(join(root, name)),
  dump: (name) => readdirSync(join(root, name)).map((file) => [file, packed(readFileSync(join(root, name, file)))]),
  restore(name, records) {
    mkdirSync(join(root, name));
    for (const [file, record] of records) {
      writeFileSync(join(root, name, file), unpacked(record));
      // A recent lock file would look like a live owner's.
      utimesSync(join(root, name, file), 0, 0);
    }
  },
});

export const create = (root) => createStores(hostIn(root));
export const verify = (root, dumps, contents) => verifyStores(hostIn(root), dumps, contents, [false, true]);
