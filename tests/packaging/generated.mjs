// The generated files are what they come from. (That commands.json is what the engine declares, tests/catalog.rs holds.)
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { following } from "../../scripts/generate.mjs";
import { root } from "../../scripts/shell.mjs";

const files = Object.entries(following());
const stale = files.filter(([name, text]) => text !== readFileSync(join(root, name), "utf8"));
for (const [name] of stale) console.log(`FAIL ${name} is stale: npm run generate`);
console.log(`${files.length - stale.length} passed, ${stale.length} failed, 0 skipped`);
process.exitCode = stale.length > 0 ? 1 : 0;
