// JSON documents in the rest of the engine, their limits, and the cases in which RedisJSON cannot be the reference.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open, openSync } from "../../../dist/platform/node.js";
import { memory } from "../../../dist/storage/memory.js";
import { Fleet, once } from "../../deno/fleet.mjs";
import { until } from "../../support/wait.mjs";
import { Chance } from "../../js/oracle/generate.mjs";
import { Ours } from "../../js/oracle/sides.mjs";

const config = { "enable-debug-command": "yes" };
const range = (count, make) => Array.from({ length: count }, (_, index) => make(index));
const nested = (depth, middle = "") => "[".repeat(depth) + middle + "]".repeat(depth);
const usedMemory = (db) => Number(/^used_memory:(\d+)/m.exec(db.info("memory"))[1]);

/** A database whose key `j` holds `value`. */
function withDocument(t, value, options) {
  const db = openSync({ config, ...options });
  t.after(() => db.close());
  db.call("JSON.SET", "j", "$", typeof value === "string" ? value : JSON.stringify(value));
  return db;
}

const get = (db, ...paths) => JSON.parse(db.call("JSON.GET", "j", ...paths));

test("generic commands work on documents", (t) => {
  const db = withDocument(t, { a: [1] });
  db.set("text", "x");
  assert.equal(db.type("j"), "ReJSON-RL");
  assert.deepEqual(db.call("SCAN", 0, "TYPE", "ReJSON-RL", "COUNT", 10_000), ["0", ["j"]]);
  assert.equal(db.call("OBJECT", "ENCODING", "j"), "raw");
  assert.throws(() => db.get("j"), { code: "WRONGTYPE" });
  db.call("COPY", "j", "copy");
  assert.deepEqual(db.call("DEBUG", "DIGEST-VALUE", "j"), db.call("DEBUG", "DIGEST-VALUE", "copy"));
  db.call("JSON.ARRAPPEND", "copy", "$.a", 2);
  assert.notDeepEqual(db.call("DEBUG", "DIGEST-VALUE", "j"), db.call("DEBUG", "DIGEST-VALUE", "copy"));
  db.expire("j", 100);
  db.call("JSON.SET", "j", "$", "[]");
  assert.ok(db.ttl("j") > 0);
  const script = "redis.call('JSON.ARRAPPEND', KEYS[1], '$', 7) return cjson.decode(redis.call('JSON.GET', KEYS[1]))";
  assert.deepEqual(db.call("EVAL", script, 1, "j"), [7]);
});

test("a change aborts WATCH and invalidates tracking, and a write without a match does neither", (t) => {
  const db = withDocument(t, { n: 1 });
  const side = new Ours(db);
  side.open(1);
  const after = (path) => {
    side.send(0, "HELLO 3\r\nCLIENT TRACKING ON\r\nWATCH j\r\nJSON.GET j\r\n");
    side.frames(0).length = 0;
    db.call("JSON.NUMINCRBY", "j", path, 1);
    side.send(0, "MULTI\r\nEXEC\r\n");
    return side.frames(0).map(({ type }) => type);
  };
  assert.deepEqual(after("$.none"), ["+", "*"]);
  assert.deepEqual(after("$.n"), [">", "+", "_"]);
});

test("the @json category and key patterns apply to every key", (t) => {
  const db = withDocument(t, {});
  db.call("ACL", "SETUSER", "reader", "on", "~j*", "+@json", "-@write");
  const dryRun = (...command) => db.call("ACL", "DRYRUN", "reader", ...command);
  assert.equal(dryRun("JSON.MGET", "j", "j2", "path"), "OK");
  assert.match(dryRun("JSON.MGET", "j", "secret", "$"), /'secret' key/);
  assert.match(dryRun("JSON.DEBUG", "MEMORY", "secret"), /'secret' key/);
  assert.match(dryRun("JSON.DEL", "j"), /no permissions to run/);
});

for (const [name, options] of Object.entries({ "all at once": {}, "on demand": { loadOnDemand: true } })) {
  test(`documents survive in the log and in snapshots, loaded ${name}`, async () => {
    const settings = { storage: memory(), config, ...options };
    const large = range(3_000, (id) => ({ id, ratio: id / 7, text: "é\n".repeat(id % 40) }));
    let db = await open(settings);
    db.call("JSON.SET", "j", "$", "null");
    for (const step of ["log", "snapshot", "log after a snapshot"]) {
      db.call("JSON.MSET", "j", "$", JSON.stringify({ large, n: 0.1 }), step, "$", "{}", "j", "$.step", `"${step}"`);
      db.call("JSON.NUMINCRBY", "j", "$.n", 0.2);
      db.call("JSON.DEL", "j", "$.large[?(@.id >= 2000)]");
      if (step === "snapshot") db.call("SAVE");
      await db.close();
      db = await open(settings);
      assert.deepEqual(get(db), { large: large.slice(0, 2_000), n: 0.1 + 0.2, step });
      assert.equal(db.call("JSON.GET", step), "{}");
    }
    await db.close();
  });
}

test("a shared database rolls a document back when another instance commits first", async (t) => {
  const fleet = new Fleet(t);
  const [first, second] = [await fleet.open(), await fleet.open()];
  const large = range(10_000, (id) => `element ${id}`);
  await first.call("JSON.SET", "j", "$", JSON.stringify({ log: [], large }));
  for (const round of [0, 2]) {
    once(first, "before", () => second.call("JSON.ARRAPPEND", "j", "$.log", round + 1));
    assert.deepEqual(await first.call("JSON.ARRAPPEND", "j", "$.log", round + 2), [round + 2]);
  }
  for (const instance of [first, second, await fleet.open()]) {
    assert.deepEqual(JSON.parse(await instance.call("JSON.GET", "j")), { log: [1, 2, 3, 4], large });
  }
});

test("a large document is freed in the background", async (t) => {
  const db = withDocument(
    t,
    range(20_000, (id) => ({ id, list: [id] })),
  );
  const [before, size] = [usedMemory(db), db.call("MEMORY", "USAGE", "j")];
  assert.equal(db.call("JSON.DEL", "j"), 1);
  assert.ok(usedMemory(db) > before - size / 2);
  await until("the document is freed", () => usedMemory(db) < before - 0.9 * size);
});

test("every double is stored and printed exactly", (t) => {
  const random = new Chance(1);
  const bits = new Uint32Array(range(10_000, () => random.next()));
  const numbers = [...new Float64Array(bits.buffer), Number.MAX_VALUE, Number.MIN_VALUE, 1e23, 123456789.12345679];
  const db = withDocument(t, numbers.filter(Number.isFinite));
  db.call("RESTORE", "j", 0, db.binary().call("DUMP", "j"), "REPLACE");
  assert.deepEqual(get(db), numbers.filter(Number.isFinite));
});

test("writes change the members of an object that a filter selects", (t) => {
  const db = withDocument(t, '{"1":{"n":1},"x":{"n":5},"y":{"n":9}}');
  assert.deepEqual(db.call("JSON.NUMINCRBY", "j", "$[?(@.n > 2)].n", 1), [6, 10]);
  assert.equal(db.call("JSON.DEL", "j", "$[?(@.n == 6)]"), 1);
  assert.deepEqual(get(db), { 1: { n: 1 }, y: { n: 10 } });
});

test("quoted names can contain any character", (t) => {
  const db = withDocument(t, { "a\"'\\]": 1, é: 2 });
  assert.deepEqual(get(db, String.raw`$["a\"'\\]", 'a"\'\\]', "é"]`), [1, 1, 2]);
  assert.equal(get(db, "é"), 2);
});

test("arrays and objects of several pages behave like small ones", (t) => {
  const list = range(5_000, (n) => `element ${n}`);
  const map = Object.fromEntries(list.map((name, n) => [name, n]));
  const db = withDocument(t, { list, map });
  const random = new Chance(1);
  for (let step = 0; step < 60; step++) {
    const [at, values] = [random.below(list.length), range(random.pick([1, 700, 1_024]), (n) => `new ${step} ${n}`)];
    db.call("JSON.ARRINSERT", "j", "$.list", at, ...values.map((value) => `"${value}"`));
    list.splice(at, 0, ...values);
    assert.equal(db.call("JSON.ARRPOP", "j", "list", at >> 1), `"${list.splice(at >> 1, 1)}"`);
    db.call("JSON.DEL", "j", `$.list[${at >> 2}:${(at >> 2) + 500}]`);
    list.splice(at >> 2, 500);
    db.call("JSON.DEL", "j", `$.map[?(@ < ${step * 80})]`);
  }
  assert.deepEqual(get(db), { list, map: Object.fromEntries(Object.entries(map).slice(59 * 80)) });
  assert.deepEqual(get(db, "$.map['element 0','element 4999']"), [4_999]);
});

test("strings of several pages behave like short ones", (t) => {
  const db = withDocument(t, [""]);
  let text = "";
  for (const count of [1, 100, 2_000, 1_000, 1, 5_000]) {
    const more = 'é"€\n😀'.repeat(count);
    text += more;
    assert.deepEqual(db.call("JSON.STRAPPEND", "j", "$[0]", JSON.stringify(more)), [Buffer.byteLength(text)]);
  }
  db.call("JSON.ARRAPPEND", "j", "$", ...[`${text}a`, `${text}b`, "é"].map((string) => JSON.stringify(string)));
  db.call("COPY", "j", "copy");
  db.call("RESTORE", "j", 0, db.binary().call("DUMP", "copy"), "REPLACE");
  assert.ok(get(db, "[0]") === text && db.call("JSON.RESP", "j", "[0]") === text);
  assert.equal(db.call("JSON.ARRINDEX", "j", ".", JSON.stringify(`${text}b`)), 2);
  const lengths = (filter) => db.call("JSON.STRLEN", "j", `$[?(${filter})]`).map((n) => n - Buffer.byteLength(text));
  assert.deepEqual(lengths("@ > $[3] && @ <= $[1]"), [0, 1]);
  assert.deepEqual(lengths("@ =~ '😀b$'"), [1]);
});

test("nested matches are all changed, and replies keep the order of the matches", (t) => {
  const db = withDocument(t, { a: [[1], [2, [3]]] });
  assert.deepEqual(db.call("JSON.ARRINSERT", "j", "$..*", 0, 0), [3, 2, 3, null, null, 2, null]);
  assert.equal(db.call("JSON.GET", "j"), '{"a":[0,[0,1],[0,2,[0,3]]]}');
  db.call("JSON.SET", "j", "$..*", "[true]");
  assert.deepEqual(get(db), { a: [true] });
});

test("JSON.DEL deletes each match once, whatever its name or index", (t) => {
  const db = withDocument(t, { list: range(30, (n) => n), m: 1, m1: { m: 2 }, m10: 3, "": 4 });
  assert.equal(db.call("JSON.DEL", "j", "$.list[1,10,11,1,-1]"), 4);
  assert.equal(db.call("JSON.DEL", "j", "$..['m','m1','m10','']"), 4);
  assert.deepEqual(get(db), { list: range(29, (n) => n).filter((n) => ![1, 10, 11].includes(n)) });
});

test("a command that fails changes nothing", (t) => {
  const value = { a: [1, 2, 3], b: [], n: [4, -4], deep: JSON.parse(nested(126)) };
  const db = withDocument(t, value);
  assert.throws(() => db.call("JSON.ARRINSERT", "j", "$.*", 2, 0), /out of bounds/);
  assert.throws(() => db.call("JSON.NUMPOWBY", "j", "$.n[*]", 0.5), /not a number/);
  assert.throws(() => db.call("JSON.MSET", "new", "$", 1, "j", "$.c", 1, "j", "$", "{}", "j", "$.a", "{"), /EOF/);
  assert.throws(() => db.call("JSON.MERGE", "j", "$.n", `{"a":${nested(126)}}`), /recursion limit/);
  assert.equal(db.call("JSON.GET", "j"), JSON.stringify(value));
  assert.equal(db.exists("new"), 0);
});

test("no command makes a document deeper than 127 levels", (t) => {
  const db = withDocument(t, nested(127));
  const innermost = `$${"[0]".repeat(126)}`;
  assert.throws(() => db.call("JSON.SET", "j", "$", nested(128)), /recursion limit/);
  assert.throws(() => db.call("JSON.SET", "j", innermost, "[{}]"), /recursion limit/);
  assert.throws(() => db.call("JSON.ARRAPPEND", "j", innermost, "[]"), /recursion limit/);
  assert.deepEqual(db.call("JSON.ARRAPPEND", "j", innermost, 1), [1]);
});

test("invalid input is an error", (t) => {
  const db = withDocument(t, {});
  assert.throws(() => db.call("JSON.SET", "j", "$", "1 x"), /trailing characters/);
  assert.throws(() => db.call("JSON.SET", "j", "$", Buffer.from('"\xff"', "latin1")), /invalid unicode/);
  assert.throws(() => db.call("JSON.SET", "j", Buffer.from("$.\xff", "latin1"), 1), /offset 2: expected UTF-8/);
  assert.throws(() => db.call("JSON.GET", "j", `$[?${"(".repeat(10_000)}`), /at most 16 nested/);
  for (const pattern of ["(", "a{2,1}", "[b-a]", "*", "\\\\p{L}", "[[:alpha:]]", "(a{999}){999}", "(".repeat(9_000)]) {
    assert.throws(() => db.call("JSON.GET", "j", `$[?(@ =~ "${pattern}")]`), /a supported regular expression/, pattern);
  }
});

test("paths whose work multiplies are stopped", (t) => {
  const db = withDocument(t, nested(100, `"${"a".repeat(5_000)}"`));
  for (const path of [`$${"..*".repeat(30)}`, `$${"[0,0]".repeat(90)}`, `$${"..[?($".repeat(7)}${")]".repeat(7)}`]) {
    assert.throws(() => db.call("JSON.GET", "j", path), /too many steps/, path);
  }
  assert.deepEqual(get(db, '$..[?(@ =~ "^(a+)+b")]'), []);
});

test("everyday patterns work on long text, and on many short strings", (t) => {
  const random = new Chance(2);
  const hex = (length) => range(length, () => random.pick([..."0123456789abcdef"])).join("");
  const word = (letters) => range(1 + random.below(12), () => random.pick(letters)).join("");
  const prose = (letters) => range(28_000, () => word([...letters])).join(" ");
  const haystacks = [["a".repeat(190_000)], [hex(190_000)], [prose("etaoinshr._")], [prose("оеаинтср")]];
  haystacks.push(range(1_900, () => hex(100)));
  const patterns = [
    ["[a-z0-9._]{1,64}@[a-z]+", "ada@example"],
    ["[\\w.+-]{1,64}@[\\w.-]{1,255}\\.[a-z]{2,24}", "ada@example.org"],
    ["[0-9a-f]{64}!", `${hex(64)}!`],
    ["\\b\\w{3,200}=\\d{1,10}\\b", "count=12"],
    [".{0,100}needle", "needle"],
  ];
  for (const strings of haystacks) {
    for (const [source, needle] of patterns) {
      const last = `${strings.at(-1)} ${needle}`;
      const db = withDocument(t, [...strings, last]);
      assert.ok(get(db, `$[?(@ =~ ${JSON.stringify(source)})]`).join() === last, source);
    }
  }
});

test("a pattern with more states than are cached keeps its matches", (t) => {
  const random = new Chance(3);
  const strings = range(300, () => range(300, () => random.pick([..."ab"])).join("") + "c");
  const expected = strings.filter((string) => /a[ab]{11}c/.test(string));
  assert.deepEqual(get(withDocument(t, strings), '$[?(@ =~ "a[ab]{11}c")]'), expected);
});

test("regular expressions match the same strings as JavaScript's", (t) => {
  const random = new Chance(1);
  const strings = range(60, () => range(random.below(6), () => random.pick([..."aabB1 \n-"])).join(""));
  const db = withDocument(t, strings);
  const atom = (depth) =>
    depth > 0 && random.percent(30)
      ? `(${random.pick(["", "?:"])}${pattern(depth - 1)})`
      : random.pick(["a", "b", ".", "\\d", "\\W", "\\s", "\\n", "[a-b]", "[^a\\d]", "[1-]", "\\-"]);
  const term = (depth) =>
    random.percent(15)
      ? random.pick(["^", "$", "\\b", "\\B"])
      : atom(depth) + random.pick(["", "", "", "*", "+", "?", "*?", "{2}", "{0,2}", "{1,3}", "{2,}", "{0}"]);
  const pattern = (depth) =>
    range(1 + random.below(3), () => range(random.below(4), () => term(depth)).join("")).join("|");
  for (let round = 0; round < 1_500; round++) {
    const [source, flags] = [`${random.pick(["", "^"])}(${pattern(2)})$`, random.pick(["", "i", "m", "s"])];
    const literal = JSON.stringify(flags ? `(?${flags})${source}` : source);
    const expected = strings.filter((string) => new RegExp(source, flags).test(string));
    assert.deepEqual(get(db, `$[?(@ =~ ${literal})]`), expected, literal);
  }
});

test("MEMORY USAGE follows the allocator while a document grows and shrinks", (t) => {
  const db = withDocument(t, { list: [], map: {}, text: "" });
  const outside = () => usedMemory(db) - db.call("MEMORY", "USAGE", "j");
  // The request buffer would otherwise grow during the measurement.
  db.exists("x".repeat(20_000));
  const before = outside();
  for (let id = 0; id < 5_000; id++) {
    db.call("JSON.ARRAPPEND", "j", "$.list", JSON.stringify({ id, name: `name number ${id}` }));
    db.call("JSON.SET", "j", `$.map.member${id}`, "[1,2,3]");
    db.call("JSON.STRAPPEND", "j", "$.text", '"some text"');
  }
  const full = db.call("MEMORY", "USAGE", "j");
  assert.ok(Math.abs(outside() - before) < full / 20, `${outside() - before} of ${full}`);
  db.call("JSON.ARRTRIM", "j", "$.list", 0, 0);
  db.call("JSON.DEL", "j", "$.map[?(@[0] == 1)]");
  db.call("JSON.SET", "j", "$.text", "null");
  assert.ok(db.call("MEMORY", "USAGE", "j") < 500);
  assert.ok(Math.abs(outside() - before) < full / 20);
});

test("documents are evicted to stay within maxmemory", (t) => {
  const db = withDocument(t, {}, { config: { maxmemory: "3mb", "maxmemory-policy": "allkeys-lru" } });
  const text = JSON.stringify(range(300, (id) => ({ id })));
  for (let id = 0; id < 500; id++) db.call("JSON.SET", `key:${id}`, "$", text);
  assert.ok(db.dbsize() < 300 && usedMemory(db) < 3.2 * 2 ** 20);
});

test("running out of memory is an error that leaves the document unchanged", (t) => {
  const value = range(2_000, (id) => ({ id, list: [], text: "" }));
  const db = withDocument(t, value, { memoryLimit: "8mb" });
  const large = JSON.stringify("x".repeat(10_000));
  for (const command of [
    ["JSON.SET", "j", "$[*].id", large],
    ["JSON.MERGE", "j", "$[*]", `{"id":null,"more":{"text":${large}}}`],
    ["JSON.MSET", "new", "$", "1", "j", "$[0].id", "-1", "j", "$[*].text", large],
    ["JSON.ARRAPPEND", "j", "$[*].list", large],
    ["JSON.STRAPPEND", "j", "$[*].text", large],
    ["JSON.SET", "j", "$", JSON.stringify(range(200_000, () => [[0]]))],
    ["JSON.GET", "j", "INDENT", large],
  ]) {
    assert.throws(() => db.call(...command), { code: "OOM" }, command[0]);
    assert.ok(db.call("JSON.GET", "j") === JSON.stringify(value), command[0]);
    assert.equal(db.dbsize(), 1);
  }
});

test("a full database can still read and delete parts of documents", (t) => {
  const db = withDocument(t, { list: [1, 2], n: 1 }, { memoryLimit: "6mb", config: { maxmemory: 0 } });
  const fill = () => {
    for (let id = 0; ; id++) db.call("JSON.SET", `key:${id}`, "$", JSON.stringify(range(30, () => ({ id }))));
  };
  assert.throws(fill, { code: "OOM" });
  assert.deepEqual(db.call("JSON.ARRPOP", "j", "$.list"), ["2"]);
  assert.equal(db.call("JSON.DEL", "j", "$.n"), 1);
  assert.deepEqual(get(db), { list: [1] });
});

test("compaction moves documents to make room for a large value", (t) => {
  const db = withDocument(t, {}, { memoryLimit: "8mb", config: { maxmemory: 0 } });
  const text = (id) => JSON.stringify({ id, map: Object.fromEntries(range(70, (n) => [`m${n}`, [`string ${id}`]])) });
  let count = 0;
  assert.throws(() => range(1e5, (id) => (db.call("JSON.SET", id, "$", text(id)), count++)), { code: "OOM" });
  for (let id = 0; id < count; id++) if (id % 4 > 0) db.call("JSON.DEL", id, "$.map");
  db.call("SETRANGE", "large", 1_500_000, "x");
  for (let id = 0; id < count; id += 4) assert.equal(db.call("JSON.GET", id), text(id));
  assert.equal(db.call("JSON.GET", 0, "$.map.m69[0]"), '["string 0"]');
});

test("FPHA turns arrays of numbers into floats, and is logged without the option", async (t) => {
  const fleet = new Fleet(t);
  const [db, other] = [await fleet.open(), await fleet.open()];
  const set = (...args) => db.call("JSON.SET", "j", ...args);
  assert.equal(await set("$", '{"n":1,"v":[[1,4e3],[0.5,"a",2],[]]}', "FPHA", "FP16", "NX"), "OK");
  assert.equal(await set("$.n", "[1]", "NX", "FPHA", "FP32"), null);
  assert.equal(await set("$.w", "[-3]", "fpha", "bf16"), "OK");
  await assert.rejects(set("$", "[1]", "FPHA", "FP8"), /invalid FPHA type/);
  await assert.rejects(set("$", "[1]", "FPHA"), /wrong number of arguments/);
  for (const instance of [db, other]) {
    assert.equal(await instance.call("JSON.GET", "j"), '{"n":1,"v":[[1.0,4000.0],[0.5,"a",2],[]],"w":[-3.0]}');
  }
  for (const { value } of fleet.stored("log")) assert.doesNotMatch(String(Buffer.from(value.effects ?? [])), /fpha/i);
});

test("parsing many small containers leaves no unusable gaps in memory", (t) => {
  const db = withDocument(t, []);
  const text = JSON.stringify(range(200, () => ({ a: [[1]], b: "0123456789" })));
  for (let round = 0; round < 150; round++) db.call("JSON.ARRAPPEND", "j", "$", text);
  const gaps = Number(/^allocator_frag_bytes:(\d+)/m.exec(db.info("memory"))[1]);
  assert.ok(gaps < usedMemory(db) / 5, `${gaps} bytes beside ${usedMemory(db)}`);
});
