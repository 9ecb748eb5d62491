// openNextCache() in a stand-in for OpenNext's command line. tests/packaging/projects/open-next.test.mjs uses the real one.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";

const INIT = ".open-next/cloudflare/init.js";
const NEXT_OUTPUT = ".next/package.json";
const FILES = {
  earlier: ".next/cache/fetch-cache/response",
  fetched: ".open-next/cache/__fetch/id/response",
  page: ".open-next/cache/id/index.cache",
};
const STARTED_AT = Date.UTC(2020, 0, 1);

/** Runs the command among files that are newer than its start, except for `older`. */
function run(t, { script = "opennextjs-cloudflare", command = "build", older, code = 0 } = {}) {
  const cwd = mkdtempSync(join(tmpdir(), "cachelet-build-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  for (const file of [INIT, NEXT_OUTPUT, ...Object.values(FILES)]) {
    mkdirSync(dirname(join(cwd, file)), { recursive: true });
    writeFileSync(join(cwd, file), "");
  }
  if (older) utimesSync(join(cwd, older), 0, new Date(STARTED_AT - 60_000));
  writeFileSync(
    join(cwd, `${script}.mjs`),
    `import { openNextCache } from "${import.meta.resolve("../../dist/cloudflare/durable-object-client.js")}";
Date.now = () => ${STARTED_AT};
openNextCache();
process.exitCode = ${code};`,
  );
  const { stderr } = spawnSync(process.execPath, [`${script}.mjs`, command], { cwd, encoding: "utf8" });
  const left = Object.keys(FILES).filter((name) => existsSync(join(cwd, FILES[name])));
  return { stderr, left, beganAt: Number(/\d+/.exec(readFileSync(join(cwd, INIT), "utf8"))) };
}

test("a build records its start, and neither reuses nor deploys fetched responses", (t) => {
  assert.deepEqual(run(t), { stderr: "", left: ["page"], beganAt: STARTED_AT });
});

test("a build that skips Next.js began when Next.js did", (t) => {
  assert.equal(run(t, { older: NEXT_OUTPUT }).beganAt, STARTED_AT - 60_000);
});

test("other commands change nothing", (t) => {
  for (const options of [{ command: "deploy" }, { script: "next" }])
    assert.deepEqual(run(t, options), { stderr: "", left: Object.keys(FILES), beganAt: 0 });
});

test("an earlier build keeps its start if this one fails or is written elsewhere", (t) => {
  assert.equal(run(t, { code: 1 }).beganAt, 0);
  const { stderr, beganAt } = run(t, { older: INIT });
  assert.match(stderr, /did not find this build.*__fetch/);
  assert.equal(beganAt, 0);
});
