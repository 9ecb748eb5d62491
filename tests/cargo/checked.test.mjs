// Runs the simulator on an engine with debug assertions, which state the invariants of memory and residency. The engine
// goes into a copy of dist/. To replay a seed, set CACHELET_RELEASE_BUILD=target/checked-build for simulator/main.mjs.
//
// needs: redis-server, redis8-server, libfaketime
import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { buildWasm } from "../../scripts/build.mjs";
import { readManifest } from "../../scripts/manifest.mjs";
import { root } from "../../scripts/shell.mjs";
import { COMMAND_SEEDS, MAXSTORAGE_SEEDS, PAGING_SEEDS, PARTS_SEEDS, STALL_SEEDS } from "../simulator/seeds.mjs";
import { compileOnly } from "./cargo.mjs";

const BUILD = "target/checked-build";

rmSync(join(root, BUILD), { recursive: true, force: true });
cpSync(join(root, "dist"), join(root, BUILD, "dist"), { recursive: true });
await buildWasm({
  ...readManifest(),
  build: { profile: "checked", "out-dir": join(BUILD, "dist/wasm") },
  // Keeps function names for stack traces.
  "wasm-bindgen": { flags: [] },
});
if (compileOnly) process.exit();

process.env.CACHELET_RELEASE_BUILD = join(root, BUILD);
const { Supervisor } = await import("../simulator/supervisor.mjs");
const supervisor = new Supervisor();
after(() => supervisor.stop());

for (const seed of [
  ...COMMAND_SEEDS.slice(0, 8),
  ...MAXSTORAGE_SEEDS,
  ...PAGING_SEEDS,
  ...PARTS_SEEDS,
  ...STALL_SEEDS,
]) {
  test(`seed ${seed} breaks no assertion`, async () => {
    const { failures, statistics } = await supervisor.run(await supervisor.plan(seed));
    // This build has a larger stack and more static data, so only the release build is held to the memory limits' rules.
    assert.deepEqual(
      failures.filter(({ kind }) => /^(?:trap|hang|uncaught error)/.test(kind)),
      [],
    );
    assert.ok(statistics.requests > 0);
  });
}
