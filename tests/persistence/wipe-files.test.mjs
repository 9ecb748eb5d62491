// Erasing a directory of files(): a crash on a full disk, and the application's own files in the same directory.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { files } from "../../dist/storage/files.js";
import { until } from "../support/wait.mjs";

const parent = fs.mkdtempSync(join(tmpdir(), "cachelet-wipe-"));
after(() => fs.rmSync(parent, { recursive: true }));
const newDirectory = () => fs.mkdtempSync(join(parent, "dir-"));

const KEYS = 40;
const config = { maxstorage: "1gb", "enable-debug-command": "yes" };
const openIn = (directory, options) => open({ storage: files(directory), config, ...options });
const namesIn = (directory) => fs.readdirSync(directory).filter((name) => !name.startsWith(".lock-"));

/** A database with a snapshot, a log and stored values. */
async function filled(directory) {
  const db = await openIn(directory);
  for (let at = 1; at < KEYS; at++) db.set(`key:${at}`, `SECRET${randomBytes(5000).toString("hex")}`);
  db.call("DEBUG", "UNLOAD-VALUES");
  await db.asyncClient().save();
  db.set("logged", "SECRET");
  await db.durable();
  return db;
}

/** Runs `work` with some functions of node:fs replaced. Each replacement gets the original first. */
async function withFs(replacements, work) {
  const originals = Object.fromEntries(Object.keys(replacements).map((name) => [name, fs[name]]));
  for (const [name, replace] of Object.entries(replacements)) fs[name] = (...args) => replace(originals[name], ...args);
  syncBuiltinESMExports();
  try {
    return await work();
  } finally {
    Object.assign(fs, originals);
    syncBuiltinESMExports();
  }
}

function noSpace() {
  throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
}

/** Returns what a kill before each rename and deletion of `work` would leave of the directory. */
async function crashImages(directory, work, replacements) {
  const images = [];
  const copyFirst = (original, ...args) => {
    images.push(newDirectory());
    for (const name of namesIn(directory)) fs.copyFileSync(join(directory, name), join(images.at(-1), name));
    return original(...args);
  };
  await withFs({ renameSync: copyFirst, unlinkSync: copyFirst, ...replacements }, work);
  return images;
}

async function countKeys(directory) {
  const db = await openIn(directory);
  const values = db.keys("*").map((key) => db.get(key));
  await db.close();
  return values.length;
}

for (const [disk, replacements] of Object.entries({ "a disk with space": {}, "a full disk": { writeSync: noSpace } })) {
  test(`a kill at any point of wipe() on ${disk} leaves all data or none`, async () => {
    const directory = newDirectory();
    const db = await filled(directory);
    const images = await crashImages(directory, () => db.wipe(), replacements);
    await db.close();
    const counts = [];
    for (const image of [...images, directory]) counts.push(await countKeys(image));
    assert.deepEqual([...new Set(counts)], [KEYS, 0]);
  });
}

test("open() completes an interrupted wipe() of a full disk, and may itself be killed", async () => {
  const directory = newDirectory();
  const db = await filled(directory);
  const images = await crashImages(directory, () => db.wipe(), { writeSync: noSpace });
  await db.close();
  const image = images.find((one) => !namesIn(one).includes("manifest"));
  for (const again of await crashImages(image, () => countKeys(image))) assert.equal(await countKeys(again), 0);
  for (const name of namesIn(image)) assert.ok(!fs.readFileSync(join(image, name)).includes("SECRET"), name);
  assert.ok(!namesIn(image).includes("manifest.erased"));
});

test("wipe() fails and deletes nothing if the disk is too full even for a rename", async () => {
  const directory = newDirectory();
  const db = await filled(directory);
  const wiping = withFs({ writeSync: noSpace, renameSync: noSpace }, () => db.wipe().finally(() => kill(db)));
  await assert.rejects(wiping, { name: "StorageError", message: /the disk is full/ });
  assert.equal(await countKeys(directory), KEYS);
});

test("a store on a full disk opens for reading and erasing, and stays locked", async () => {
  const directory = newDirectory();
  await (await filled(directory)).close();
  const lock = () =>
    join(
      directory,
      fs.readdirSync(directory).find((name) => name.startsWith(".lock-")),
    );
  const db = await withFs({ writeSync: noSpace }, async () => {
    const opened = await openIn(directory);
    assert.equal(opened.keys("*").filter((key) => opened.get(key).startsWith("SECRET")).length, KEYS);
    fs.utimesSync(lock(), 1, 1);
    await until("a heartbeat", () => fs.statSync(lock()).mtimeMs > 1000);
    await assert.rejects(openIn(directory), { name: "StorageTakenError", message: /disk full/ });
    await opened.wipe();
    return opened;
  });
  await until("the lock names its owner", () => fs.readFileSync(lock(), "utf8").includes(`"pid":${process.pid}`));
  db.set("new", "1");
  await db.close();
  assert.equal(await countKeys(directory), 1);
});

function kill(db) {
  const { store } = db.instance.persistence;
  db.instance.close();
  store.close();
}

test("writes after a wipe() that failed halfway are stored, and the old manifest is removed", async () => {
  const directory = newDirectory();
  const db = await filled(directory);
  const unlinkSync = (original, path) => (/chunk_/.test(path) ? noSpace() : original(path));
  const wiping = withFs({ writeSync: noSpace, unlinkSync }, () => db.wipe());
  await assert.rejects(wiping, { name: "StorageError" });
  await db.asyncClient().save();
  db.set("new", "x".repeat(50_000));
  db.call("DEBUG", "UNLOAD-VALUES");
  await db.close();
  assert.ok(namesIn(directory).includes("manifest.erased"));
  assert.equal(await countKeys(directory), 1);
  assert.ok(!namesIn(directory).includes("manifest.erased"));
});

const FOREIGN = [
  "backup.rdb",
  "package.json",
  "manifest.json",
  "log_2026",
  "log_error.txt",
  "chunk_1.js",
  "value_a",
  "value_2027-10-11",
  "log_20270101120000",
];

const ERASURES = {
  "wipe()": async (db) => {
    await db.wipe();
    await db.close();
  },
  'recover: "empty"': async (db, directory) => {
    await db.close();
    fs.writeFileSync(join(directory, "manifest"), "corrupt");
    await (await openIn(directory, { recover: "empty" })).close();
  },
  "FLUSHALL and a restart": async (db, directory) => {
    db.flushall();
    await db.asyncClient().save();
    await db.close();
    const again = await openIn(directory);
    await again.asyncClient().save();
    await again.close();
  },
};

for (const [name, erase] of Object.entries(ERASURES)) {
  test(`${name} leaves the application's files in the directory`, async () => {
    const directory = newDirectory();
    for (const file of FOREIGN) fs.writeFileSync(join(directory, file), file);
    await erase(await filled(directory), directory);
    assert.equal(await countKeys(directory), 0);
    for (const file of FOREIGN) assert.equal(fs.readFileSync(join(directory, file), "utf8"), file);
  });
}
