// The stores of values.mjs in directories, and a store whose first pack is full and therefore has an index.
import { mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { open } from "cachelet";
import { files } from "cachelet/storage/files";
import { packed } from "../../653a8b7/fill.mjs";
import { unpacked } from "../../steps.mjs";
import { noise } from "./values-data.mjs";
import { createStores, verifyStores } from "./values.mjs";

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

/** Together, their values exceed the 8 MB of a pack. */
const LARGE_KEYS = [..."abcdefghij"];
const DELETED_KEY = "b";
const largeValue = (key) => key + noise(12_000).repeat(75);
const openLarge = (host) => open({ storage: host.storage("large"), config: { maxstorage: "1gb", save: "" } });

export async function createFullPack(root) {
  const host = hostIn(root);
  const db = await openLarge(host);
  for (const key of LARGE_KEYS) {
    db.set(key, largeValue(key));
    db.del(DELETED_KEY);
    await db.durable();
  }
  await db.close();
  return host.dump("large");
}

export async function verifyFullPack(root, dump) {
  const host = hostIn(root);
  host.restore("large", dump);
  const db = await openLarge(host);
  const wrong = LARGE_KEYS.filter((key) => db.get(key) !== (key === DELETED_KEY ? null : largeValue(key)));
  await db.close();
  return wrong.map((key) => `${key} differs`);
}
