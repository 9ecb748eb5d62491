// @ts-check
// Compares the fake Deno KV, on which other tests rely, with the real one.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { observe } from "./kv-probes.mjs";
import { FakeKv } from "../support/fake-kv.mjs";

test("FakeKv has the behavior and the limits of Deno KV", async () => {
  const deno = process.env.CACHELET_DENO ?? "node_modules/.bin/deno";
  const real = execFileSync(deno, ["run", "--unstable-kv", "tests/deno/kv-probes.mjs"], { encoding: "utf8" });
  assert.deepEqual(await observe(new FakeKv()), JSON.parse(real));
});
