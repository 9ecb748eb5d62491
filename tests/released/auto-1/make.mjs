// Wrote stores/ and recorded.json. See README.md.
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { load, packageDirectory } from "../../js/released/workspace.mjs";

const output = (path) => fileURLToPath(new URL(path, import.meta.url));
rmSync(output("stores"), { recursive: true, force: true });

const { open } = await load(join(packageDirectory, "dist/platform/node.js"));
const { files } = await load(join(packageDirectory, "dist/storage/files.js"));

const recorded = {};
for (const [name, loadOnDemand] of Object.entries({ plain: false, "on-demand": true })) {
  const config = { maxmemory: "450kb", "maxmemory-policy": "allkeys-auto" };
  const db = await open({ storage: files(output(`stores/${name}`)), config, loadOnDemand, seed: [1, 2] });
  const set = (key) => db.set(key, key.padEnd(200, "."));
  const scan = async (from, to) => {
    for (let index = from; index < to; index++) {
      set(`cold:${index}`);
      if (db.get(`hot:${index % 20}`) === null) set(`hot:${index % 20}`);
      if (index % 20 === 0) await db.durable();
    }
  };
  await scan(0, 2900);
  const earlier = db.keys("*");
  await scan(2900, 3000);
  await db.asyncClient().save();
  await scan(3000, 3050);
  const keys = db.keys("*").sort();
  recorded[name] = { keys, evicted: earlier.filter((key) => !keys.includes(key)) };
  await db.close();
}
writeFileSync(output("recorded.json"), `${JSON.stringify(recorded)}\n`);
