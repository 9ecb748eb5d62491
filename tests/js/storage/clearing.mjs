// wipe() and recover: "empty" on a store that fails, is full or crashes.
import { open, openSync } from "cachelet";
import { memory } from "cachelet/storage/memory";
import { Disk } from "./faulty.mjs";

const config = { save: "", appendfsync: "always" };
const hasSecret = (objects) =>
  [...objects.values()].some((bytes) => new TextDecoder().decode(bytes).includes("SECRET"));

/** A database with one key in a snapshot and one in the log. */
async function filled(storage, options) {
  const db = await open({ storage, config, ...options });
  db.set("saved", "SECRET");
  await db.asyncClient().save();
  await db.asyncClient().set("logged", "SECRET");
  return db;
}

export const clearing = (test) => {
  for (const synchronous of [true, false]) {
    const kind = synchronous ? "synchronous" : "asynchronous";

    test(`${kind}: a crash at any point of wipe() leaves all data or none`, async (t) => {
      const sizes = new Set();
      for (let seed = 0; seed < 40; seed++) {
        const disk = new Disk({ seed, synchronous, scattered: true });
        const db = await filled(disk.storage);
        disk.faults = { [disk.count + (seed % 8)]: "crash" };
        const isWiped = await db.wipe().then(
          () => true,
          () => false,
        );
        db.instance.close();
        disk.faults = {};
        disk.crash();
        const again = await open({ storage: disk.storage, config });
        t.ok(again.dbsize() === 0 || (!isWiped && again.dbsize() === 2), `seed ${seed}`);
        sizes.add(again.dbsize());
        await again.close();
      }
      t.equal(sizes.size, 2);
    });

    test(`${kind}: wipe() empties a full store and ends MISCONF`, async (t) => {
      const disk = new Disk({ synchronous });
      const db = await filled(disk.storage);
      disk.capacity = 0;
      await t.rejects(db.asyncClient().set("more", "SECRET"), { name: "StorageError" });
      t.throws(() => db.del("saved"), { code: "MISCONF" });
      await db.wipe();
      disk.capacity = Infinity;
      await db.asyncClient().set("new", "1");
      await db.close();
      t.equal(hasSecret(disk.crash()), false);
      const again = await open({ storage: disk.storage });
      t.equal(again.keys("*"), ["new"]);
      await again.close();
    });

    test(`${kind}: wipe() rejects while the store fails, and can be repeated`, async (t) => {
      const [disk, cleared] = [new Disk({ synchronous }), []];
      const db = await filled(disk.storage, { onCleared: ({ reason }) => cleared.push(reason) });
      disk.faults = new Proxy({}, { get: () => "fail" });
      await t.rejects(db.wipe(), { name: "StorageError" });
      t.equal([db.dbsize(), cleared], [0, []]);
      disk.faults = {};
      await db.wipe();
      await db.close();
      t.equal([hasSecret(disk.crash()), cleared], [false, ["wiped"]]);
      await t.rejects(db.wipe(), { name: "ClosedError" });
    });

    for (const appendonly of ["yes", "no"]) {
      test(`${kind}: after a failed wipe(), durable() stores the empty database, appendonly ${appendonly}`, async (t) => {
        const disk = new Disk({ synchronous });
        const db = await filled(disk.storage, { config: { ...config, appendonly } });
        disk.faults = new Proxy({}, { get: () => "fail" });
        await t.rejects(db.wipe(), { name: "StorageError" });
        await t.rejects(db.durable(), { name: "StorageError" });
        disk.faults = {};
        // The log is retried after a second.
        await t.until(() =>
          db.durable().then(
            () => true,
            () => false,
          ),
        );
        db.instance.close();
        disk.crash();
        const again = await open({ storage: disk.storage });
        t.equal(again.dbsize(), 0);
        await again.close();
      });
    }

    test(`${kind}: a crash in wipe() leaves a full, atomic store intact or empty, despite small writes`, async (t) => {
      const sizes = new Set();
      for (let seed = 0; seed < 12; seed++) {
        const limits = { object: 1 << 20, operations: 3, bytes: 4 << 20 };
        const disk = new Disk({ seed, synchronous, atomic: true, appends: false, limits });
        const db = await filled(disk.storage);
        for (let at = 0; at < 6; at++) await db.asyncClient().set("logged", at);
        // The first write replaces the manifest.
        disk.faults = { [disk.count]: "fail", [disk.count + 1 + (seed % 3)]: "crash" };
        await t.rejects(db.wipe(), { name: "Crashed" });
        db.instance.close();
        disk.faults = {};
        disk.crash();
        const again = await open({ storage: disk.storage, config });
        sizes.add(again.dbsize());
        await again.close();
      }
      t.equal([...sizes].sort(), [0, 2]);
    });
  }

  test("wipe() waits for a running script, and stores none of its writes", async (t) => {
    const objects = new Map();
    const db = await filled(memory(objects), { config: { ...config, "busy-reply-threshold": 0 } });
    let replies = "";
    const transport = { write: (bytes) => Boolean((replies += new TextDecoder().decode(bytes))), close() {} };
    const script = "for i = 1, 3e6 do end redis.call('COPY', 'saved', 'copy')";
    db.instance.connect(transport).receive(new TextEncoder().encode(`EVAL "${script}" 0\r\n`));
    t.equal(replies, "");
    await db.wipe();
    t.equal([db.dbsize(), hasSecret(objects)], [0, false]);
    await db.close();
  });

  test("a custom store whose present() reports a loss is written again", async (t) => {
    const objects = new Map();
    const opened = () => Object.assign(memory(objects).open(), { present: async () => objects.size > 0 });
    const db = await filled({ description: "custom", open: opened });
    objects.clear();
    await db.durable();
    await db.close();
    const again = openSync({ storage: memory(objects) });
    t.equal(again.dbsize(), 2);
    await again.close();
  });

  test('recover: "empty" discards a store that exceeds memoryLimit, also in openSync()', async (t) => {
    const objects = new Map();
    const db = await filled(memory(objects));
    for (let index = 0; index < 8000; index++) db.set(`key ${index}`, "x".repeat(1000));
    await db.close();
    const again = openSync({ storage: memory(objects), memoryLimit: "4mb", recover: "empty" });
    t.equal([again.dbsize(), again.recovered.lost.length, hasSecret(objects)], [0, 1, false]);
    t.ok(/memoryLimit/.test(again.recovered.lost[0]), again.recovered.lost[0]);
    await again.close();
  });

  test('recover: "empty" leaves a store alone that is taken or fails to read', async (t) => {
    const objects = new Map();
    const db = await filled(memory(objects));
    await t.rejects(open({ storage: memory(objects), recover: "empty" }), { name: "StorageTakenError" });
    await db.close();
    const before = new Map(objects);
    const read = () => Promise.reject(new Error("I/O error"));
    const storage = { description: "custom", open: () => Object.assign(memory(objects).open(), { read }) };
    await t.rejects(open({ storage, recover: "empty" }), { name: "StorageError", message: "memory: I/O error" });
    t.equal(objects, before);
  });
};
