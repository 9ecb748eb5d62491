// Repeats the tests of the integrations with the previous major versions of their peer dependencies.
// needs: redis-server
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";

/** Test files to repeat with the major versions that are installed under an alias. */
const REPEATS = {
  "tests/clients/drivers/isolation.test.mjs": "ioredis=ioredis5,redis=redis5",
  "tests/frameworks/hono-cache.test.mjs": "hono=hono4",
  "tests/frameworks/hono-personal.test.mjs": "hono=hono4",
  "tests/frameworks/hono-session.test.mjs": "hono=hono4",
};

for (const [file, peers] of Object.entries(REPEATS)) {
  test(`${file} passes with ${peers}`, () => {
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      ["--import", "./tests/support/peer-versions.mjs", file],
      {
        encoding: "utf8",
        timeout: 240_000,
        env: { ...process.env, NODE_TEST_CONTEXT: undefined, CACHELET_PEERS: peers },
      },
    );
    assert.equal(status, 0, stdout + stderr);
  });
}
