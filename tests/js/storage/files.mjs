// What only directories of files have: locks, what lies about in them, and what the system refuses. In Node and Deno.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { open } from "cachelet";
import { files } from "cachelet/storage/files";
import { bytesOf } from "./suite.mjs";

/** Directories that do not exist yet, below `root`. */
export const placeIn = (root) => ({ fresh: () => files(join(mkdtempSync(join(root, "place-")), "a/b")), many: 150 });

const put = (name, bytes = bytesOf(10)) => ({ kind: "put", name, bytes });
const append = (name, bytes) => ({ kind: "append", name, bytes });
const hidden = (directory) => readdirSync(directory).filter((name) => name.startsWith("."));

/** Runs `work` with `Date.now` stopped at a whole second, which every file system can store. */
function withFrozenClock(work) {
  const { now } = Date;
  const time = Math.floor(now() / 1000) * 1000;
  Date.now = () => time;
  try {
    work();
  } finally {
    Date.now = now;
  }
}

export const directories = (root) => (test) => {
  const fresh = () => mkdtempSync(join(root, "files-"));
  const lock = (directory, number, owner, ageInSeconds = 0) => {
    const path = join(directory, `.lock-${number}`);
    writeFileSync(path, typeof owner === "string" ? owner : JSON.stringify(owner));
    const then = new Date(Date.now() - ageInSeconds * 1000);
    utimesSync(path, then, then);
  };

  test("names are flat files, whatever they look like", (t) => {
    const directory = fresh();
    const store = files(directory).open();
    store.write([put("a/../../b"), put("con/x.y-z")], true);
    store.close();
    t.equal(readdirSync(directory).filter((name) => !name.startsWith(".")).sort(), ["a_.._.._b", "con_x.y-z"]);
  });

  test("a URL names a directory too", (t) => {
    const directory = fresh();
    const store = files(pathToFileURL(join(directory, "below"))).open();
    store.write([put("a")], true);
    store.close();
    t.ok(existsSync(join(directory, "below/a")));
  });

  test("a half-written object goes when the directory is opened, and what is none is not listed", (t) => {
    const directory = fresh();
    writeFileSync(join(directory, ".new-3"), "half");
    writeFileSync(join(directory, "README"), "no object's name");
    mkdirSync(join(directory, "folder"));
    const store = files(directory).open();
    t.equal(store.list(""), []);
    store.write([put("a")], true);
    t.equal(hidden(directory), [".lock-1"]);
    store.close();
    t.ok(existsSync(join(directory, "README")));
  });

  test("a lock whose owner is gone is no lock; numbers never go back, and old files go", (t) => {
    const directory = fresh();
    const host = JSON.parse((() => {
      const store = files(directory).open();
      const text = readFileSync(join(directory, ".lock-1"), "utf8");
      store.close();
      return text;
    })()).host;
    // No process has that number. Where processes cannot be asked for, the file's age tells.
    lock(directory, 5, { pid: 2 ** 22 + 7, started: "then", host }, 30);
    for (const expected of [6, 7]) {
      const store = files(directory).open();
      t.equal(hidden(directory), [`.lock-${expected}`]);
      store.close();
    }
  });

  test("a lock of another host counts until its owner has not touched it for a while", (t) => withFrozenClock(() => {
    const directory = fresh();
    lock(directory, 1, { pid: 1, started: "then", host: "elsewhere" }, 3);
    t.throws(() => files(directory).open(), { name: "StorageTakenError", message: /process 1 on elsewhere \(last heartbeat 3 s ago\)/ });
    lock(directory, 1, { pid: 1, started: "then", host: "elsewhere" }, 30);
    files(directory).open().close();
  }));

  test("a lock that does not say whose it is counts for a moment", (t) => withFrozenClock(() => {
    const directory = fresh();
    lock(directory, 1, "", 0);
    t.throws(() => files(directory).open(), { name: "StorageTakenError", message: /still starting/ });
    lock(directory, 1, '{"pid": 4', 30);
    files(directory).open().close();
  }));

  test("an owner is told by its process, and a number that was given out anew is another process", (t) => {
    const directory = fresh();
    const store = files(directory).open();
    const owner = JSON.parse(readFileSync(join(directory, ".lock-1"), "utf8"));
    t.equal(owner.pid, process.pid);
    t.throws(() => files(directory).open(), { name: "StorageTakenError", message: new RegExp(`is open in process ${process.pid}`) });
    store.close();
    if (t.runtime !== "node" || !owner.started) t.skip("here only a lock of the system tells");
    // With the first file's inode, these would count as copies unless the file system reused that number.
    lock(directory, 2, { ...owner, inode: undefined, started: `${owner.started}0` });
    files(directory).open().close();
    lock(directory, 4, { ...owner, inode: undefined });
    t.throws(() => files(directory).open(), { name: "StorageTakenError" });
  });

  test("many objects that need not be durable: each in its place before long, none of them left over", async (t) => {
    const directory = fresh();
    const store = files(directory).open();
    for (let index = 0; index < 60; index++) {
      store.write([put(`chunk/${index % 40}`, bytesOf(20_000, index))], false);
      t.equal(store.get(`chunk/${index % 40}`), bytesOf(20_000, index));
      if (index % 7 === 0) await t.pause(1);
    }
    t.equal(store.list("").length, 40);
    await t.until(() => hidden(directory).length === 1, `left: ${hidden(directory)}`);
    t.equal(readdirSync(directory).length, 41);
    store.write([put("a"), { kind: "delete", name: "chunk/0" }, append("a", bytesOf(3))], false);
    t.equal([store.get("a").length, store.list("chunk/").length], [13, 39]);
    store.close();
    const next = files(directory).open();
    t.equal(next.list("").length, 40);
    for (let index = 20; index < 60; index++) if (index !== 40) t.equal(next.get(`chunk/${index % 40}`), bytesOf(20_000, index));
    next.write([put("late")], false);
    next.close();
    t.ok(existsSync(join(directory, "late")));
  });

  test("who was taken over learns it before a put is in its place", (t) => {
    const directory = fresh();
    const store = files(directory).open();
    store.write([put("a", bytesOf(3))], true);
    const next = files(directory).open({ takeOver: true });
    t.throws(() => store.write([put("a", bytesOf(4))], true), { name: "StorageTakenError", message: /taken over/ });
    t.throws(() => store.sync(), { name: "StorageTakenError" });
    t.equal(next.get("a"), bytesOf(3));
    store.close();
    // What was on its way to its place does not get there.
    next.write([put("b")], false);
    const last = files(directory).open({ takeOver: true });
    t.equal(last.get("a"), bytesOf(3));
    t.throws(() => next.sync(), { name: "StorageTakenError" });
    next.close();
    t.equal(last.list(""), last.get("b") ? ["a", "b"] : ["a"]);
    last.close();
  });

  test("a database that is closed, or whose engine was lost, leaves its directory free at once", async (t) => {
    const storage = files(fresh());
    const config = { "enable-debug-command": "yes", appendfsync: "always" };
    for (let time = 0; time < 20; time++) {
      const db = await open({ storage, config });
      t.equal(db.incr("a"), time + 1);
      if (time % 3 === 0) db.bgsave();
      if (time % 5 === 4) t.throws(() => db.call("DEBUG", "PANIC"), { name: "EngineLostError" });
      else {
        // Both who close it learn when it is.
        if (time % 4 === 0) void db.close();
        await db.close();
      }
    }
  });

  test("SHUTDOWN in a program writes what is to be kept, and leaves the directory free", async (t) => {
    const storage = files(fresh());
    for (const [words, found] of [[["SHUTDOWN"], "1"], [["SHUTDOWN", "NOSAVE"], "1"], [["SHUTDOWN", "SAVE"], "2"]]) {
      const db = await open({ storage, config: { appendonly: "no" } });
      db.incr("a");
      await t.rejects(db.asyncClient().call(...words), { name: "ClosedError" });
      await t.until(() => db.instance.closed);
      const next = await open({ storage, config: { appendonly: "no", save: "" } });
      t.equal(next.get("a"), found, words.join(" "));
      await next.close();
    }
  });

  test("a database that was taken over says so, also to who waits until all is durable", async (t) => {
    const storage = files(fresh());
    for (const config of [{}, { appendfsync: "always" }, { appendonly: "no" }]) {
      const db = await open({ storage, config });
      await db.durable();
      const next = await open({ storage, config, takeOver: true });
      if (config.appendfsync) t.throws(() => db.set("a", "1"), { name: "StorageTakenError" });
      else db.set("a", "1");
      await t.rejects(db.durable(), { name: "StorageTakenError", message: /was taken over/ });
      await next.close();
      await db.close().catch(() => {});
    }
  });

  test("what the system refuses names the file", (t) => {
    const directory = fresh();
    writeFileSync(join(directory, "taken"), "");
    t.throws(() => files(join(directory, "taken")).open(), { name: "StorageError", message: /cannot make .*taken: the file already exists \(EEXIST\)/ });
    t.throws(() => files(join(directory, "taken/below")).open(), { name: "StorageError", message: /not a directory \(ENOTDIR\)/ });
    const store = files(join(directory, "db")).open();
    mkdirSync(join(directory, "db/log_1"));
    mkdirSync(join(directory, "db/chunk"));
    t.throws(() => store.write([append("log/1", bytesOf(1))], true), { name: "StorageError", message: /cannot open .*log_1: EISDIR/ });
    t.throws(() => store.write([put("chunk")], true), { name: "StorageError", message: /cannot write .*chunk: EISDIR/ });
    t.throws(() => store.get("chunk"), { name: "StorageError", message: /cannot read .*chunk/ });
    store.write([put("other")], true);
    t.equal(store.list(""), ["other"]);
    store.close();
  });
};
