// Every caller of wrap() gets its own restored copy of the value, or the loader's result if there can be no copy.
import { createCache } from "cachelet/cache";

class Row {
  id = 1;
  at = new Date(5);
  save() {}
}

class Money {
  #cents = 150;
  get cents() {
    return this.#cents;
  }
}

async function setUp(t, options) {
  const db = await t.open();
  const errors = [];
  return { db, errors, cache: createCache(db, { onError: ({ message }) => errors.push(message), ...options }) };
}

export default (test) => {
  test("a miss returns the same restored copy as a hit, also without the database", async (t) => {
    const { db, cache } = await setUp(t);
    const load = () => ({ rows: [new Row()], price: { toJSON: () => "1.50" } });
    const results = [await cache.wrap("a", load), await cache.wrap("a", load), await cache.wrap("b", load, 0)];
    t.equal(cache.stats.hits, 1);
    await db.close();
    for (const result of [...results, await cache.wrap("a", load)]) {
      t.equal(result, { rows: [{ id: 1, at: new Date(5) }], price: "1.50" });
      t.equal(result.rows[0].save, undefined);
    }
  });

  test("a miss goes through a custom serializer, and a ttl function gets the loader's result", async (t) => {
    const { db, cache } = await setUp(t, { serialize: (money) => String(money.cents), deserialize: BigInt });
    t.equal(await cache.wrap("a", () => new Money(), { ttl: (money) => money.cents * 1000 }), 150n);
    t.ok(db.ttl("cache:k:a") > 100);
  });

  test("a value that deserialize rejects is returned uncached", async (t) => {
    const { cache, errors } = await setUp(t, { serialize: String, deserialize: BigInt });
    t.equal([await cache.wrap("a", () => 0.5), await cache.get("a"), errors.length], [0.5, undefined, 1]);
  });

  test("Temporal values are restored, or are not cached if the runtime cannot restore them", async (t) => {
    const { cache, errors } = await setUp(t);
    const { Temporal } = globalThis;
    if (!Temporal) {
      const polyfilled = { [Symbol.toStringTag]: "Temporal.PlainDate", toJSON: () => "2027-01-09" };
      t.ok((await cache.wrap("a", () => polyfilled)) === polyfilled);
      return t.ok(errors[0].includes("global Temporal"));
    }
    const zoned = Temporal.ZonedDateTime.from("2027-01-09T12:00:00.000000001[Europe/Paris]");
    const date = zoned.toPlainDate();
    const values = [zoned, date, zoned.toInstant(), zoned.toPlainTime(), zoned.toPlainDateTime()];
    values.push(date.toPlainYearMonth(), date.toPlainMonthDay(), Temporal.Duration.from({ hours: 2 }));
    const describe = (list) => list.map((value) => [value.constructor.name, String(value)]);
    for (let i = 0; i < 2; i++) t.equal(describe(await cache.wrap("a", () => values)), describe(values));
    t.equal([cache.stats.hits, errors], [1, []]);
  });

  test("a value that would come back empty is returned uncached, and onError names its path", async (t) => {
    const { cache, errors } = await setUp(t);
    const values = [
      ["value", new Response("page")],
      ["value", Object.assign(new Response("page"), { data: 1 })],
      ["value", () => {}],
      ["value.rows[1].price", { rows: [{}, { price: new Money() }] }],
      ["value.failure", { at: new Date(0), failure: Object.assign(new Error("lost"), { code: 7 }) }],
      ["value[0]", new Set([Promise.resolve()])],
      ["value.headers", { headers: new Headers({ a: "1" }) }],
    ];
    for (const [path, value] of values) {
      t.ok((await cache.wrap("a", () => value)) === value, path);
      t.equal([await cache.get("a"), errors.splice(0).map((error) => error.split(" ")[0])], [undefined, [path]]);
      await t.rejects(cache.set("a", value), { name: "TypeError" });
    }
    const empty = [{}, [], Object.create(null), new Map(), new Set()];
    for (let i = 0; i < 2; i++) await cache.wrap("empty", () => empty);
    t.equal([cache.stats.hits, errors], [1, []]);
  });

  test("concurrent callers each get their own copy, on a miss, on a hit and without the database", async (t) => {
    const { db, cache } = await setUp(t);
    const loaded = { items: [] };
    const add = async (item) => {
      const { items } = await cache.wrap("cart", () => loaded);
      items.push(item);
      return items;
    };
    const round = async () => t.equal(await Promise.all([1, 2, 3].map(add)), [[1], [2], [3]]);
    await round();
    await round();
    await db.close();
    await round();
    t.equal([loaded, cache.stats.loads], [{ items: [] }, 2]);
  });

  test("concurrent callers do not share a result that cannot be copied", async (t) => {
    const { cache } = await setUp(t);
    const read = async () => (await cache.wrap("page", () => new Response("page"))).text();
    t.equal(await Promise.all([read(), read(), read()]), ["page", "page", "page"]);
  });
};
