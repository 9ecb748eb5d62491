// What the dashboard asks about before it runs on a real database, and what its history saves.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { splitLine } from "../../dist/resp/split.js";
import { History } from "../../www/console/history.js";
import { textOf } from "../../www/learn/replies.js";
import { Session } from "../../www/learn/session.js";
import { Guard } from "../../www/server/guard.js";
import { Inspector } from "../../www/server/inspector.js";
import { assess, needsConfirmation } from "../../www/server/risk.js";
import { SessionState } from "../../www/server/session.js";
import { until } from "../support/wait.mjs";

const db = await open();
after(() => db.close());

function connect() {
  const waiting = [];
  const session = new Session(db.instance, (reply) => waiting.shift()(reply));
  return (words) =>
    new Promise((resolve) => {
      waiting.push(resolve);
      session.send(words);
    });
}

const call = connect();
const encode = (word) => (typeof word === "string" ? new TextEncoder().encode(word) : word);
const inspector = new Inspector({ call: (words) => call(words.map(encode)) });
const lookup = {
  command: (name) => inspector.call("COMMAND", "INFO", name),
  types: (keys) => inspector.types(0, keys),
};
const deny = () => Promise.reject(new Error("NOPERM"));
const denied = { command: deny, types: deny };
const asks = async (lines, isPaste = false, source = lookup) => needsConfirmation(await assess(lines, source), isPaste);
const linesOf = (text) => text.trim().split(/\s*[;\n]\s*/);

const READS = linesOf(`
  GET a; get flushall; "GET" a; KEYS *; SCAN 0; HGETALL h; INFO; PING; CONFIG GET *; CLIENT LIST; SLOWLOG GET
  ACL WHOAMI; SORT store; SORT l LIMIT 0 5; GEORADIUS g 0 0 1 km; EVAL_RO "return 1" 0; XREAD STREAMS s 0; JSON.GET j
  EXPIRETIME a; SELECT 1; MULTI; DISCARD`);
const OTHER_HARMLESS = linesOf(`
  SET a 1; SET a 1 EX 60; MSET a 1 b 2; INCR n; HSET h store 1; RPUSH l del; ZADD z 1 a; XADD s * f v; JSON.SET j $ 1
  XGROUP CREATE s g 0; EXEC; SUBSCRIBE c; PUBLISH c m; AUTH x; HELLO 3; CONFIG`);
const DESTRUCTIVE = linesOf(String.raw`
  FLUSHALL; flushall async; FlushDB; "FLUSHALL"; 'flushdb'; "\x46LUSHALL"; FLUSH"ALL"; DEL a; UNLINK a; GETDEL a
  SWAPDB 0 1; RENAME a b; MOVE a 1; COPY a b REPLACE; RESTORE a 0 x REPLACE; EXPIRE a 0; GETEX a PX 1
  HEXPIRE h 0 FIELDS 1 f; HDEL h f; LTRIM l 1 0; LPOP l; SPOP s; ZREMRANGEBYRANK z 0 -1; JSON.DEL j; XTRIM s MAXLEN 0
  XADD s maxlen 0 * f v; XGROUP DESTROY s g; XGROUP SETID s g $; SUNIONSTORE a b; SORT l STORE a; BITOP NOT a b
  GEORADIUS g 0 0 1 km STOREDIST a; SHUTDOWN NOSAVE; CONFIG SET maxmemory 1; config "set" a b; REPLICAOF NO ONE
  CLUSTER RESET; CLIENT KILL TYPE normal; CLIENT PAUSE 9; DEBUG RELOAD; ACL SETUSER default off; ACL DELUSER a; ACL LOAD
  FUNCTION FLUSH; FUNCTION DELETE f; FUNCTION LOAD REPLACE x; SCRIPT FLUSH; EVAL "return 1" 0; EVALSHA a 0; FCALL f 0
  NOSUCH; CONFIG NOSUCH; constructor; ""; 3 FLUSHALL; 10x DEL a; B> FLUSHALL`);

test("destructive and unknown commands ask, however they are written", async () => {
  for (const line of DESTRUCTIVE) assert.equal(await asks([line]), true, line);
});

test("reads, and writes that add or set values, do not ask", async () => {
  for (const line of [...READS, ...OTHER_HARMLESS]) assert.equal(await asks([line]), false, line);
});

test("a write that would replace a collection asks", async () => {
  db.call("RPUSH", "Queue", "job");
  db.call("ZADD", "board", 1, "ada");
  db.call("JSON.SET", "doc", "$", "[]");
  db.call("SET", "text", 1);
  const replacing = linesOf(`
    SET Queue 1; set "Queue" nx; SET Queue 1 XX; SETEX Queue 9 1; PSETEX board 9 1; MSET text 1 doc 2; MSETEX 2 a 1 board 2`);
  const harmless = linesOf(`
    SET text 2; SET queue 1; MSET text Queue; SET Queue 1 NX; SET Queue 1 GET; SETNX Queue 1; MSETNX Queue 1; RPUSH Queue 1`);
  for (const line of replacing) assert.equal(await asks([line]), true, line);
  for (const line of harmless) assert.equal(await asks([line]), false, line);
  assert.equal(await asks(["SET text 2"], false, { ...lookup, types: deny }), true);
  const risks = (await assess(["SET board 1", "SELECT 1", "SET text 1"], lookup)).map(({ risk }) => risk);
  assert.match(risks.join(), /existing sorted set.*could not be checked/);
});

test("types are read in the console's database, and the key browser stays in its own", async () => {
  db.call("SADD", "tags", "a");
  const keys = [encode("tags")];
  const [, ...types] = await Promise.all([inspector.select(2), inspector.types(0, keys), inspector.types(2, keys)]);
  assert.deepEqual(types, [["set"], ["none"]]);
  assert.equal(textOf(await inspector.call("DBSIZE")), "0");
  const send = connect();
  const state = new SessionState("live");
  const databases = [];
  for (const words of linesOf("SELECT 3; MULTI; SELECT 4; EXEC").map((line) => splitLine(line))) {
    state.update(words, await send(words));
    databases.push(state.nextDb);
  }
  assert.deepEqual(databases, [3, 3, undefined, 4]);
});

test("without COMMAND INFO, everything but reads asks", async () => {
  for (const line of READS) assert.equal(await asks([line], false, denied), false, line);
  for (const line of [...OTHER_HARMLESS, ...DESTRUCTIVE]) assert.equal(await asks([line], false, denied), true, line);
});

test("every declared command that deletes asks, and no read-only one does", async () => {
  const commands = JSON.parse(readFileSync(new URL("../../js/generated/commands.json", import.meta.url), "utf8"));
  for (const { name, flags, keys } of commands) {
    const isAsked = await asks([name.replace("|", " ")]);
    if (keys.some((key) => key.flags.includes("delete"))) assert.equal(isAsked, true, name);
    if (flags.includes("readonly")) assert.equal(isAsked, false, name);
  }
});

test("a paste asks unless it only reads", async () => {
  assert.equal(await asks(READS, true), false);
  assert.equal(await asks(["GET a", "SET a 1"], true), true);
});

test("input keeps its order, and a refusal also cancels what was typed ahead", async () => {
  const answers = [];
  const guard = new Guard(
    () => lookup,
    () => new Promise((answer) => answers.push(answer)),
  );
  const enter = (lines) => {
    const sent = [];
    const all = lines.map((line) => guard.allows([line], "A", false).then((may) => may && sent.push(line)));
    return Promise.all(all).then(() => sent);
  };
  const lines = ["MULTI", "SET a 1", "DEL a", "GET a", "EXEC"];
  const refused = enter(lines);
  (await until(() => answers.shift()))(false);
  assert.deepEqual(await refused, ["MULTI", "SET a 1"]);
  const confirmed = enter(lines);
  (await until(() => answers.shift()))(true);
  assert.deepEqual(await confirmed, lines);
  const disconnected = enter(["FLUSHDB"]);
  const answer = await until(() => answers.shift());
  guard.cancel("A");
  answer(true);
  assert.deepEqual(await disconnected, []);
});

test("a question names the database that the connection has selected", async () => {
  for (const [lines, ...expected] of [
    ["SELECT 3; SELECT 99", 3, false],
    ["MULTI; SELECT 3", 0, true],
    ["MULTI; SELECT 3; DISCARD", 0, false],
    ["MULTI; SELECT 3; NOSUCH; EXEC", 0, false],
    ["MULTI; GET a; SELECT 3; EXEC", 3, false],
    ["SELECT 3; MULTI; RESET", 0, false],
  ]) {
    const send = connect();
    const state = new SessionState("live");
    for (const words of linesOf(lines).map((line) => splitLine(line))) state.update(words, await send(words));
    assert.deepEqual([state.db, state.tx], expected, lines);
  }
});

test("each target has its own history, and no secret is saved", async () => {
  const saved = new Map([["cachelet-console-history", '["FLUSHALL"]']]);
  const value = { getItem: (name) => saved.get(name), setItem: (name, text) => saved.set(name, text) };
  Object.defineProperty(globalThis, "localStorage", { value, configurable: true });
  const historyOf = (id) => new History({ id, secrets: () => ["the-token", undefined, ""] });
  const secrets = linesOf(`
    AUTH hunter2; B> AUTH hunter2; 2x auth hunter2; CONFIG SET requirepass hunter2; redis-cli -a hunter2 PING
    SET url redis://ann:hunter2@host; the-token; SET a the-token`);
  const history = historyOf("one");
  for (const line of ["GET a", ...secrets]) history.add(line);
  historyOf(undefined).add("GET unsaved");
  await until(() => saved.size > 1);
  const latest = [new History(), ...["one", "two", undefined].map(historyOf)].map((one) => one.walk(-1, ""));
  assert.deepEqual(latest, ["FLUSHALL", "GET a", "", ""]);
  assert.doesNotMatch([...saved].join(), /hunter2|the-token|unsaved/);
});
