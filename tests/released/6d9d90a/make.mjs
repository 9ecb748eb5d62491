// Wrote stores/ and digest.json. See README.md.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { emptyDirectory, fixture, load, packageDirectory } from "../../js/released/workspace.mjs";

const output = (path) => fileURLToPath(new URL(path, import.meta.url));
rmSync(output("stores"), { recursive: true, force: true });

// The generator of 653a8b7 writes every kind of store. The data is that of 05911d7's format 2.
symlinkSync(output("../../js/chromium.mjs"), fixture("../js/chromium.mjs"));
cpSync(fixture("653a8b7/make.mjs"), fixture("generator/make.mjs"));
writeFileSync(
  fixture("generator/fill.mjs"),
  `import { formats } from "../05911d7/make/fill.mjs";
export const { fill, options, packed } = formats[2];`,
);
const target = emptyDirectory();
execFileSync(process.execPath, [fixture("generator/make.mjs"), packageDirectory, target], {
  stdio: "inherit",
  env: { ...process.env, CLOUDFLARE_CF_FETCH_ENABLED: "false" },
});
const filter = (path) => !/files-killed$|\.(?:rdb|aof)$/.test(path);
cpSync(join(target, "stores"), output("stores"), { recursive: true, filter });

// Values that span frames: a plain string, a string compressed in blocks, and a list.
const { open } = await load(join(packageDirectory, "dist/platform/node.js"));
const { files } = await load(join(packageDirectory, "dist/storage/files.js"));
const noise = (seed, outputLength) => createHash("shake128", { outputLength }).update(seed).digest();
const db = await open({ storage: files(output("stores/split")), config: { "enable-debug-command": "yes" } });
db.set("plain", noise("plain", 70_000));
db.set("compressed", Buffer.concat([Buffer.alloc(300_000, "abc"), noise("compressed", 40_000), Buffer.alloc(100_000)]));
for (let index = 0; index < 70; index++) db.rpush("list", noise(String(index), 1000));
await db.portable().save();
// Finishes deleting the log that the snapshot replaced.
db.instance.persistence.flush();
db.append("plain", "from the log");
writeFileSync(output("digest.json"), `${JSON.stringify(db.call("DEBUG", "DIGEST"))}\n`);
await db.close();
