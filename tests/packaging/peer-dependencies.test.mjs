// The peer dependency ranges include the versions that the tests use, and the tests use the newest major version of each.
// needs: redis-server
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import semver from "semver";

const { peerDependencies, devDependencies } = JSON.parse(readFileSync("package.json", "utf8"));

/** The installed versions of a package, including those under an alias such as `npm:ioredis@6.2.0`. */
const versionsOf = (peer) =>
  Object.entries(devDependencies).flatMap(([name, version]) => {
    if (name === peer) return [version];
    return version.startsWith(`npm:${peer}@`) ? [version.slice(`npm:${peer}@`.length)] : [];
  });

for (const [peer, range] of Object.entries(peerDependencies)) {
  test(`${peer}: the range includes the tested versions and no newer major version`, () => {
    const versions = semver.rsort(versionsOf(peer));
    for (const version of versions) assert.ok(semver.satisfies(version, range), `${version} is outside ${range}`);
    assert.ok(semver.gtr(semver.inc(versions[0], "major"), range), `${range} allows an untested major version`);
  });
}

/** Test files to repeat with the major versions that are installed under an alias. */
const REPEATS = {
  "tests/drivers/isolation.test.mjs": "ioredis=ioredis6,redis=redis5",
  "tests/frameworks/hono-cache.test.mjs": "hono=hono5",
  "tests/frameworks/hono-session.test.mjs": "hono=hono5",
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
