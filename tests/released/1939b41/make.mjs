// Wrote stores/. See README.md.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { load, packageDirectory } from "../../js/released/workspace.mjs";

const output = (path) => fileURLToPath(new URL(path, import.meta.url));
rmSync(output("stores"), { recursive: true, force: true });

const { open } = await load(join(packageDirectory, "dist/platform/node.js"));
const { files } = await load(join(packageDirectory, "dist/storage/files.js"));

for (const [name, loadOnDemand] of Object.entries({ plain: false, "on-demand": true })) {
  const config = loadOnDemand ? { "auto-aof-rewrite-min-size": 1000 } : {};
  const db = await open({ storage: files(output(`stores/${name}`)), config, loadOnDemand });
  const run = (line) => db.call(...line.split(" "));
  /** The IDs are in the year 2100, so their records do not expire. */
  const write = (key) => {
    run(`JSON.SET doc:${key} $ {"name":"${key}","list":[1,2.5,null]}`);
    run(`XADD stream:${key} 4102444800000-0 f v`);
    run(`XCFGSET stream:${key} IDMP-MAXSIZE 7`);
    run(`XADD stream:${key} IDMP p i * f v`);
    run(`XADD stream:${key} IDMPAUTO p * f w`);
    run(`XGROUP CREATE stream:${key} g 0`);
    run(`XREADGROUP GROUP g c STREAMS stream:${key} >`);
    run(`XNACK stream:${key} g FAIL IDS 2 4102444800000-2 4102444800000-0`);
    return db.instance.persistence.flush();
  };
  for (let index = 0; index < 600; index++) db.set(`key:${index}`, `${index ** 5} ${Math.sqrt(index)}`);
  await write("snapshot");
  await db.portable().save();
  await write("patch");
  for (let index = 0; index < 8; index++) db.append(`key:${index}`, " patched");
  await db.instance.persistence.flush();
  await new Promise((resolve) => setTimeout(resolve, 1500));
  await write("log");
  await db.close();
}
