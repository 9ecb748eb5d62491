// JSON documents through the generated methods and through typedJson().
import { typedJson } from "cachelet/typed";

const ORDER = { id: 1, paid: false, note: "é", items: [{ count: 1 }, { count: 2.5 }, { count: "many" }], tags: [] };

const CLIENTS = {
  sync: (db) => db,
  async: (db) => db.asyncClient(),
  binary: (db) => db.binary(),
};

export default (test) => {
  for (const [kind, clientOf] of Object.entries(CLIENTS)) {
    test(`typedJson() reads and writes values (${kind})`, async (t) => {
      const json = typedJson(clientOf(await t.open()));
      t.equal(await json.get("order"), undefined);
      t.equal(await json.type("order", "$"), undefined);
      t.equal(await json.set("order", "$", ORDER), "OK");
      t.equal(await json.set("order", "$.id", 2, { nx: true }), null);
      t.equal(await json.set("order", "$.a.b", 2), null);
      t.equal(await json.get("order"), ORDER);
      t.equal(await json.get("order", "$.missing"), []);
      t.equal(await json.type("order", "$..count"), ["integer", "number", "string"]);
      t.equal(await json.type("order", "$.id"), ["integer"]);
      t.equal(await json.type("order", "$.missing"), []);
      t.equal(await json.numincrby("order", "$..count", 1), [2, 3.5, null]);
      t.equal(await json.nummultby("order", "$.id", 3), [3]);
      t.equal(await json.toggle("order", '$["paid","id"]'), [true, null]);
      t.equal(await json.strappend("order", "$.note", '"!'), [4]);
      t.equal(await json.strlen("order", "$.note"), [4]);
      t.equal(await json.arrappend("order", "$.tags", "a", ["b"], null), [3]);
      t.equal(await json.arrinsert("order", "$.tags", 0, { c: 1 }), [4]);
      t.equal(await json.arrindex("order", "$.tags", "a"), [1]);
      t.equal(await json.arrindex("order", "$.tags", "a", 2), [-1]);
      t.equal(await json.arrpop("order", '$["tags","id"]'), [null, undefined]);
      t.equal(await json.arrpop("order", "$.tags", 0), [{ c: 1 }]);
      t.equal(await json.arrtrim("order", "$.tags", 1, 1), [1]);
      t.equal(await json.arrlen("order", "$.tags"), [1]);
      t.equal(await json.merge("order", "$", { items: null, seen: new Date(0) }), "OK");
      t.equal(await json.get("order", "$.seen"), ["1970-01-01T00:00:00.000Z"]);
      t.equal(await json.objlen("order", "$"), [5]);
      t.equal(await json.mset([{ key: "other", path: "$", value: { id: null } }]), "OK");
      t.equal(await json.objkeys("other", "$"), [["id"]]);
      t.equal(await json.mget(["order", "other", "none"], "$.id"), [[3], [null], undefined]);
      t.equal(
        [await json.clear("order", "$.tags"), await json.del("order", "$.id"), await json.del("order")],
        [1, 1, 1],
      );
    });
  }

  test("typedJson() rejects what JSON would lose, and writes nothing", async (t) => {
    const db = await t.open();
    for (const value of [undefined, NaN, 1n, new Map(), new Uint8Array(1), { a: [undefined] }, { a: () => 1 }]) {
      t.throws(() => typedJson(db).set("doc", "$", value), { name: "TypeError" });
      await t.rejects(typedJson(db.asyncClient()).set("doc", "$", value), { name: "TypeError" });
    }
    t.throws(() => typedJson(db).set("doc", ".", 1), { name: "TypeError" });
    t.equal(db.dbsize(), 0);
  });

  test("the generated JSON methods take and return text", async (t) => {
    const db = await t.open();
    t.equal(db.jsonSet("doc", "$", '{"n":18446744073709551615,"list":[]}', { nx: true }), "OK");
    t.equal(db.jsonGet("doc", "$.n"), "[18446744073709551615]");
    t.equal(db.multi().jsonArrappend("doc", "$.list", "1", "2").jsonGet("doc", ".list").exec(), [[2], "[1,2]"]);
    t.equal([...db.scanIterator({ type: "ReJSON-RL" })], ["doc"]);
  });
};
