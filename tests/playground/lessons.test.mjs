// Every lesson of the playground, played on the engine. Arguments select lessons by parts of their IDs.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { journalOf, known, lastLesson, progress } from "../../www/learn/kept.js";
import { readLesson } from "../../www/learn/lesson.js";
import { readLink } from "../../www/learn/link.js";
import { NAMED } from "../../www/learn/machine.js";
import { textOf } from "../../www/learn/replies.js";
import { assertFacts } from "./lessons/facts.mjs";
import { nearMissCase } from "./lessons/near-misses.mjs";
import {
  assertSolves,
  atStep,
  fairnessCases,
  lessonOf,
  replay,
  runCase,
  selected,
  serverCases,
} from "./lessons/play.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const stepTest = sampledTest(/the solution passes$/, /^0[35]-.*each slip/);

const ask = (play, command) => textOf(play.world.ask(command));

/** The keys and values in a step's checks that also occur in its solution, and so must come from the learner. */
function requiredValues({ checks, solutions }) {
  const checked = new Set(JSON.stringify(checks).split(/[\s"]+/));
  const typed = solutions[0].flatMap((line) => NAMED.exec(line)[2].split(" ").slice(1));
  return typed.filter((word) => checked.has(word) && !/^(?:[A-Z-]+|0|-1|\*)$/.test(word));
}

for (const lesson of selected) {
  test(`${lesson.id} has every part, and its tasks state the values that are checked`, () => {
    assert.ok(lesson.problem && lesson.concept.includes("**"));
    for (const name of ["Trade-off", "Interview"]) assert.equal(lesson.notes.filter(([one]) => one === name).length, 1);
    for (const step of lesson.steps) {
      assert.ok(step.tell.length > 0 && step.won && step.checks.length > 0 && step.solutions.length > 1, step.task);
      const text = [step.task, ...step.tell].join(" ");
      const unstated = requiredValues(step).filter((value) => !text.includes(value));
      // 15-sessions has the learner look this key up.
      assert.deepEqual(
        unstated.filter((value) => value !== "session:s2"),
        [],
        step.task,
      );
    }
  });

  for (const [at, step] of lesson.steps.entries())
    for (const one of [...serverCases(step), ...fairnessCases(lesson, at), nearMissCase])
      stepTest(`${lesson.id}, step ${at + 1}: ${one.name}`, () =>
        runCase((entries) => replay(lesson, entries), at, one),
      );
}

test("the facts that lessons state are true of the engine", () => assertFacts((lesson) => replay(lesson)));

test("a trial leaves no trace in the learner's server or console", () =>
  atStep("18-locks", 1, (play) => {
    assertSolves(play, ["SET lock:job mine NX EX 10"]);
    assert.equal(play.shown.length, 2);
    assert.doesNotMatch(JSON.stringify(play.world.units), /rival/);
  }));

test("a reset restores data that an earlier step destroyed", () =>
  atStep("03-hashes", 1, (play, replace) => {
    assertSolves(play, [...play.step.solutions[0], "FLUSHALL"]);
    play.next();
    assertSolves(replace(play.resetJournal()), ["HSET user:1 plan premium"]);
  }));

test("a reset keeps the learner's own work from earlier steps", () =>
  atStep("01-counters", 1, (play, replace) => {
    assertSolves(play, ["SET mine 1", "SET user:1:name Alice"]);
    play.next();
    play.run("SET views 0");
    assert.equal(ask(replace(play.resetJournal()), "MGET mine views"), "1 41");
  }));

test("the order of actions matters where the task depends on it", () => {
  for (const [id, step, lines] of [
    ["14-restarts", 2, ["GET n", "kill"]],
    ["08b-invalidation", 3, ["HSET app invalidate yes", "traffic", "reprice"]],
    ["18-locks", 3, ["SET a b", "SET lock:b theirs"]],
  ])
    atStep(id, step, (play) => {
      for (const line of lines) play.run(line);
      assert.ok(!play.isDone, id);
    });
});

test("answers that only resemble the task do not pass", () => {
  for (const [id, step, lines] of [
    ["05-sets", 1, "SADD user:1:tags rust"],
    ["05-sets", 3, "SADD seen ann bob ; SCARD common"],
    ["09-full-memory", 2, "DEL page:1 page:40 ; 5x SET order:# x"],
    ["11-lfu", 1, "OBJECT FREQ page:1 ; STRLEN hit:1"],
    ["11-lfu", 2, "GET page:1 ; 60x SET new:# @10kb"],
    ["12-snapshots", 3, 'CONFIG SET save "30 1" ; wait 60 ; kill ; SET order:3 paid'],
    ["13-append-log", 2, "SRANDMEMBER lots ; SREM lots a"],
    ["13-append-log", 4, "CONFIG SET appendfsync always ; unplug ; SET order:3 paid"],
    ["18-locks", 1, "DEL lock:job ; SET lock:job mine NX EX 10"],
    ["19-streams", 5, "wait 60 ; XAUTOCLAIM log w w2 0 0"],
    ["20-failover", 1, "M> SET order:1 paid ; M> GET order:1 ; R1> SET x 1"],
    ["21-slots", 3, "App> 12x SET user:# x ; App> DEL {app}:user:1 {app}:user:6 {app}:user:12"],
  ])
    atStep(id, step, (play) => {
      for (const line of lines.split(" ; ")) play.run(line);
      assert.ok(!play.isDone, lines);
    });
});

test("a typed $cursor continues a scan, and is data in other commands", () =>
  atStep("07-one-thread", 1, (play) => {
    for (const line of [...play.step.solutions[0], "SET a $cursor"]) play.do(["type", "A", line]);
    assert.deepEqual([play.isDone, ask(play, "GET a")], [true, "$cursor"]);
  }));

test("a session continues in a console whose server is up", () =>
  atStep("20-failover", 3, (play) => {
    play.run("kill M");
    assert.equal(play.lastConsole, "R1");
  }));

test("common slips that no lesson lists get a general hint", () =>
  atStep("01-counters", 1, (play) => {
    for (const [line, hint] of [
      ['SET "a', /quote is missing/],
      ['JSON.SET order:2 $ {"items":[]}', /single quotes around JSON/],
      ['SET a "{"b": 1}"', /single quotes around JSON/],
      ['JSON.GET a $[?(@.b=="c")]', /single quotes around JSON/],
      [`JSON.SET a $ '{"b":1}`, /quote is missing/],
      ["SET a it's", /apostrophe/],
      ["SELECT 1", /SELECT 0/],
      ["SUBSCRIBE a", /SELECT 0/],
      ["GET a", /UNSUBSCRIBE/],
    ]) {
      play.run(line);
      assert.match(play.hint.text, hint);
    }
  }));

test("the running clock counts as waiting, and stops at the next step", () =>
  atStep("19-streams", 4, (play) => {
    play.isClockRunning = true;
    assertSolves(play, ["XACK log w $id"]);
    play.next();
    assert.equal(play.tick, undefined);
    play.do(["flow", 31_000]);
    assertSolves(play, ["XAUTOCLAIM log w w2 30000 0"]);
  }));

test("the log shows a snapshot after a rewrite, and which writes a crash lost", () =>
  atStep("14-restarts", 3, (play) => {
    assert.deepEqual(play.world.snapshot, { units: 3000, keys: 1 });
    assertSolves(play, play.step.solutions[0]);
    const lost = play.world.units.filter(({ isLost }) => isLost).map(({ effects }) => effects[0].text);
    assert.deepEqual(lost, ["SET cache:1 x"]);
  }));

test("the application's hit ratio agrees with the engine's own counters", () =>
  atStep("08a-cache-aside", 4, (play) => {
    const { world } = play;
    play.run("HSET app ttl 5");
    const calls = (name) => Number(new RegExp(`cmdstat_${name}:calls=(\\d+)`).exec(ask(play, "INFO commandstats"))[1]);
    world.ask("CONFIG RESETSTAT");
    world.run("traffic");
    const { requests, queries, hitRatio, average } = world.app.traffic;
    assert.deepEqual([calls("get"), calls("set")], [requests, queries]);
    assert.equal(hitRatio, 100 - (100 * queries) / requests);
    assert.ok(Math.abs(average - (1 + (51 * queries) / requests)) < 0.06);
  }));

test("live traffic gives the same results when its journal is replayed", () =>
  atStep("08a-cache-aside", 4, (play, replace) => {
    play.run("HSET app ttl 300");
    play.isClockRunning = true;
    for (let second = 0; second < 40; second++) play.do(play.tick);
    assert.ok(play.isDone);
    const copy = replace(play.entries);
    assert.deepEqual([copy.explanation, copy.world.app.traffic], [play.explanation, play.world.app.traffic]);
  }));

test("the application reports an invalid setting and falls back to the database", () =>
  atStep("08a-cache-aside", 3, (play) => {
    for (const line of ['HSET app ttl "one \\" minute"', "DEL product:7", "traffic"]) play.run(line);
    assert.match(play.world.app.error, /not an integer/);
    assert.equal(play.world.app.traffic.queries, 200);
  }));

// The playground of commit 9192692 wrote these. Its clock kept running, and each link stops in a lesson's last step.
const saved = JSON.parse(readFileSync(new URL("lessons/saved-9192692.json", import.meta.url), "utf8"));

function assertContinues({ lesson: id, entries }, step) {
  const play = replay(lessonOf(id), entries);
  assert.equal(play.at + 1, step);
  const sent = play.shown.filter((output) => output.sent);
  assert.equal(sent.length, entries.filter((entry) => entry.length === 3).length);
  assert.deepEqual(
    play.shown.filter(({ fault }) => fault),
    [],
  );
  const reset = replay(play.lesson, play.resetJournal());
  assertSolves(reset, reset.step.solutions[0]);
  for (const one of [play, reset]) one.close();
}

test("earlier share links open at the same step, which can be solved", async () => {
  for (const { hash, step } of saved.links) assertContinues(await readLink(hash), step);
  const { entries } = await readLink(saved.free);
  const play = replay(readLesson("", "needs server --appendonly yes"), entries);
  assert.deepEqual([ask(play, "TTL a"), ask(play, "LRANGE q 0 -1")], ["50", "x y"]);
  play.close();
});

test("links to the lessons that were completed at commit 4da9ef95 still solve every step", async () => {
  for (const hash of JSON.parse(readFileSync(new URL("lessons/saved-4da9ef95.json", import.meta.url), "utf8"))) {
    const { lesson, entries } = await readLink(hash);
    const play = replay(lessonOf(lesson));
    for (const entry of entries) {
      assert.ok(entry[0] !== "next" || play.isDone, `${lesson}, step ${play.at + 1}`);
      play.do(entry);
    }
    assert.equal(play.step, undefined);
    play.close();
  }
});

test("progress that was saved earlier still applies", () => {
  const value = { getItem: (name) => saved.storage[name] ?? null };
  Object.defineProperty(globalThis, "localStorage", { value, configurable: true });
  assert.equal([...progress()].filter(lessonOf).length, 9);
  assert.ok([...known()].every(lessonOf));
  assertContinues({ lesson: lastLesson(), entries: journalOf(lastLesson()) }, 4);
});
