// Runs the steps of `npm test` and counts their tests. Several run side by side, one for each of `lanes`; then what a step
// prints is kept until it ends, so that its lines stay together.
//
// A step has a name and `run()`, which resolves to its counts. It may have `needs`, names of needs.mjs; `when()`, whether there is
// anything to do; `turn`, a word that only one running step has at a time; `built`, when it wants the step that `builds`.
import { spawn } from "node:child_process";
import { AsyncLocalStorage } from "node:async_hooks";
import { availableParallelism } from "node:os";
import { Advice, onCi, root, say } from "./shell.mjs";

const stepLimit = 10 * 60_000;
const excerptLines = 12;

/** Thrown by a step that this machine cannot run. */
export class Skip extends Error {}

/** Where the step that runs prints to: `(stream, text) => void`. */
const printer = new AsyncLocalStorage();

/** Performs all steps; their results, in the order of the steps. */
export async function performAll(steps, tools) {
  const lanes = Math.max(1, Math.min(Number(process.env.CACHELET_LANES) || 2, availableParallelism(), steps.length));
  const results = new Map();
  const waiting = [...steps];
  const running = new Set();
  const builder = steps.find((step) => step.builds);
  const isReady = (step) =>
    !(step.built && !results.has(builder)) &&
    ![...running].some(({ turn }) => turn !== undefined && turn === step.turn);
  await new Promise((done) => {
    const next = () => {
      if (results.size === steps.length) return done();
      while (running.size < lanes) {
        const at = waiting.findIndex(isReady);
        if (at < 0) return;
        const [step] = waiting.splice(at, 1);
        running.add(step);
        const isLost = step.built && results.get(builder).state === "failed";
        const result = isLost
          ? { ...empty(step), state: "failed", why: "not run: the build failed", failed: 1 }
          : perform(step, tools, lanes > 1);
        Promise.resolve(result).then((result) => {
          running.delete(step);
          results.set(step, result);
          next();
        });
      }
    };
    next();
  });
  return steps.map((step) => results.get(step));
}

const empty = ({ name }) => ({ name, state: "passed", why: "", ms: 0, passed: 0, failed: 0, skipped: 0 });

/** Run one step; never throws. What it prints comes at its end where it is `kept`. */
async function perform(step, tools, kept) {
  const result = empty(step);
  if (step.when && !step.when()) return { ...result, state: "absent" };
  const printed = [];
  const print = (stream, text) => {
    printed.push([stream, text]);
    if (!kept) stream.write(text);
  };
  if (kept) say(`${step.name} begins`);
  print(process.stdout, `\n--- ${step.name}\n`);
  const start = performance.now();
  try {
    const lacking = (step.needs ?? []).find((name) => tools.missing[name]);
    if (lacking) throw new Skip(tools.missing[lacking]);
    Object.assign(result, await printer.run(print, step.run));
  } catch (error) {
    if (error instanceof Skip) Object.assign(result, { state: "skipped", why: error.message });
    else
      Object.assign(result, {
        state: "failed",
        why: error instanceof Advice ? error.message : String(error.stack ?? error),
      });
  }
  if (result.failed > 0) result.state = "failed";
  if (result.state === "failed" && result.failed === 0) result.failed = 1;
  if (result.state === "skipped") {
    if (onCi)
      Object.assign(result, {
        state: "failed",
        failed: result.failed + 1,
        why: `skipped, which CI does not allow: ${result.why}`,
      });
    else result.skipped += 1;
  }
  result.ms = performance.now() - start;
  if (result.why) print(process.stdout, `${result.state}: ${result.why}\n`);
  if (kept) for (const [stream, text] of printed) stream.write(text);
  if (result.state === "failed") result.excerpt = excerpt(printed.map(([, text]) => text).join(""));
  return result;
}

/** What a failed step printed from its first failure on; its last lines where it names none. */
function excerpt(output) {
  const lines = output.split("\n").filter((line) => !/^\s*($|---$|duration_ms:|failureType:)/.test(line));
  const first = lines.findIndex((line) => /^\s*(FAIL |not ok |✖ |thread .* panicked)/.test(line));
  const chosen = first < 0 ? lines.slice(-excerptLines) : lines.slice(first, first + excerptLines);
  return chosen.map((line) => `  ${line.trim().slice(0, 200)}\n`).join("");
}

/**
 * Run a program, passing on what it prints and counting the tests in it. One that fails with the words `falseStart` has run no test,
 * and is started once more.
 */
export async function command(file, args, env, falseStart) {
  // A process group of its own, so that what a hanging suite has started ends with it.
  const child = spawn(file, args, { cwd: root, env, stdio: ["ignore", "pipe", "pipe"], detached: true });
  const end = (signal) => {
    try {
      process.kill(-child.pid, signal);
    } catch {}
  };
  const interrupted = (signal) => {
    end(signal);
    process.exit(130);
  };
  process.once("SIGINT", interrupted).once("SIGTERM", interrupted);
  const atExit = () => end("SIGKILL");
  process.once("exit", atExit);
  let late = false;
  const timer = setTimeout(() => {
    late = true;
    end("SIGKILL");
  }, stepLimit);

  const print = printer.getStore();
  let output = "";
  for (const [stream, terminal] of [
    [child.stdout, process.stdout],
    [child.stderr, process.stderr],
  ]) {
    stream.setEncoding("utf8");
    stream.on("data", (text) => {
      output += text;
      print(terminal, text);
    });
  }
  const code = await new Promise((done, fail) => child.on("error", fail).on("close", done));
  clearTimeout(timer);
  process.off("SIGINT", interrupted).off("SIGTERM", interrupted).off("exit", atExit);
  end("SIGKILL");

  if (code !== 0 && falseStart && output.includes(falseStart)) {
    print(process.stdout, `${falseStart}: it is started once more\n`);
    return command(file, args, env);
  }
  if (code === 77) throw new Skip(output.trimEnd().split("\n").at(-1) || "it says it cannot run here");
  const counts = count(output);
  if (counts.passed + counts.failed + counts.skipped === 0 && code === 0) counts.passed = 1;
  if (late) return { ...counts, state: "failed", why: `stopped after ${stepLimit / 60_000} minutes` };
  return code === 0 ? counts : { ...counts, state: "failed", why: `exit code ${code}` };
}

/** A check that either holds or does not, whatever it prints. */
export async function single(running) {
  const { state = "passed", why = "" } = await running;
  return state === "failed"
    ? { state, why, passed: 0, failed: 1, skipped: 0 }
    : { state, why, passed: 1, failed: 0, skipped: 0 };
}

/** The tests that a runner's output reports, summed over all its summaries. */
function count(output) {
  const counts = { passed: 0, failed: 0, skipped: 0 };
  const add = (name, number) => (counts[name] += Number(number ?? 0));
  for (const line of output.replace(/\x1b\[[\d;]*m/g, "").split("\n")) {
    let found;
    if ((found = /^(?:#|ℹ) (pass|fail|cancelled|skipped|todo) (\d+)$/.exec(line))) {
      add(
        { pass: "passed", fail: "failed", cancelled: "failed", skipped: "skipped", todo: "skipped" }[found[1]],
        found[2],
      );
    } else if ((found = /^test result: \w+\. (\d+) passed; (\d+) failed; (\d+) ignored/.exec(line))) {
      (add("passed", found[1]), add("failed", found[2]), add("skipped", found[3]));
    } else if (
      (found = /^(?:ok|FAILED) \| (\d+) passed(?: \(.*?\))? \| (\d+) failed(?: \(.*?\))?(?: \| (\d+) ignored)?/.exec(
        line,
      ))
    ) {
      (add("passed", found[1]), add("failed", found[2]), add("skipped", found[3]));
    } else if ((found = /^(\d+) passed, (\d+) failed, (\d+) skipped$/.exec(line))) {
      (add("passed", found[1]), add("failed", found[2]), add("skipped", found[3]));
    }
  }
  return counts;
}

/** Print the table, what failed, and the line of totals, `ms` being the time on the clock; returns the exit code. */
export function summary(results, ms) {
  const ran = results.filter(({ state }) => state !== "absent");
  const width = Math.max(...ran.map(({ name }) => name.length));
  const total = { passed: 0, failed: 0, skipped: 0 };
  process.stdout.write("\n");
  for (const result of ran) {
    for (const key of Object.keys(total)) total[key] += result[key];
    const counts = `${result.passed} passed${result.failed ? `, ${result.failed} failed` : ""}${result.skipped ? `, ${result.skipped} skipped` : ""}`;
    const why = result.why ? `  ${result.why.split("\n", 1)[0]}` : "";
    const mark = { passed: "ok  ", failed: "FAIL", skipped: "SKIP" }[result.state];
    process.stdout.write(
      `${mark}  ${result.name.padEnd(width)}  ${(result.ms / 1000).toFixed(1).padStart(6)} s  ${counts}${why}\n`,
    );
  }
  // The end of a log may be all that is kept of it.
  const failed = ran.filter(({ excerpt }) => excerpt);
  for (const { name, excerpt } of failed) process.stdout.write(`\n${name}:\n${excerpt}`);
  if (failed.length > 0) process.stdout.write(`\nfailed: ${failed.map(({ name }) => name).join(", ")}\n`);
  const seconds = Math.round(ms / 1000);
  process.stdout.write(
    `\n${Math.floor(seconds / 60)} min ${seconds % 60} s\n${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped\n`,
  );
  if (ran.some(({ state }) => state === "skipped"))
    say("some steps were SKIPPED, as named above: this run does not prove everything");
  return ran.some(({ state }) => state === "failed") ? 1 : 0;
}
