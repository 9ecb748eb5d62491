// The memory that every instance of the release build takes, and the margin on its small stack.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Slots } from "../../dist/database/slots.js";
import { openSync } from "../../dist/platform/node.js";
import { encodeCommand } from "../../dist/resp/codec.js";
import { splitLine } from "../../dist/resp/split.js";
import { memory } from "../../dist/storage/memory.js";
import { readManifest } from "../../scripts/manifest.mjs";
import { examples } from "../../scripts/reference.mjs";

const KB = 1024;
const STACK_BYTES = readManifest().build["stack-size"];
const PAINT = 0xa5;

const skip = process.env.CACHELET_QUICK === "1" && "a quick build has a larger stack";

/** Opens a database for the duration of a test, and returns it with its WebAssembly memory. */
function open(t, options) {
  const { Instance } = WebAssembly;
  let wasm;
  WebAssembly.Instance = class extends Instance {
    constructor(...args) {
      super(...args);
      wasm = this.exports.memory;
    }
  };
  try {
    const db = openSync(options);
    t.after(() => db.close());
    return { db, wasm };
  } finally {
    WebAssembly.Instance = Instance;
  }
}

const objectSettings = (storage) => ({
  storage,
  loadOnDemand: true,
  memoryLimit: "96mb",
  config: { appendfsync: "always" },
});

test("a stored database with one key takes at most 640 KB, so that 100 fit in 64 MB", { skip }, async (t) => {
  const storage = memory();
  const first = open(t, objectSettings(storage));
  first.db.set("key", "x".repeat(200));
  first.db.call("SAVE");
  await first.db.close();
  const reopened = open(t, objectSettings(storage));
  assert.equal(reopened.db.get("key").length, 200);
  for (const { wasm } of [first, reopened]) assert.ok(wasm.buffer.byteLength <= 640 * KB, `${wasm.buffer.byteLength}`);
});

test("checking for free memory does not enlarge a small instance", { skip }, (t) => {
  const { db, wasm } = open(t);
  db.set("key", "x".repeat(10 * KB));
  db.get("key");
  db.call("COPY", "key", "copy");
  assert.ok(wasm.buffer.byteLength < 1024 * KB, `${wasm.buffer.byteLength}`);
});

test("a new instance that is filled by one command still reports OOM and recovers", (t) => {
  for (const megabytes of [4, 8, 9]) {
    const { db } = open(t, { memoryLimit: megabytes << 20 });
    const fill = "for i = 1, 1e7 do redis.call('SET', i, string.rep('x', 500)) end";
    assert.throws(() => db.call("EVAL", fill, 0), /OOM|memory/);
    assert.ok(db.dbsize() > 1_000);
    db.flushall();
    assert.equal(db.set("key", "value"), "OK");
  }
});

test("an instance whose unloaded data nearly fills its limit starts with a reserve", { skip }, async (t) => {
  const storage = memory();
  const { db } = open(t, objectSettings(storage));
  for (let index = 0; index < 4_000; index++) db.set(`key:${index}`, "x".repeat(1_000));
  db.call("SAVE");
  await db.close();
  const roomy = open(t, objectSettings(storage));
  const size = roomy.wasm.buffer.byteLength;
  await roomy.db.close();
  const tight = open(t, { ...objectSettings(storage), memoryLimit: "8mb" });
  assert.ok(tight.wasm.buffer.byteLength >= size + 192 * KB, `${size}, ${tight.wasm.buffer.byteLength}`);
  assert.equal(tight.db.get("key:1").length, 1_000);
});

/** Runs `work` on a new database and checks how much of the stack, at the start of memory, it overwrote. */
function assertStackMargin(t, what, work) {
  const { db, wasm } = open(t, { storage: memory() });
  new Uint8Array(wasm.buffer, 0, STACK_BYTES).fill(PAINT);
  work(db);
  const used = STACK_BYTES - new Uint8Array(wasm.buffer, 0, STACK_BYTES).findIndex((byte) => byte !== PAINT);
  assert.ok(used <= STACK_BYTES / 2, `${what} used ${used} bytes of stack`);
  return used;
}

const connect = (db) => db.instance.connect({ write: () => true, close() {} });

test("the example of every command uses at most half of the stack", { skip }, (t) => {
  const used = [...examples()].map(([command, lines]) =>
    assertStackMargin(t, command, (db) => {
      const session = connect(db);
      for (const line of lines) session.receive(encodeCommand(splitLine(line)).slice());
    }),
  );
  t.diagnostic(`at most ${Math.max(...used)} bytes`);
});

const nested = (opening, middle, closing, depth) => opening.repeat(depth) + middle + closing.repeat(depth);
const deepTable = (depth) => `local t = {} for i = 2, ${depth} do t = {t} end`;

/** Scripts at and beyond the nesting limits. Those with a pattern must fail with that error. */
const SCRIPTS = {
  parentheses: [`return ${nested("(", "1", ")", 190)}`],
  "too many parentheses": [`return ${nested("(", "1", ")", 10_000)}`, /too many syntax levels/],
  constructors: [`local t = ${nested("{", "", "}", 190)}`],
  blocks: [nested("do ", "", "end ", 190)],
  "function definitions": [`${nested("local function f() ", "", "end ", 190)} collectgarbage()`],
  concatenation: [`local a = 'a' return a${" .. a".repeat(190)}`],
  recursion: ["local function f() return 1 + f() end f()", /stack overflow/],
  pcall: ["local function f() pcall(f) end f()"],
  "error handlers": ["local function f() error() end xpcall(f, f)"],
  coroutines: ["local function f() coroutine.wrap(f)() end f()", /stack overflow/],
  metamethods: ["return setmetatable({}, { __index = function(t, k) return t[k] .. 1 end }).x", /stack overflow/],
  "gsub callbacks": ["local function f() string.gsub('a', 'a', f) end f()", /stack overflow/],
  "sort callbacks": ["local function f() table.sort({ 1, 2 }, f) end f()", /stack overflow/],
  "table.sort": ["local t = {} for i = 1, 2e4 do t[i] = math.min(i, 2e4 - i) end table.sort(t)"],
  patterns: ["return #string.match(string.rep('a', 5000), string.rep('a?', 5000))"],
  cjson: [`${deepTable(1_000)} cjson.decode(cjson.encode(t))`],
  "cjson with a raised limit": [`cjson.decode_max_depth(1e6) cjson.decode('${nested("[", "", "]", 2_000)}')`],
  "cmsgpack.pack": [`${deepTable(10_000)} return #cmsgpack.pack(t)`],
  "cmsgpack.unpack": ["pcall(cmsgpack.unpack, string.rep('\\145', 1e4) .. '\\1')"],
  "a nested reply": [`${deepTable(990)} return t`],
  "collecting nested tables": [`${deepTable(50_000)} collectgarbage() t = nil collectgarbage()`],
  "collecting nested closures": [
    "local f for i = 1, 2e4 do local g = f f = function() return g end end collectgarbage()",
  ],
};

const WORKLOADS = {
  "glob patterns"(db) {
    db.set("a".repeat(5_000), 1);
    assert.equal(db.keys("*a".repeat(900)).length, 1);
    db.keys("*a".repeat(5_000));
  },
  "nested requests": (db) => connect(db).receive(new TextEncoder().encode("*1\r\n".repeat(10_000))),
  SORT(db) {
    db.call("RPUSH", "list", ...Array.from({ length: 20_000 }, (_, index) => Math.min(index, 20_000 - index)));
    for (const options of [[], ["ALPHA"], ["BY", "weight:*", "LIMIT", 10_000, 10]]) db.call("SORT", "list", ...options);
  },
  "a large sorted set"(db) {
    db.call("ZADD", "set", ...Array.from({ length: 40_000 }, (_, index) => index));
    db.call("ZUNIONSTORE", "union", 2, "set", "set");
    assert.equal(db.call("ZREMRANGEBYRANK", "union", 10, -11), 19_980);
    db.call("RESTORE", "copy", 0, db.binary().call("DUMP", "set"));
    db.call("SAVE");
  },
  "a chain of blocked clients"(db) {
    for (let at = 0; at < 1_000; at++) connect(db).receive(encodeCommand(["BLMOVE", at, at + 1, "LEFT", "LEFT", 0]));
    db.rpush("0", "item");
    assert.equal(db.llen("1000"), 1);
  },
  "the largest stack frames inside a script inside a transaction"(db) {
    db.pfadd("a", "x");
    const script = "redis.call('PFMERGE', 'b', 'a') redis.call('DUMP', 'b') return redis.call('PFCOUNT', 'a', 'b')";
    assert.deepEqual(db.multi().call("EVAL", script, 0).exec(), [1]);
  },
  "the deepest JSON document and path inside a script inside a transaction"(db) {
    const filters = `$${nested("[?@", ` =~ "${nested("(", "a", ")", 16)}" && @..* == $ || @ == $[0]`, "]", 16)}`;
    for (const document of [nested('{"a":', "1.5e-300", "}", 127), nested("[", '"\\n"', "]", 127)]) {
      const commands = [
        ["JSON.SET", "j", "$", document],
        ["JSON.MERGE", "j", "$", document],
        ["JSON.GET", "j", "$..*", filters],
        ["JSON.RESP", "j"],
        ["JSON.ARRINDEX", "j", "$", document.slice(document.startsWith("[") ? 1 : 5, -1)],
        ["COPY", "j", "copy", "REPLACE"],
        ["RESTORE", "copy", 0, () => db.binary().call("DUMP", "j"), "REPLACE"],
        ["JSON.DEL", "copy", "$..*"],
      ];
      for (const command of commands) {
        const args = command.map((arg) => (typeof arg === "function" ? arg() : arg));
        assert.deepEqual(
          db
            .multi()
            .call("EVAL", "redis.call(unpack(ARGV)) return 1", 0, ...args)
            .exec(),
          [1],
        );
      }
      db.call("SAVE");
    }
    assert.throws(() => db.call("JSON.SET", "j", "$", "[".repeat(10_000)), /recursion limit/);
  },
  "a slot map": (db) => new Slots(db.instance).set({ epoch: 1, nodes: [{ name: "node", slots: [[0, 16_383]] }] }),
};

test("the most deeply nested inputs use at most half of the stack", { skip }, (t) => {
  const scripts = Object.entries(SCRIPTS).map(([name, [script, error]]) =>
    assertStackMargin(t, name, (db) => {
      const run = () => db.call("EVAL", script, 0);
      if (error) assert.throws(run, error, name);
      else assert.doesNotThrow(run, name);
      db.call("SCRIPT", "FLUSH", "SYNC");
    }),
  );
  const others = Object.entries(WORKLOADS).map(([name, work]) => assertStackMargin(t, name, work));
  t.diagnostic(`at most ${Math.max(...scripts)} bytes in Lua, and ${Math.max(...others)} otherwise`);
});

/** The declaration of a mutable i32 global, such as the stack pointer, whose value takes three bytes. */
const declaration = (value) =>
  Buffer.of(0x7f, 1, 0x41, (value & 0x7f) | 0x80, ((value >> 7) & 0x7f) | 0x80, value >> 14, 0x0b);

test("a stack overflow traps instead of overwriting data", { skip }, (t) => {
  const bytes = readFileSync(new URL("../../dist/wasm/cachelet.wasm", import.meta.url));
  // PFMERGE needs 16 KB, and startup a little less.
  bytes.set(declaration(16 * KB - 16), bytes.indexOf(declaration(STACK_BYTES)));
  const { db } = open(t, { module: new WebAssembly.Module(bytes) });
  assert.equal(db.set("key", "value"), "OK");
  assert.throws(
    () => db.pfmerge("merged", "a"),
    (error) => error.name === "EngineLostError" && /out of bounds/.test(`${error.message} ${error.cause}`),
  );
});
