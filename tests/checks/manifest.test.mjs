// Checks package.json: the copies of its version, and the ranges of its peer dependencies.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { staleVersions } from "../../scripts/version.mjs";

test("the crate and the docs have the package's version", () => {
  const paths = staleVersions().map(([path]) => path);
  assert.deepEqual(paths, [], `Run "npm run version" to update ${paths.join(", ")}`);
});

// npm enforces the range of an optional peer even if nothing imports it, and only "*" also accepts prereleases.
// The peers must stay declared, because strict layouts such as pnpm's hide undeclared packages.
test("peer dependencies are optional and accept every version", () => {
  const { peerDependencies, peerDependenciesMeta } = JSON.parse(readFileSync("package.json", "utf8"));
  for (const [name, range] of Object.entries(peerDependencies))
    assert.deepEqual([name, range, peerDependenciesMeta[name]], [name, "*", { optional: true }]);
});
