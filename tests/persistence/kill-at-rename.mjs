// Preloaded into a server: kills it just before the first rename whose target matches KILL_AT_RENAME, or before the
// rename with that number.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const point = process.env.KILL_AT_RENAME;
const { renameSync } = fs;
let count = 0;
fs.renameSync = (from, to) => {
  if (/^\d+$/.test(point) ? ++count === Number(point) : new RegExp(point).test(to))
    process.kill(process.pid, "SIGKILL");
  renameSync(from, to);
};
syncBuiltinESMExports();
