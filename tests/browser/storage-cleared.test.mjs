// Deletes a site's data under IndexedDB and OPFS stores. Chromium takes 40 seconds for that while an OPFS file is open,
// so tests/js/run-storage-browser.mjs does it only with IndexedDB unless the suite is named.
// needs: chromium
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const file = fileURLToPath(new URL("../js/run-storage-browser.mjs", import.meta.url));
process.exitCode = spawnSync(process.execPath, [file, "taken away"], { stdio: "inherit" }).status ?? 1;
