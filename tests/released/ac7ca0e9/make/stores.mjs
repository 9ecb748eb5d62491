// Wrote the kinds of store that 371eb1d has too, with the same data. It empties stores/ first. See ../README.md.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { fixture, readJson } from "../../../js/released/workspace.mjs";
import { output, patch, reuse } from "./reuse.mjs";

patch("scenarios/objects.mjs", [['"cache:map",', '"cache:map", "cache:witness",']]);
await reuse("stores.mjs", []);

// The tests use the files of 371eb1d.
for (const file of ["contents.json", "shared-contents.json"]) {
  assert.deepEqual(readJson(output(file)), readJson(fixture("371eb1d", file)));
  rmSync(output(file));
}
