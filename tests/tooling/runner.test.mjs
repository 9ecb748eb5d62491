// The test runner finds every test file, starts the longest first, and compiles outside the timeout.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { after, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { checkedFiles, exemptFiles } from "../../scripts/checked-files.mjs";
import { readDurations, saveDurations } from "../../scripts/durations.mjs";
import { runScheduled } from "../../scripts/schedule.mjs";
import { root } from "../../scripts/shell.mjs";
import { compiles, hasLongForm, testFiles } from "../../scripts/tiers.mjs";

const directory = realpathSync(mkdtempSync(join(tmpdir(), "cachelet-runner-")));
after(() => rmSync(directory, { recursive: true }));

const read = (path) => readFileSync(join(root, path), "utf8");
const testPaths = testFiles().map(({ path }) => path);

test("a file that uses node:test is run, or imported by another file", () => {
  const sources = [...checkedFiles(), ...exemptFiles()].filter((path) => /^tests\/.*\.mjs$/.test(path));
  const text = sources.map(read).join("\n");
  const forgotten = sources.filter(
    (path) =>
      !testPaths.includes(path) &&
      /^import .* from "node:test";$/m.test(read(path)) &&
      !text.includes(`/${basename(path)}"`),
  );
  assert.deepEqual(forgotten, [], "name a test file tests/SUBJECT/NAME.test.mjs");
});

test("every file that runs Cargo is compiled before its timeout starts", () => {
  // This one only runs rustc on a small fixture.
  const runsCargo = (path) =>
    /^import .*\/(?:cargo|toolchain)\.mjs";$/m.test(read(path)) && !path.endsWith("shrink-checks.test.mjs");
  assert.deepEqual(testPaths.filter(compiles), testPaths.filter(runsCargo));
});

/** Starts the scheduler on jobs that last until the test finishes them. */
function schedule(lanes, files) {
  const active = new Map();
  const job = (name) => new Promise((resolve) => active.set(name, resolve));
  const done = runScheduled(
    Object.entries(files).map(([path, file]) => ({ path, lanes: 1, compiles: false, ...file })),
    { lanes, compile: (path) => job(`compile ${path}`), run: job },
  );
  /** Finishes jobs, and returns the names of those that are active afterwards, in the order in which they started. */
  async function finish(...names) {
    for (const name of names) {
      active.get(name)();
      active.delete(name);
    }
    await setImmediate();
    return [...active.keys()];
  }
  return { done, finish };
}

test("files without a duration start first, then the longest", async () => {
  const { done, finish } = schedule(2, { a: { seconds: 1 }, b: { seconds: 9 }, c: {}, d: { seconds: 5 } });
  assert.deepEqual(await finish(), ["c", "b"]);
  assert.deepEqual(await finish("b"), ["c", "d"]);
  assert.deepEqual(await finish("c"), ["d", "a"]);
  assert.deepEqual(await finish("a", "d"), []);
  await done;
});

test("a file that takes several lanes waits for them, and is not overtaken", async () => {
  const { done, finish } = schedule(3, { a: {}, b: {}, wide: { lanes: 1.5 }, c: {}, huge: { lanes: 4 } });
  assert.deepEqual(await finish(), ["a", "b"]);
  assert.deepEqual(await finish("a"), ["b", "wide"]);
  assert.deepEqual(await finish("b"), ["wide", "c"]);
  assert.deepEqual(await finish("wide", "c"), ["huge"]);
  await finish("huge");
  await done;
});

test("other files run during compilation, and compiled ones only after all of it", async () => {
  const { done, finish } = schedule(2, { x: { compiles: true }, y: { compiles: true }, a: {}, b: {}, c: {} });
  assert.deepEqual(await finish(), ["compile x", "a", "b"]);
  assert.deepEqual(await finish("compile x"), ["a", "b", "compile y"]);
  assert.deepEqual(await finish("a", "b"), ["compile y", "c"]);
  assert.deepEqual(await finish("compile y"), ["c", "x"]);
  assert.deepEqual(await finish("c"), ["x", "y"]);
  await finish("x", "y");
  await done;
});

test("with one lane, nothing overlaps", async () => {
  const { done, finish } = schedule(1, { a: {}, x: { compiles: true } });
  assert.deepEqual(await finish(), ["compile x"]);
  assert.deepEqual(await finish("compile x"), ["a"]);
  assert.deepEqual(await finish("a"), ["x"]);
  await finish("x");
  await done;
});

/** Writes test files and runs them. Returns the exit code, the line of totals and the whole output. */
function runFiles(timeoutMs, sources, variables = {}) {
  const paths = Object.entries(sources).map(([name, source]) => {
    const path = join(directory, "tests", name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, source);
    return path;
  });
  const env = { ...process.env, CI: "true", CACHELET_LANES: "3", NODE_TEST_CONTEXT: undefined, ...variables };
  const args = ["scripts/run-files.mjs", String(timeoutMs), ...paths];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, env, encoding: "utf8" });
  return { status, totals: stdout.trim().split("\n").at(-1), output: stdout + stderr };
}

test("compilation may take longer than the timeout, but a test may not", () => {
  const TIMEOUT_MS = 5_000;
  const { status, totals, output } = runFiles(TIMEOUT_MS, {
    "cargo/slow-compiler.test.mjs": `
      import { readFileSync, writeFileSync } from "node:fs";
      const binary = new URL("binary", import.meta.url);
      if (process.argv.includes("--no-run")) setTimeout(() => writeFileSync(binary, ""), ${TIMEOUT_MS + 500});
      else readFileSync(binary);`,
    "server/hangs.test.mjs": "setInterval(() => {}, 1000);",
  });
  assert.deepEqual([status, totals], [1, "1 passed, 1 failed, 0 skipped"], output);
  assert.match(output, /^Failed: .*hangs\.test\.mjs$/m);
});

test("a compilation error is reported by the test", () => {
  const { status, output } = runFiles(60_000, { "cargo/broken.test.mjs": 'throw new Error("does not compile");' });
  assert.equal(status, 1);
  assert.match(output, /does not compile/);
});

/** Runs a file with one passing and one failing test, whose short form is `pattern`. */
function runSampled(pattern, allCases) {
  const source = `
    import { sampledTest } from "${new URL("../memory/support/selection.mjs", import.meta.url)}";
    const test = sampledTest(${pattern});
    test("passes", () => {});
    test("fails", () => Promise.reject(new Error()));`;
  return runFiles(60_000, { "server/sampled.test.mjs": source }, { CACHELET_ALL_CASES: allCases });
}

test("a short form runs its sample without skips, and a long form runs every test", () => {
  assert.equal(runSampled(/passes/, "").totals, "1 passed, 0 failed, 0 skipped");
  const { totals, output } = runSampled(/passes/, "1");
  assert.equal(totals, "1 passed, 1 failed, 0 skipped");
  assert.match(output, /^Failed: .*sampled\.test\.mjs$/m);
});

test("a short form fails if its pattern matches no test", () => {
  const { status, output } = runSampled(/renamed/, "");
  assert.equal(status, 1);
  assert.match(output, /No test matches \/renamed\//);
});

test("the full tier finds the files that have a long form", () => {
  const paths = ["tests/js/run-tabs.mjs", "tests/memory/large-keys.test.mjs", "tests/simulator/plans.test.mjs"];
  assert.deepEqual(paths.map(hasLongForm), [true, true, false]);
});

test("the results of many files are counted once, without warnings", () => {
  const source = 'import { test } from "node:test"; test("a", () => {}); test("b", () => {});';
  const sources = Object.fromEntries(Array.from({ length: 12 }, (_, index) => [`server/${index}.test.mjs`, source]));
  const { status, totals, output } = runFiles(60_000, sources);
  assert.deepEqual([status, totals], [0, "24 passed, 0 failed, 0 skipped"], output);
  assert.doesNotMatch(output, /Warning|duration_ms/);
});

test("saved durations keep the files that did not run, and drop those that do not exist", () => {
  const file = join(directory, "durations.json");
  const [first, second] = testPaths;
  writeFileSync(file, JSON.stringify({ [first]: 7, [second]: 8, "tests/server/removed.test.mjs": 9 }));
  saveDurations({ [second]: 1.2 }, file);
  assert.deepEqual(readDurations(file), { [first]: 7, [second]: 2 });
});
