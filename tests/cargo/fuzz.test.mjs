// Runs each fuzz target for 20 seconds. For a longer run, use `node scripts/fuzz.mjs 600`.
// needs: cxx
import { fuzz } from "../../scripts/fuzz.mjs";
import { run } from "../../scripts/shell.mjs";
import { compileOnly, native, rust } from "./cargo.mjs";

const SECONDS = 20;

// With an empty list of targets, fuzz() builds all of them and runs none.
if (compileOnly) await fuzz(native, rust.host, SECONDS, []);
else process.exitCode = (await run(process.execPath, ["scripts/fuzz.mjs", String(SECONDS)])) ? 0 : 1;
