// @ts-check
// Node's spec reporter, followed by a summary. In CI, a skipped test that tests/allowed-skips.txt does not list fails
// the run.
//
// Tests in Cargo, Deno, workerd, browsers and Python cannot use node:test. The file that starts them reports through
// its exit code, and this reporter reads their totals and skips from its output.
import { readFileSync } from "node:fs";
import { join, relative, resolve, sep } from "node:path";
import { Readable } from "node:stream";
import { spec } from "node:test/reporters";
import { inspect } from "node:util";
import { onCi, root } from "./shell.mjs";

const TOTALS = /^(?:test result: \w+\. )?(\d+) passed[,;] (\d+) failed[,;] (\d+) (?:skipped$|ignored)/gm;
const SKIP = /^SKIP (.*?) # |^test (.*) \.\.\. ignored/gm;
const EXCERPT_LINES = 20;
const SLOWEST_FILES = 10;

/** The results of one test file. */
class FileResult {
  output = "";
  seconds = 0;
  passed = 0;
  failed = 0;
  /** @type {string[]} */
  skips = [];
  /** The name and the error of the first test that node:test reported as failed. */
  firstFailure = "";

  /** Adds the results that the file printed. Node counted such a file as a single test. */
  addPrintedResults() {
    const totals = [...this.output.matchAll(TOTALS)];
    if (totals.length === 0) return;
    const [passed, failed, skipped] = [1, 2, 3].map((at) => totals.reduce((sum, line) => sum + Number(line[at]), 0));
    const names = [...this.output.matchAll(SKIP)].map(([, harness, cargo]) => harness ?? cargo);
    while (names.length < skipped) names.push("(unnamed)");
    this.passed = passed;
    this.failed = Math.max(this.failed, failed);
    this.skips.push(...names);
  }

  /** @returns {string} the first failure, or else the last lines of the output */
  excerpt() {
    const lines = (this.firstFailure || this.output).split("\n").filter((line) => line.trim());
    const first = lines.findIndex((line) => /^\s*(?:FAIL |thread .* panicked)/.test(line));
    const chosen = first < 0 ? lines.slice(-EXCERPT_LINES) : lines.slice(first, first + EXCERPT_LINES);
    return chosen.map((line) => `  ${line.slice(0, 300)}\n`).join("");
  }
}

/**
 * Passes events through, and records them by file.
 * @param {AsyncIterable<import("node:test/reporters").TestEvent>} events
 * @param {Map<string, FileResult>} results
 */
async function* record(events, results) {
  for await (const event of events) {
    yield event;
    const { type, data } = event;
    if (!data || !("file" in data) || !data.file) continue;
    const file = "entryFile" in data ? String(data.entryFile) : data.file;
    const path = relative(root, file).replaceAll(sep, "/");
    const result = results.get(path) ?? new FileResult();
    results.set(path, result);
    // If the file as a whole fails, only its output has the reason.
    if (type === "test:fail" && !data.todo && resolve(data.name) !== resolve(data.file)) {
      const { error } = data.details;
      result.firstFailure ||= `FAIL ${data.name}\n${inspect(error.cause ?? error)}`;
    }
    if (type === "test:stdout" || type === "test:stderr") {
      result.output += data.message;
    } else if (type === "test:complete" && resolve(data.name) === resolve(data.file)) {
      result.seconds = data.details.duration_ms / 1000;
    } else if (type === "test:pass" || type === "test:fail") {
      if (data.skip || data.todo) result.skips.push(data.name);
      else if (data.details.type !== "suite") result[type === "test:pass" ? "passed" : "failed"]++;
    }
  }
}

/** @param {AsyncIterable<import("node:test/reporters").TestEvent>} events */
export default async function* reporter(events) {
  /** @type {Map<string, FileResult>} */
  const results = new Map();
  yield* Readable.from(record(events, results)).pipe(new spec());

  yield "\nSlowest files:\n";
  for (const [path, { seconds }] of [...results].sort((a, b) => b[1].seconds - a[1].seconds).slice(0, SLOWEST_FILES)) {
    yield `${seconds.toFixed(1).padStart(7)} s  ${path}\n`;
  }
  const allowed = new Set(readFileSync(join(root, "tests/allowed-skips.txt"), "utf8").split(/\r?\n/));
  let [passed, failed, skipped] = [0, 0, 0];
  for (const [path, result] of results) {
    result.addPrintedResults();
    // Failures are repeated here because CI may keep only the end of a log.
    if (result.failed > 0) yield `\nFailed: ${path}\n${result.excerpt()}`;
    const unlisted = result.skips.map((name) => `${path}: ${name}`).filter((line) => !allowed.has(line));
    if (unlisted.length > 0) yield `\nSkipped, but not in tests/allowed-skips.txt:\n${unlisted.join("\n")}\n`;
    const refused = onCi ? unlisted.length : 0;
    passed += result.passed;
    failed += result.failed + refused;
    skipped += result.skips.length - refused;
  }
  yield `\n${passed} passed, ${failed} failed, ${skipped} skipped\n`;
  if (failed > 0) process.exitCode = 1;
}
