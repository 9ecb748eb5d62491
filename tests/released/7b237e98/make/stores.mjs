// Wrote the kinds of store that 371eb1d has too, with the same data. It empties stores/ first. See ../README.md.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { fixture, readJson } from "../../../js/released/workspace.mjs";
import { output, patch, reuse } from "./reuse.mjs";

patch("scenarios/objects.mjs", [['"cache:map",', '"cache:map", "cache:witness",']]);
// The first generator was written for Miniflare 4, whose options startWorker() takes.
patch("../653a8b7/make.mjs", [
  ['{ Miniflare } from "miniflare"', `{ startWorker } from "${import.meta.resolve("../../../support/workerd.mjs")}"`],
  ["new Miniflare({", "startWorker({"],
  ['durableObjects: { CACHE: { className: "Cache", useSQLite: true } },', '}, { durableObjects: { CACHE: "Cache" },'],
]);
await reuse("stores.mjs", [['["new Miniflare({", "new Miniflare({ cf: false,"],', ""]]);

// The tests use the files of 371eb1d.
for (const file of ["contents.json", "shared-contents.json"]) {
  assert.deepEqual(readJson(output(file)), readJson(fixture("371eb1d", file)));
  rmSync(output(file));
}
