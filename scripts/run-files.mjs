// @ts-check
// Runs test files and reports their results: `node scripts/run-files.mjs TIMEOUT_MS FILE...`. Started by test.mjs.
//
// This uses the API of node:test, because `node --test` always starts its files in the order of their names.
import { spawn } from "node:child_process";
import { once, setMaxListeners } from "node:events";
import { availableParallelism, constants, getPriority, setPriority } from "node:os";
import { resolve } from "node:path";
import { PassThrough } from "node:stream";
import { pipeline } from "node:stream/promises";
import { run } from "node:test";
import { readDurations, saveDurations } from "./durations.mjs";
import reporter from "./reporter.mjs";
import { runScheduled } from "./schedule.mjs";
import { onCi, say } from "./shell.mjs";
import { compiles, hasLongForm, lanesOf } from "./tiers.mjs";

const [timeout, ...paths] = process.argv.slice(2);
// One more than two cores can run, because most files spend part of their time waiting.
const lanes = Number(process.env.CACHELET_LANES) || Math.min(2, availableParallelism()) + 1;
const isSerial = lanes === 1 || paths.length === 1;

const events = new PassThrough({ objectMode: true });
/** @type {Record<string, number>} */
const measured = {};
// Each call of run() adds listeners to the process.
setMaxListeners(0, process);

/**
 * Runs a file with `--no-run` and without a timeout. A failure is ignored, because the test repeats and reports it.
 * @param {string} path
 */
async function compile(path) {
  const start = performance.now();
  say(`compiling for ${path}`);
  const child = spawn(process.execPath, [path, "--no-run"], { stdio: "ignore" });
  // In CI, the compiler gets the time that the tests leave idle. On a shared machine, that could starve it.
  if (onCi && child.pid) setPriority(child.pid, Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
  await once(child, "exit");
  say(`compiled for ${path} in ${Math.round((performance.now() - start) / 1000)} s`);
}

/**
 * Runs a file. If others run beside it, its results are reported together when it ends.
 * @param {string} path
 */
async function runFile(path) {
  const start = performance.now();
  const buffered = [];
  let passed = true;
  // The `timeout` option limits each test, but not a file that hangs outside its tests.
  for await (const event of run({ files: [path], signal: AbortSignal.timeout(Number(timeout)) })) {
    if (event.type === "test:fail" && !event.data.todo) passed = false;
    // These are the totals of this one file. The reporter prints those of all files.
    if (event.type === "test:diagnostic" && !event.data.file) continue;
    // Node names the file that called test(), which may be a helper that many test files share.
    if (event.data?.file) event.data.entryFile = resolve(path);
    if (isSerial) events.write(event);
    else buffered.push(event);
  }
  for (const event of buffered) events.write(event);
  if (passed) measured[path] = (performance.now() - start) / 1000;
  else process.exitCode = 1;
}

const durations = readDurations();
// The recorded durations are those of the short forms, so a long form neither uses nor replaces them.
const longForms = process.env.CACHELET_ALL_CASES === "1" ? paths.filter(hasLongForm) : [];
for (const path of longForms) delete durations[path];
const files = paths.map((path) => ({ path, seconds: durations[path], lanes: lanesOf(path), compiles: compiles(path) }));
await Promise.all([
  runScheduled(files, { lanes, compile, run: runFile }).then(() => events.end()),
  pipeline(reporter(events), process.stdout, { end: false }),
]);
for (const path of longForms) delete measured[path];
saveDurations(measured);
// A test that timed out may have left a process that holds its output open, which would keep this one alive.
process.stdout.write("", () => process.exit());
