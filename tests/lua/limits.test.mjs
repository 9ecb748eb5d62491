// @ts-check
// Scripts that reach a memory or step limit, in the real wasm module: each ends with a reply, and leaves the engine
// usable and its memory free. CACHELET_SEEDS adds that many runs at other memory limits.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { openSync, ReplyError } from "../../dist/platform/node.js";

const MB = 1 << 20;
const SEEDS = Number(process.env.CACHELET_SEEDS ?? 0);

/** @typedef {ReturnType<typeof openSync>} Database */

/** Keeps the value of an expression until memory runs out. @param {string} value */
const accumulate = (value) => `local t for i=1,1e9 do t={t,${value}} end`;

/** Repeats a statement with an ever longer string `s`. @param {string} unit @param {string} statement */
const growing = (unit, statement) => `for i=14,40 do local s=('${unit}'):rep(1.8^i) ${statement} end`;

/** These run at every limit. */
const BASIC = [
  "local t={1} for i=1,40 do t={t,t} end return #cjson.encode(t)",
  "local t={} for i=1,8 do t[i]=t end return #cmsgpack.pack(t)",
  "local t={} for i=1,1e9 do t[i]={i} end",
  "local t={} t[1]=t t[2]=t return t",
  "local t={1} for i=1,40 do t={t,t} end return t",
  "local t=('x'):rep(1e5) for i=1,40 do t={t,t} end return t",
  "local s='x' while true do s=s..s end",
];

const ALLOCATIONS = [
  ...[
    "i..''",
    "function() return i end",
    "newproxy(true)",
    "cjson.new()",
    "setmetatable({},{__mode='k'})",
    "coroutine.create(function() end)",
    "loadstring('return function() end')",
    "redis.call('TIME')",
    "('x'):rep(15000)",
  ].map(accumulate),
  "local function f(n) if n>0 then f(n-1) end coroutine.yield() return function() return n end end " +
    accumulate("(function() local c=coroutine.wrap(f) c(15000) return c end)()"),
  "local t={} for i=1,1e9 do t[i+.5]=i end",
  "local t={} for i=1,1e9 do table.insert(t,#t+1,i) end",
  "local function f(...) return 1,f(1,...) end f(unpack({},1,7000))",
  "local s=('x'):rep(5e5) local function f(c) return c=='a' and s or (('ab'):gsub('.',f)) end f()",
  "local s=(' '):rep(1e4) load(function() return s end)",
  "local s=('x'):rep(1e5) return s:gsub('.+',('%0'):rep(1e5))",
  ...["table.concat(t)", "('%s'):rep(7000):format(unpack(t))", "redis.call('MGET',unpack(t))"].map(
    (call) => `local s,t=('x'):rep(1e6),{} for i=1,7000 do t[i]=s end return ${call}`,
  ),
  growing("\\0", "cjson.encode({[s]=s})"),
  growing("\\0", "string.format('%q',s)"),
  growing("x", "cjson.decode('\"'..s..'\"')"),
  growing("[],", "cjson.decode('['..s..'1]')"),
  growing("x", "cmsgpack.unpack(cmsgpack.pack(s,s))"),
  growing("x", "struct.pack(s) struct.unpack('s',struct.pack('s',s))"),
  growing("x", "s:upper() s:format() s:match('((.*))') s:gsub('^x','')"),
  growing("a-", "string.find('',s)"),
  growing("x", "pcall(error,s) pcall(assert,false,s) pcall(collectgarbage,s) pcall(function() return _G[s] end)"),
  growing("x", "pcall(coroutine.wrap(function() error(s) end))"),
  growing("x", "redis.error_reply(s) redis.log(0,s,s) redis.pcall(s) redis.pcall('ECHO',s)"),
  growing("x", "loadstring(s,s)"),
  growing(".a", "loadstring('return a'..s)"),
  growing("do local a=function() end end ", "loadstring(s)"),
];

const ENDLESS = [
  "redis.sha1hex(s)",
  "local _=s==u",
  "local _=s<u",
  "tonumber(s)",
  "pcall(cjson.decode,s)",
  "struct.size(s)",
  "redis.call('ECHO',s)",
  "collectgarbage()",
  "pcall(string.find,s,'['..('a'):rep(1e4)..']x')",
].map((statement) => `local s,u=(' '):rep(1e6),(' '):rep(1e6) while true do ${statement} end`);

/** @param {Database} db */
const usedMemory = (db) => Number(/^used_memory:(\d+)/m.exec(String(db.call("INFO", "memory")))?.[1]);

/** @param {number} limit In MB, or 0 for none. @param {number} data In MB. */
function openFilled(limit, data) {
  const db = openSync({ seed: [1, 2], ...(limit > 0 && { memoryLimit: Math.floor(limit * MB) }) });
  for (let key = 0; key < data * 1000; key++) db.set(`key:${key}`, "v".repeat(1000));
  db.call("EVAL", "return 1", 0);
  return db;
}

/** Runs a command that must fail, and checks that the engine recovers. @param {Database} db @param {[string, ...string[]]} command */
function assertStopped(db, command, message = /memory|limit/) {
  const [memory, keys] = [usedMemory(db), db.dbsize()];
  assert.throws(
    () => db.call(...command),
    (error) => error instanceof ReplyError && message.test(error.message),
  );
  assert.equal(db.call("EVAL", "return 1", 0), 1);
  assert.equal(db.dbsize(), keys);
  assert.ok(usedMemory(db) < memory + MB / 2, `${usedMemory(db) - memory} bytes were not released`);
}

const ALL = [...BASIC, ...ALLOCATIONS];
const SETUPS = [
  { limit: 16, data: 10, scripts: ALL },
  { limit: 96, data: 48, scripts: SEEDS ? ALL : BASIC },
  { limit: 96, data: 0, scripts: SEEDS ? ALL : [] },
  { limit: 0, data: 0, scripts: SEEDS ? ALL : BASIC },
  ...Array.from({ length: SEEDS }, (_, seed) => ({ limit: 16 - ((seed * 4.125) % 13), data: 0, scripts: ALL })),
];

for (const { limit, data, scripts } of SETUPS.filter(({ scripts }) => scripts.length > 0)) {
  test(`scripts are stopped with ${limit ? `a limit of ${limit} MB` : "no limit"} and ${data} MB of data`, async (t) => {
    const db = openFilled(limit, data);
    t.after(() => db.close());
    for (const script of scripts) await t.test(script, () => assertStopped(db, ["EVAL", script, "0"]));
  });
}

test("slow operations count toward the step limit", async (t) => {
  const db = openSync({ scriptSteps: 4_000_000 });
  t.after(() => db.close());
  const sparse = "local t={} for i=1,1e5 do t[i]=1 end for i=1,1e5 do t[i]=nil end for i=1,40 do t={t,t} end";
  for (const script of [...ENDLESS, `${sparse} cjson.encode(t)`, "load(math.random)"]) {
    await t.test(script, () => assertStopped(db, ["EVAL", script, "0"], /step limit|memory limit/));
  }
});

describe("with a limit of 16 MB", () => {
  /** @param {string} name @param {(db: Database) => void} check */
  const withDatabase = (name, check) =>
    test(name, (t) => {
      const db = openFilled(16, 0);
      t.after(() => db.close());
      check(db);
    });

  withDatabase("garbage is collected before an allocation fails", (db) => {
    assert.equal(db.call("EVAL", "for i=1,20 do local s=string.rep('x',9e6) end return 1", 0), 1);
    db.set("large", "x".repeat(2 * MB));
    assert.equal(db.call("EVAL", "for i=1,20 do redis.call('GET','large') end return 1", 0), 1);
  });

  withDatabase("large errors and status replies are not copied", (db) => {
    for (const end of ["error(s,0)", "error({err=s})", "return {err=s}", "return {ok=s}"]) {
      assertStopped(db, ["EVAL", `local s=('x'):rep(9e6) ${end}`, "0"], /does not fit/);
    }
    assertStopped(db, ["EVAL", "error(('x'):rep(1e4),0)", "0"], /^ERR x{10000} script: /);
  });

  withDatabase("a function that fills its library's variables does not keep the memory", (db) => {
    const body = "for i=1,args[1] do t={t} end return 1";
    db.call("FUNCTION", "LOAD", `#!lua name=a\nlocal t redis.register_function('f',function(_,args) ${body} end)`);
    assertStopped(db, ["FCALL", "f", "0", "1e9"]);
    assert.equal(db.call("FCALL", "f", 0, 10), 1);
  });

  withDatabase("loading a library is limited", (db) => {
    for (const call of ["redis.log(0,s)", "redis.register_function(s..i,function() end)"]) {
      assertStopped(db, ["FUNCTION", "LOAD", `#!lua name=a\nlocal s=('x'):rep(1e4) for i=1,1e9 do ${call} end`]);
    }
  });

  withDatabase("large EVAL bodies do not fill the memory", (db) => {
    for (let i = 0; i < 100; i++) assert.equal(db.call("EVAL", `return #'${"x".repeat(2e5 + i)}'`, 0), 2e5 + i);
    assert.ok(usedMemory(db) < 6 * MB);
  });

  withDatabase("a script that writes without end is refused", (db) => {
    assert.throws(() => db.call("EVAL", "for i=1,1e9 do redis.call('SET',i,('x'):rep(500)) end", 0), ReplyError);
    db.call("FLUSHALL", "SYNC");
    assert.equal(db.call("EVAL", "return 1", 0), 1);
  });
});
