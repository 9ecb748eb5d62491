// Projects that use cachelet/keyv and cachelet/unstorage with libraries that are not development dependencies.

const TSCONFIG = { compilerOptions: { strict: true, module: "NodeNext", target: "ES2022", skipLibCheck: true } };

export const adapterProjects = {
  "keyv's own suite": {
    // The latest release of the suite requires Keyv 5.
    packages: { keyv: "5.6.0", "@keyv/test-suite": "2.1.2", vitest: "4.1.12" },
    files: {
      "store.test.js": `import Keyv from "keyv";
import suite, { keyvIteratorTests } from "@keyv/test-suite";
import * as test from "vitest";
import { open } from "cachelet";
import { keyvStore } from "cachelet/keyv";
const db = await open();
suite(test, Keyv, () => keyvStore(db));
keyvIteratorTests(test, Keyv, () => keyvStore(db));
test.it("has finished", () => console.log("PONG 1"));
`,
    },
    run: "vitest run",
  },
  "adapters in TypeScript": {
    packages: {
      cacheable: "4.0.0",
      cacheable2: "npm:cacheable@2.6.0",
      keyv: "6.3.0",
      keyv5: "npm:keyv@5.6.0",
      typescript: "7.0.2",
      unstorage: "1.17.6",
      unstorage2: "npm:unstorage@2.0.0-beta.0",
    },
    files: {
      "tsconfig.json": TSCONFIG,
      "main.ts": `import { Cacheable } from "cacheable";
import { Cacheable as Cacheable2 } from "cacheable2";
import { open } from "cachelet";
import { keyvStore } from "cachelet/keyv";
import { unstorageDriver } from "cachelet/unstorage";
import Keyv6 from "keyv";
import Keyv5, { type KeyvStoreAdapter } from "keyv5";
import type { Driver } from "unstorage";
import { createStorage } from "unstorage2";

function same(actual: unknown, expected: unknown) {
  if (JSON.stringify(actual) !== JSON.stringify(expected)) throw new Error("Unexpected " + JSON.stringify(actual));
}

const db = await open();
await new Keyv5<number>(keyvStore(db) satisfies KeyvStoreAdapter).set("a", 1);
same(await new Keyv6<number>(keyvStore(db), { namespace: "keyv" }).get("a"), 1);

// cacheable 2 is built on Keyv 5.
for (const Class of [Cacheable, Cacheable2]) {
  // Each has its own first layer, so values can only pass through the database.
  const [writer, reader] = [1, 2].map(() => new Class({ secondary: keyvStore(db), namespace: "app" }));
  await writer.set("a", { n: 1 }, "1h");
  await writer.setMany([{ key: "b", value: 2 }, { key: "c", value: 3 }]);
  await writer.deleteMany(["c"]);
  same([await reader.get("a"), await reader.getMany(["b", "c"]), db.ttl("keyv/app:a") > 0], [{ n: 1 }, [2, null], true]);
  await writer.clear();
  same(db.keys("*"), ["keyv/keyv:a"]);
}

const storage = createStorage({ driver: unstorageDriver(db) satisfies Driver });
await storage.setItems([{ key: "docs/a", value: { n: 1 } }], { ttl: 3600 });
await storage.setItemRaw("docs/raw", new Blob([Uint8Array.of(0, 255)]));
same([...(await storage.getItem("docs/raw", { type: "bytes" }))!], [0, 255]);
same([await storage.getItem("docs/a", { type: "text" }), db.ttl("storage:docs:a") > 0], ['{"n":1}', true]);
same(await storage.getItems(["docs/a"]), [{ key: "docs:a", value: { n: 1 } }]);
same((await storage.getKeys("docs")).sort(), ["docs:a", "docs:raw"]);
await storage.clear();
console.log(db.ping() + " " + db.dbsize());
await db.close();
`,
    },
    build: "tsc",
    run: "node main.js",
  },
};
