// Wrote stores/. See README.md.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { load, packageDirectory } from "../../js/released/workspace.mjs";
import { COMMANDS, NODE_SIZES } from "./data.mjs";

const output = (path) => fileURLToPath(new URL(path, import.meta.url));
rmSync(output("stores"), { recursive: true, force: true });

const { open } = await load(join(packageDirectory, "dist/platform/node.js"));
const { files } = await load(join(packageDirectory, "dist/storage/files.js"));

for (const [name, loadOnDemand] of Object.entries({ plain: false, "on-demand": true })) {
  const config = { maxstorage: "1gb", "enable-debug-command": "yes", ...NODE_SIZES };
  const db = await open({ storage: files(output(`stores/${name}`)), config, loadOnDemand });
  db.call("DEBUG", "PART-SIZE", 64);
  const run = (part) => (COMMANDS[part].forEach((command) => db.call(...command)), db.durable());
  await run("snapshot");
  await db.asyncClient().save();
  db.configSet("auto-aof-rewrite-min-size", loadOnDemand ? 100 : "1mb");
  await run("patch");
  await new Promise((resolve) => setTimeout(resolve, 1500));
  db.configSet("auto-aof-rewrite-min-size", "1mb");
  await run("log");
  await db.close();
}
