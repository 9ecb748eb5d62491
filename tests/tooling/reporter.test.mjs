// The reporter counts the results of every kind of test file, and rejects unlisted skips in CI.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { root } from "../../scripts/shell.mjs";

const directory = realpathSync(mkdtempSync(join(tmpdir(), "cachelet-reporter-")));
after(() => rmSync(directory, { recursive: true }));

/** Runs a test file with this source. */
function runSource(source, CI = "true") {
  const file = join(directory, "case.mjs");
  writeFileSync(file, source);
  const args = ["scripts/run-files.mjs", "60000", file];
  const env = { ...process.env, CI, NODE_TEST_CONTEXT: undefined };
  return spawnSync(process.execPath, args, { cwd: root, env, encoding: "utf8" });
}

/** The same, but returns only the exit code and the line of totals. */
function report(source, CI) {
  const { status, stdout } = runSource(source, CI);
  return [status, stdout.trim().split("\n").at(-1)];
}

const prints = (text) => `console.log(${JSON.stringify(text)});`;
const nodeTest = (code) => `import { describe, test } from "node:test"; test("passes", () => {}); ${code}`;

for (const [name, source] of Object.entries({
  "node:test test": nodeTest('test("a", { skip: true }, () => {});'),
  "node:test suite": nodeTest('describe("a", { skip: true }, () => {});'),
  "harness test": prints("SKIP suite: a # reason\n1 passed, 0 failed, 1 skipped"),
  "test without a name": prints("1 passed, 0 failed, 1 skipped"),
  "Cargo test": prints("test a ... ignored\ntest result: ok. 1 passed; 0 failed; 1 ignored; 0 measured"),
})) {
  test(`a skipped ${name} fails only in CI`, () => {
    assert.deepEqual(report(source), [1, "1 passed, 1 failed, 0 skipped"]);
    assert.deepEqual(report(source, ""), [0, "1 passed, 0 failed, 1 skipped"]);
  });
}

test("a printed failure fails the run, whatever the exit code", () => {
  assert.deepEqual(report(prints("3 passed, 2 failed, 0 skipped")), [1, "3 passed, 2 failed, 0 skipped"]);
});

test("a crash after the totals fails the run", () => {
  assert.deepEqual(report(`${prints("3 passed, 0 failed, 0 skipped")} throw 1;`), [1, "3 passed, 1 failed, 0 skipped"]);
});

test("a suite that throws fails the run", () => {
  assert.equal(report(nodeTest('describe("a", () => { throw new Error("no"); });'))[0], 1);
});

const summaryOf = (source) => runSource(source).stdout.split("\nFailed: ")[1];

test("the summary names a failed test and its error, rather than unrelated output", () => {
  const failing = 'describe("suite", () => test("breaks", () => { throw new Error("the reason"); }));';
  const summary = summaryOf(nodeTest(prints("an expected warning") + failing));
  assert.match(summary, /FAIL breaks\n +Error: the reason\n/);
  assert.doesNotMatch(summary, /an expected warning/);
});

test("the summary of a file without node:test has its output", () => {
  assert.match(summaryOf(`${prints("the reason")} process.exit(1);`), /the reason/);
});
