// Runs the tests with real Deno processes on a denokv server too. The runner passes its path in CACHELET_DENOKV.
// needs: denokv
import assert from "node:assert/strict";

assert.ok(process.env.CACHELET_DENOKV, "Set CACHELET_DENOKV, or run npm test -- denokv");
await import("./instances.test.mjs");
await import("./linearizable.test.mjs");
