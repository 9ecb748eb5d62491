// Deleted values leave the browser stores. Runs in a page for IndexedDB and in a worker for OPFS, and reads their raw contents.
import { open } from "cachelet";
import { indexedDB } from "cachelet/storage/indexeddb";
import { opfs } from "cachelet/storage/opfs";
import { until } from "../../support/wait.mjs";

const SECRET = "s3cr3t-t0k3n";
const hasSecret = (bytes) => new TextDecoder("latin1").decode(bytes).includes(SECRET);

const resultOf = (request) =>
  new Promise((resolve, reject) => {
    request.addEventListener("success", () => resolve(request.result));
    request.addEventListener("error", () => reject(request.error));
  });

const KINDS = {
  indexeddb: {
    storage: (name) => indexedDB(name, { durability: "relaxed" }),
    async contents(name) {
      const db = await resultOf(globalThis.indexedDB.open(`cachelet:${name}`));
      const values = await resultOf(db.transaction("objects").objectStore("objects").getAll());
      db.close();
      return values.filter((value) => value instanceof Uint8Array);
    },
  },
  opfs: {
    storage: opfs,
    async contents(name) {
      const directory = await (await navigator.storage.getDirectory()).getDirectoryHandle(name);
      // Reading fails if the file changes meanwhile.
      const read = (file) =>
        file
          .getFile()
          .then((blob) => blob.arrayBuffer())
          .catch((error) => error.name !== "NotReadableError" && Promise.reject(error));
      const files = [];
      for await (const file of directory.values()) files.push(await until("a file is readable", () => read(file)));
      return files;
    },
  },
};

/** Each stores the secret, and then has it deleted. `pass` advances the clock. */
const REMOVALS = {
  deleted: [["SET", "key", SECRET], (db) => db.del("key")],
  overwritten: [["SET", "key", SECRET], (db) => db.set("key", "other")],
  "in a removed hash field": [["HSET", "key", "other", "1", "field", SECRET], (db) => db.hdel("key", "field")],
  expired: [["SET", "key", SECRET, "EX", 60], (_, pass) => pass(60_001)],
  "in an expired hash field": [["HSETEX", "key", "EX", 60, "FIELDS", 1, "field", SECRET], (_, pass) => pass(60_001)],
};

export const erasure = (kind, module) => (test) => {
  const { storage, contents } = KINDS[kind];
  let count = 0;

  const using = (title, body) =>
    test(title, async (t) => {
      const name = `erasure-${count++}`;
      let [db, now] = [undefined, Date.now()];
      const isStored = async () => (await contents(name)).some(hasSecret);
      const tools = {
        isStored,
        open: async (config) => (db = await open({ module, storage: storage(name), now: () => now, config })),
        pass(ms) {
          now += ms;
          if (!db.closed) db.instance.arrange(true);
        },
        /** Puts the secret into a snapshot, and into the log after it. */
        async store(command) {
          db.call(...command);
          await db.asyncClient().save();
          db.call(...command);
          await db.durable();
          t.ok(await isStored());
        },
        gone: () => t.until(async () => !(await isStored()), "the secret is still stored"),
        /** Ends the database as a closed tab does. */
        async kill() {
          const { store } = db.instance.persistence;
          db.instance.close();
          await store.close();
        },
      };
      try {
        await body(t, tools);
      } finally {
        await db?.close();
      }
    });

  for (const appendonly of ["yes", "no"]) {
    for (const [what, [command, remove]] of Object.entries(REMOVALS)) {
      using(
        `a value that is ${what} leaves an idle store in ten seconds, appendonly ${appendonly}`,
        async (t, tools) => {
          const db = await tools.open({ appendonly });
          db.mset({ a: "1", b: "2" });
          await tools.store(command);
          remove(db, tools.pass);
          tools.pass(10_000);
          await tools.gone();
          await tools.kill();
          t.equal((await tools.open({ appendonly })).mget("a", "b"), ["1", "2"]);
        },
      );
    }

    using(
      `a flush with durable(), close() and wipe() remove values at once, appendonly ${appendonly}`,
      async (t, tools) => {
        const db = await tools.open({ appendonly });
        const removals = {
          flushall: () => (db.flushall(), db.durable()),
          flushdb: () => (db.flushdb(), db.durable()),
          wipe: () => db.wipe(),
          close: () => (db.del("key"), db.close()),
        };
        for (const [name, remove] of Object.entries(removals)) {
          await tools.store(["SET", "key", SECRET]);
          await remove();
          t.equal(await tools.isStored(), false, name);
        }
        t.equal((await tools.open({ appendonly })).recovered.effects, 0);
      },
    );
  }

  for (const what of ["deleted", "expired", "in an expired hash field"]) {
    for (const isSaved of [false, true]) {
      if (isSaved && what === "deleted") continue;
      using(
        `a value that is ${what} when its tab closes leaves after the next open, saved: ${isSaved}`,
        async (t, tools) => {
          const [command, remove] = REMOVALS[what];
          const db = await tools.open();
          await tools.store(command);
          await (isSaved ? db.close() : (what === "deleted" && remove(db), db.durable().then(tools.kill)));
          tools.pass(70_000);
          t.ok(await tools.isStored());
          await tools.open();
          await tools.gone();
        },
      );
    }
  }

  if (kind === "indexeddb") {
    using("a hidden page needs only one timer for a snapshot", async (t, tools) => {
      const db = await tools.open();
      for (let index = 0; index < 1500; index++) db.set(`key ${index}`, `${index * 7919}`.repeat(100));
      await tools.store(["SET", "key", SECRET]);
      for (let index = 0; index < 1500; index++) db.append(`key ${index}`, "!");
      db.del("key");
      await db.durable();
      const { instance } = db;
      const tick = instance.tick.bind(instance);
      Object.defineProperty(document, "hidden", { value: true, configurable: true });
      instance.tick = () => {};
      try {
        tools.pass(10_000);
        tick();
        await tools.gone();
      } finally {
        delete document.hidden;
        delete instance.tick;
      }
    });
  }

  test("opens that overlap in one page follow each other, unless the first stays open", async (t) => {
    const opening = () => open({ module, storage: storage("overlapping") });
    for (let round = 0; round < 2; round++) void opening().then((db) => (db.incr("opens"), db.close()));
    const db = await opening();
    t.equal(db.get("opens"), "2");
    await t.rejects(opening(), { name: "StorageTakenError", message: /is already open in this page or worker/ });
    void db.close();
    await (await opening()).close();
  });
};
