// `npm run soak -- ...` builds the project, and then runs tests/soak/stores.test.mjs with the same arguments.
import { join } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { build } from "./build.mjs";
import { program, root } from "./shell.mjs";

await program(async () => {
  await build({ quiet: true });
  const main = join(root, "tests/soak/stores.test.mjs");
  process.argv = [process.argv[0], main, ...process.argv.slice(2)];
  await import(pathToFileURL(main));
});
