// Runs each fuzz target for 20 seconds. For a longer run, use `node scripts/fuzz.mjs 600`.
// needs: cxx
import { run } from "../../scripts/shell.mjs";

process.exitCode = (await run(process.execPath, ["scripts/fuzz.mjs", "20"])) ? 0 : 1;
