// What only Deno KV has. In Deno.
import { join } from "node:path";
import { open } from "cachelet";
import { denoKV } from "cachelet/storage/deno-kv";
import { bytesOf } from "./suite.mjs";

let count = 0;
const fileIn = (root) => join(root, `kv-${count++}.db`);

/** Databases that do not exist yet, below `root`. */
export const databasesIn = (root) => ({ fresh: () => denoKV(fileIn(root)), many: 150 });

const put = (name, bytes = bytesOf(10)) => ({ kind: "put", name, bytes });

export const databases = (root) => (test) => {
  test("a database that is open is used and stays open; what is beside the prefix stays as it is", async (t) => {
    const kv = await Deno.openKv(fileIn(root));
    await kv.set(["cachelets", "a"], 1);
    await kv.set(["cachelet"], 2);
    const store = await denoKV(kv).open();
    const other = await denoKV(kv, { prefix: ["mine", "too"] }).open();
    await store.write([put("a", bytesOf(1))], true);
    await other.write([put("a", bytesOf(2))], true);
    t.equal([await store.get("a"), await other.get("a"), await store.list("")], [bytesOf(1), bytesOf(2), ["a"]]);
    t.equal((await kv.get(["mine", "too", "a"])).value, bytesOf(2));
    await store.close();
    await other.close();
    t.equal([(await kv.get(["cachelets", "a"])).value, (await kv.get(["cachelet"])).value], [1, 2]);
    // Closed, it leaves nothing of its own.
    t.equal((await kv.get(["cachelet", ".owner"])).value, null);
    kv.close();
  });

  test("a long prefix leaves less room, and what is said to fit does", async (t) => {
    const store = await denoKV(fileIn(root), { prefix: ["p".repeat(200), "é".repeat(100)] }).open();
    const { operations, bytes, object } = store.limits;
    t.ok(operations < 200 && bytes > 10 * object, `${operations} ${bytes}`);
    const names = Array.from({ length: operations }, (_, index) => `${"n".repeat(60)}/${String(index).padStart(3, "0")}`);
    const each = Math.floor(bytes / operations) - 64;
    await store.write(names.map((name) => put(name, bytesOf(each))), true);
    t.equal((await store.list("")).length, operations);
    await store.close();
  });

  test("an owner that went without a word is waited for, and then is none", async (t) => {
    const path = fileIn(root);
    const kv = await Deno.openKv(path);
    const gone = await denoKV(kv).open();
    await gone.write([put("a")], true);
    // It can neither write nor answer any more.
    kv.close();
    const { now } = Date;
    let [time, readings, store] = [now(), 0];
    Date.now = () => (readings++, time);
    try {
      const opening = denoKV(path).open().then((opened) => (store = opened));
      for (const step of [3000, 1000]) {
        // The store reads the clock each time it polls the owner.
        readings = 0;
        await t.until(() => store || readings >= 5);
        t.ok(!store, "it did not wait for the owner");
        time += step;
      }
      await opening;
    } finally {
      Date.now = now;
    }
    t.equal(await store.list(""), ["a"]);
    await store.close();
    await gone.close();
  });

  test("programs that write to one file at the same time wait for each other", async (t) => {
    const path = fileIn(root);
    const stores = await Promise.all(["a", "b", "c"].map((prefix) => denoKV(path, { prefix: [prefix] }).open()));
    await Promise.all(
      stores.map(async (store) => {
        for (let index = 0; index < 60; index++) await store.write([put(`n${index}`, bytesOf(2000, index))], true);
      }),
    );
    for (const store of stores) {
      t.equal((await store.list("")).length, 60);
      await store.close();
    }
  });

  test("what was written under everysec reaches the store, whether another command comes or not", async (t) => {
    const cases = {
      "two writes": async (db) => {
        db.set("a", "1");
        await t.pause(30);
        db.set("b", "the last write");
      },
      "a read, and a write right behind it": async (db) => {
        db.get("a");
        await t.pause(30);
        db.set("b", "the last write");
      },
      "a write that is made durable, and one right behind it": async (db) => {
        db.set("a", "1");
        await db.durable();
        db.set("b", "the last write");
      },
    };
    const run = async ([name, work]) => {
      const path = fileIn(root);
      const db = await open({ storage: denoKV(path), config: { appendfsync: "everysec" } });
      await t.pause(300);
      await work(db);
      const kv = await Deno.openKv(path);
      const hasWrite = ({ value }) => value instanceof Uint8Array && new TextDecoder().decode(value).includes("the last write");
      await t.until(async () => (await Array.fromAsync(kv.list({ prefix: ["cachelet"] }))).some(hasWrite), name);
      kv.close();
      // As after a kill: its owner says nothing more.
      const later = await open({ storage: denoKV(path), takeOver: true });
      t.equal(later.get("b"), "the last write", name);
      await later.close();
      db.set("c", "1");
      await t.rejects(db.durable(), { name: "StorageTakenError" });
      await db.close().catch(() => {});
    };
    await Promise.all(Object.entries(cases).map(run));
  });

  test("closed means free, for whoever waited for it", async (t) => {
    const path = fileIn(root);
    for (let time = 0; time < 20; time++) {
      const db = await open({ storage: denoKV(path) });
      t.equal(db.incr("a"), time + 1);
      void db.close();
      await db.close();
    }
  });

  test("where it cannot be opened it says so", async (t) => {
    await t.rejects(denoKV("/nowhere/kv.db").open(), { name: "StorageError", message: /^Deno KV "\/nowhere\/kv.db" \["cachelet"\]: / });
  });
};
