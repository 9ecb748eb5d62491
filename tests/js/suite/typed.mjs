// cachelet/typed, on the synchronous client and on the async one.
import { typed } from "cachelet/typed";

const cyclic = { name: "loop" };
cyclic.self = cyclic;

const VALUES = [
  "",
  "text",
  "42",
  "1.0",
  "1e+999",
  "true",
  "null",
  '"quoted"',
  "{}",
  "[info] up",
  "12345678901234567890",
  "\0cachelet:json:1",
  "\ufeffmark",
  "lone \ud800",
  "é😀",
  " 1",
  0,
  -0,
  42,
  -1.5,
  1e-7,
  2 ** 53,
  -1e20,
  1e21,
  NaN,
  Infinity,
  5n,
  2n ** 70n,
  true,
  false,
  null,
  { user: { name: "Ada", roles: ["admin"] }, none: null },
  { seen: new Date(5), missing: undefined, text: "lone \udc00" },
  [],
  new Date(1_800_000_000_000),
  new Uint8Array([0, 255, 128]),
  new Float64Array([1.5]),
  new Map([[1, new Set(["a"])]]),
  cyclic,
];

export default (test) => {
  function onBoth(name, body) {
    test(`${name} (sync)`, async (t) => body(t, await t.open()));
    test(`${name} (async)`, async (t) => body(t, (await t.open()).asyncClient()));
  }

  onBoth("every value comes back with its type", async (t, db) => {
    const values = typed(db);
    for (const value of VALUES) {
      await values.set("key", value);
      await values.hset("hash", "field", value);
      t.equal([await values.get("key"), await values.hget("hash", "field")], [value, value]);
    }
    const record = Object.fromEntries(VALUES.entries());
    await values.mset(record);
    await values.hset("all", record);
    t.equal(await values.mget(Object.keys(record)), VALUES);
    t.equal(await values.hmget("all", ...Object.keys(record)), VALUES);
    t.equal(await values.hgetall("all"), record);
  });

  onBoth("a missing key is undefined, and a stored null is null", async (t, db) => {
    const values = typed(db);
    await values.set("null", null);
    t.equal(await values.mget("null", "missing"), [null, undefined]);
    t.equal([await values.hget("missing", "field"), await values.hgetall("missing")], [undefined, {}]);
    t.equal([await values.getdel("null"), await values.getdel("null")], [null, undefined]);
  });

  onBoth("strings, counters and JSON are shared with other clients", async (t, db) => {
    const values = typed(db);
    await values.mset({ name: "Ada", count: 41, user: { id: 1 } });
    t.equal([await db.get("name"), await db.incr("count"), await db.get("user")], ["Ada", 42, '{"id":1}']);
    await db.mset({ json: '{"a": [1]}', log: "[info] up", zip: "01234", hex: "123e4567", big: "9007199254740992" });
    await db.incr("big");
    await db.incrbyfloat("float", 0.25);
    t.equal(await values.mget("count", "json", "log", "zip", "hex", "big", "float"), [
      42,
      { a: [1] },
      "[info] up",
      "01234",
      "123e4567",
      9007199254740993n,
      0.25,
    ]);
  });

  onBoth("the options of SET and GETEX apply to typed values", async (t, db) => {
    const values = typed(db);
    const [first, second] = [new Date(1), { step: 2 }];
    t.equal(await values.set("key", first, { nx: true, ex: 100 }), "OK");
    t.equal(await values.set("key", second, { nx: true }), null);
    t.equal(await values.set("key", second, { ifne: first }), null);
    t.equal(await values.set("key", second, { ifeq: first, get: true, keepttl: true }), first);
    t.ok((await db.ttl("key")) > 0);
    t.equal([await values.getex("key", { persist: true }), await db.ttl("key")], [second, -1]);
    t.equal(await values.set("other", false, { get: true }), undefined);
    t.equal(await values.set("other", null, { ifeq: false }), "OK");
    t.equal(await values.set("other", 0, { ifeq: null }), "OK");
    t.equal(await values.del("key", ["other", "missing"]), 2);
  });

  onBoth("a value that would lose its contents is refused, and nothing is written", async (t, db) => {
    const values = typed(db);
    const refused = [undefined, () => {}, Symbol("s"), Promise.resolve(1), { file: new Blob(["a"]) }, [new Error("e")]];
    const expected = { name: "TypeError", message: /^cannot write .*"bad".*cannot be serialized, because/ };
    for (const bad of refused) {
      await t.rejects((async () => values.set("bad", bad))(), expected);
      await t.rejects((async () => values.mset({ good: 1, bad }))(), expected);
      await t.rejects((async () => values.hset("hash", { good: 1, bad }))(), expected);
    }
    await t.rejects((async () => values.mset(new Map([["a", 1]])))(), { name: "TypeError" });
    t.equal(await db.dbsize(), 0);
  });

  onBoth("a corrupt value is an error that names its key", async (t, db) => {
    for (const text of ['\0cachelet:devalue:[["Date"', "\0cachelet:other:1", "\0cachelet:"]) {
      await db.set("key", text);
      await t.rejects((async () => typed(db).get("key"))(), { name: "SyntaxError", message: /key "key" is corrupt/ });
    }
    await db.rpush("list", "a");
    await t.rejects((async () => typed(db).get("list"))(), { code: "WRONGTYPE" });
  });

  test("a view is synchronous if its client is, and shares the client's session", async (t) => {
    const db = await t.open();
    db.select(3);
    t.equal([typed(db).set("key", [1]), typed(db).get("key"), db.get("key")], ["OK", [1], "[1]"]);
    t.equal(typed(db.binary()).get("key"), [1]);
    t.ok(typed(db) === typed(db));
    t.throws(() => typed(db).set("key", undefined), { name: "TypeError" });
    await t.rejects(typed(db.asyncClient()).set("key", undefined), { name: "TypeError" });
    t.throws(() => typed(Promise.resolve(db)), { message: /await/ });
  });

  test("a field named __proto__ is an ordinary field", async (t) => {
    const values = typed(await t.open());
    values.hset("hash", JSON.parse('{"__proto__": {"admin": true}}'));
    const fields = values.hgetall("hash");
    t.equal([fields.admin, Object.entries(fields)], [undefined, [["__proto__", { admin: true }]]]);
  });
};
