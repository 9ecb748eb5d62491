// A million commands from four tabs that share a database, while tabs close, crash, navigate, freeze and stay busy at
// random. Each round ends with a wipe or a deletion under load, which no data may survive. The history of all tabs must
// be linearizable, and a command may reject only if its page was left or the database was cleared.
//
// CACHELET_BROWSER     chromium or firefox, which cannot freeze tabs
// CACHELET_OPERATIONS  the minimum number of commands
// CACHELET_ROUNDS      the minimum number of rounds
// CACHELET_SEED        selects the faults, though timing also affects them
// CACHELET_PLANT       doubled-incr or stale-read: plants a fault in the pages, so the test must fail
// needs: chromium
import assert from "node:assert/strict";
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { randomOf } from "../cloudflare/slot-migration/world.mjs";
import { startBrowser } from "./tabs-browser.mjs";
import { CLEARINGS, Round } from "./tabs-round.mjs";

const COMMANDS = Number(process.env.CACHELET_OPERATIONS ?? 1_000_000);
const MIN_ROUNDS = Number(process.env.CACHELET_ROUNDS ?? 6);

const total = { rounds: 0, commands: 0, writes: 0, unanswered: 0, rejected: {}, faults: {} };
/** Each is reported at the end, so that one run shows all of them. */
const failures = [];

const increment = (counts, name) => void (counts[name] = (counts[name] ?? 0) + 1);

/** Adds a round to the totals, and returns its problems. */
function evaluate(history) {
  const unexpected = [];
  for (const record of history.records) {
    if (record.end === undefined) total.unanswered++;
    else if (record.error === undefined) {
      total.commands++;
      if (record.name !== "get") total.writes++;
    } else {
      const cause = history.causeOf(record);
      increment(total.rejected, cause);
      if (cause.startsWith("unexpected")) unexpected.push(record);
    }
  }
  const problems = history.violations();
  const [first] = unexpected.sort((a, b) => a.end - b.end);
  if (first)
    problems.push(`${unexpected.length} commands rejected unexpectedly. The first:\n  ${JSON.stringify(first)}`);
  const uncaught = history.events.find(({ what }) => what.startsWith("uncaught"));
  if (uncaught) problems.push(`Page ${uncaught.page} had an ${uncaught.what}`);
  return problems;
}

/** Prints the first problems and the round's events, and saves the whole history. */
function reportFailure(name, history, problems) {
  const file = join(mkdtempSync(join(tmpdir(), "cachelet-tabs-history-")), "history.jsonl");
  const lines = [...problems, ...history.events, ...history.records].map((entry) => JSON.stringify(entry));
  writeFileSync(file, lines.join("\n"));
  console.log(`${name} failed:\n${problems.slice(0, 3).join("\n")}\nEvents:\n${history.describeEvents()}`);
  console.log(`The history is in ${file}`);
  failures.push(...problems.map((problem) => `${name}: ${problem.split("\n")[0]}`));
}

test("shared tabs are linearizable under faults, and a clearing leaves nothing", { timeout: 1_800_000 }, async (t) => {
  const browser = await startBrowser();
  t.after(() => browser.close());
  const random = randomOf(Number(process.env.CACHELET_SEED ?? 1));
  const count = (fault) => increment(total.faults, fault);
  const clearings = Object.keys(CLEARINGS);
  const startedAt = performance.now();
  const seconds = () => Math.round((performance.now() - startedAt) / 1000);
  try {
    while (total.commands < COMMANDS || total.rounds < MIN_ROUNDS) {
      const name = `round ${total.rounds}`;
      const round = new Round({ browser, random, count, name, planted: process.env.CACHELET_PLANT });
      try {
        await round.run(clearings[total.rounds % clearings.length]);
      } catch (error) {
        reportFailure(name, round.history, [`${error.message}\nTabs at ${Date.now()}:\n${await round.diagnose()}`]);
        throw error;
      }
      const problems = evaluate(round.history);
      if (problems.length > 0) reportFailure(name, round.history, problems);
      total.rounds++;
      console.log(`After ${name}: ${total.commands} commands in ${seconds()} s`);
    }
  } finally {
    console.log(`Totals: ${JSON.stringify({ browser: browser.name, seconds: seconds(), ...total })}`);
  }
  assert.deepEqual(failures, []);
});
