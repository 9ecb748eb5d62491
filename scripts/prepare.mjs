// Builds the package where npm installs it from a git address: npm then runs this in a clone of its own, whose packages are installed, and
// packs what is there. In a checkout somebody works in, `npm start` and `npm test` build, and this does nothing.
import { build } from "./build.mjs";
import { noteInstalled } from "./npm.mjs";
import { program, root } from "./shell.mjs";

await program(async () => {
  if ((process.env.INIT_CWD ?? root) === root) return;
  noteInstalled();
  await build();
});
