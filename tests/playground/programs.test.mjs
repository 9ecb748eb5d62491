// A learner's JavaScript on a lesson's servers: the closing examples, the journal and the limits.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runProgram } from "../../www/code/program.js";
import { isJavaScript } from "../../www/console/javascript.js";
import { isSecret } from "../../www/console/secret.js";
import { sound, withoutSecrets } from "../../www/learn/kept.js";
import { assertSolves, lessonOf, replay, selected } from "./lessons/play.mjs";
import { startSandbox } from "./lessons/sandbox.mjs";

async function run(play, source, onBlocked) {
  const output = [];
  const console = play.world.isCluster ? "App" : play.lastConsole;
  await runProgram(
    startSandbox((text) => output.push(text)),
    source,
    { play, console, perform: (entry) => play.do(entry), onBlocked },
  );
  return output;
}

function open(t, id = "01-counters", entries = []) {
  const play = replay(lessonOf(id), entries);
  t.after(() => play.close());
  return play;
}

for (const { id, code } of selected)
  test(`${id}: the closing example prints the results that it shows, also when it is repeated`, async (t) => {
    const play = open(t, id);
    for (; play.step; play.next()) {
      if (play.step.code) await run(play, play.step.code);
      assertSolves(play, play.step.code ? [] : play.step.solutions[0]);
    }
    const shown = [...code.matchAll(/console\.log\(.*; \/\/ (.*)/g)].map(([, result]) => result);
    assert.ok(shown.length > 0);
    assert.deepEqual(await run(play, `{${code}\n}\n{${code}\n}`), [...shown, ...shown]);
  });

test("a program solves a step, and its journal replays without the code", async (t) => {
  const play = open(t);
  const output = await run(
    play,
    String.raw`await redis.set("user:1:name", "Alice");
    for (const text of ["", "a b", "'\"\\\n", "é✓", "$cursor", "@10kb"]) {
      await redis.set("a", text, { px: 1500 });
      if ((await redis.get("a")) !== text) throw new Error(text);
    }
    await redis.set("b", Uint8Array.of(0, 255));
    await sleep(1001);
    console.log(await redis.pttl("a"), await redis.binary().get("b"), new Date());`,
  );
  assert.deepEqual(output, ["499 [0, 255] 2026-01-01T12:00:01.001Z"]);
  const copy = open(t, "01-counters", sound(JSON.parse(JSON.stringify(play.entries))));
  assert.deepEqual([copy.isDone, copy.shown], [true, play.shown]);
});

test("blocking commands and subscriptions wait for another client", async (t) => {
  const play = open(t);
  const when = (line) => (isBlocked) => isBlocked && setImmediate(() => play.run(line));
  assert.deepEqual(await run(play, 'redis.blpop("q", 0)', when("RPUSH q x")), ['["q", "x"]']);
  const listen = 'for await (const { message } of await redis.subscribe("c")) { console.log(message); break; }';
  assert.deepEqual(await run(play, listen, when("PUBLISH c hi")), ["hi"]);
  await assert.rejects(run(play, 'redis.blpop("q", 0); await sleep(1); throw new Error("early")'), /early/);
  for (const line of ["RPUSH q y", "LLEN q"]) play.run(line);
  assert.equal(play.shown.at(-1).text, "1");
});

test("errors and exceeded limits end a program with an explanation", async (t) => {
  for (const [source, message] of [
    ["1;\nmissing()", /missing is not defined \(line 2\)/],
    ['1;\nawait redis.lpush("views", 1)', /WRONGTYPE.*line 2/],
    ['redis.lpush("views", 1); 1', /WRONGTYPE/],
    ['1;\nredis.lpush("views", 1).then(String); 1', /WRONGTYPE.*line 2/],
    ['1;\nawait redis.multi().call("NOPE").exec()', /EXECABORT.*line 2/],
    ["1;\nfor (const end = Date.now() + 5; Date.now() < end; );", /waits for the clock \(line 2\)/],
    ['import { open } from "cachelet"', /Remove import/],
    ['connect("Z").ping()', /one of: A, B/],
    ["for (;;) await redis.ping()", /2,000 commands/],
    ["for (;;) redis.ping()", /too many commands/],
    ["setInterval(() => {}, 1)", /2,000 timers/],
    ["sleep(Infinity)", /seconds of sleep/],
    ['redis.set("a", "x".repeat(1e6))', /too much data/],
    ['await redis.setrange("a", 5e6, "x"); for (;;) await redis.get("a")', /characters of replies/],
    ['await redis.setrange("a", 5e6, "x"); for (let i = 0; i < 1900; i++) redis.get("a")', /characters of replies/],
  ])
    await assert.rejects(run(open(t), source), message);
  const output = await run(open(t), 'for (let i = 0; i < 1e4; i++) console.log("x".repeat(1e4))');
  assert.deepEqual([output.length, output[0].length], [200, 2000]);
});

test("a syntax error has its line and column", async (t) => {
  for (const [source, message] of [
    ["1;\nconst = 1", "Unexpected token '=' (line 2, column 7)"],
    ['1;\nredis.set("a" 1);\n2', "missing ) after argument list (line 2, column 15)"],
    ["1;\nif (true) {\n  2;\n", "This { is never closed (line 2, column 11)"],
    ["if (true) {\n}\n}\n3", "Unexpected } (line 3, column 1)"],
    ['1;\nredis.get("a);\n2', "This string is never closed (line 2, column 11)"],
    ["1;\nredis.get(`a);\n2", "This ` is never closed (line 2, column 11)"],
    ["1;\nredis.get(“a”);", "Invalid or unexpected token (line 2, column 11)"],
    ["1;\nconst a =", "Unexpected end of the code (line 2, column 10)"],
    ["const ab = 1;\nconst ab = 2;\nab", "Identifier 'ab' has already been declared (line 2, column 7)"],
    ["1;\nbreak;\n2", "Illegal break statement (line 2, column 1)"],
    ["[1].forEach(() => {\n  await sleep(1);\n})", "await is only valid in an async function (line 2, column 3)"],
  ])
    await assert.rejects(run(open(t), source), { message: `SyntaxError: ${message}` });
});

test("a program can catch the failure of a server that is down", async (t) => {
  const play = open(t, "19b-replication-lag", [["run", "M", "kill M"]]);
  assert.match((await run(play, 'connect("M").ping().catch(String)'))[0], /Connection refused/);
});

test("an endless Lua script lets the clock advance, and can be killed", async (t) => {
  const source = `const script = redis.eval("while true do end", []).catch(String);
    await sleep(60_000);
    await connect().call("SCRIPT", "KILL");
    await sleep(1);
    console.log(await script);`;
  assert.match((await run(open(t), source))[0], /killed/);
});

test("passwords and malformed entries are not saved", () => {
  assert.deepEqual(withoutSecrets([["code", "A/1", "PING\nAUTH secret"], ["end"]]), [["end"]]);
  assert.ok(isSecret('redis.auth("secret")'));
  assert.deepEqual(sound([["code", 1, 2], ["sleep", "x"], ["sleep", -1], ["toString"]]), []);
});

test("JavaScript at the prompt is told apart from commands", () => {
  assert.ok(['redis.set("a", 1)', 'await redis.get("a")', "const a = 1"].every(isJavaScript));
  assert.ok(!["JSON.GET a", `EVAL "redis.call('PING')" 0`, "WAIT 1 0"].some(isJavaScript));
});
