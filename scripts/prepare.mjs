// Builds the package when npm installs it from a Git URL. npm runs this in a temporary clone with its dependencies
// installed, and packs the result. In a developer's checkout it does nothing, because `npm start` and `npm test` build.
import { realpathSync } from "node:fs";
import { build } from "./build.mjs";
import { noteInstalled } from "./npm.mjs";
import { program, root } from "./shell.mjs";

await program(async () => {
  // The native function also resolves substituted drives and differences in case.
  if (realpathSync.native(process.env.INIT_CWD ?? root) === realpathSync.native(root)) return;
  noteInstalled();
  await build();
});
