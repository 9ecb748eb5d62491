// Runs commands often enough for the optimizing compiler to recompile them. WebKitGTK 2.50 then loses keys in a quick
// build: if a `select` tests a 64-bit value for zero, its register allocator may copy only the lower half. A failure
// that disappears with JSC_airUseGreedyRegAlloc=0 has this cause.
const COUNT = 20_000;

export default (test) => {
  test("every member of a large value is still found after many lookups", async (t) => {
    const db = await t.open();
    const names = Array.from({ length: COUNT }, (_, i) => `m${i}`);
    for (const name of names) {
      db.set(name, name);
      db.hset("hash", name, name);
      db.sadd("set", name);
      db.zadd("sorted", name.length, name);
    }
    const looks = {
      exists: (name) => db.exists(name) === 1,
      get: (name) => db.get(name) === name,
      hget: (name) => db.hget("hash", name) === name,
      hexists: (name) => db.hexists("hash", name) === 1,
      sismember: (name) => db.sismember("set", name) === 1,
      zscore: (name) => db.zscore("sorted", name) === name.length,
      type: (name) => db.type(name) === "string",
      "set again": (name) => db.set(name, name) === "OK",
      "hset again": (name) => db.hset("hash", name, name) === 0,
      "sadd again": (name) => db.sadd("set", name) === 0,
      "zadd again": (name) => db.zadd("sorted", name.length, name) === 0,
    };
    const lost = Object.entries(looks).map(([look, isThere]) => [
      look,
      [1, 2, 3, 4, 5, 6, 7, 8].reduce((sum) => sum + names.filter((name) => !isThere(name)).length, 0),
    ]);
    t.equal(Object.fromEntries(lost), Object.fromEntries(Object.keys(looks).map((look) => [look, 0])));
    t.equal([db.dbsize(), db.hlen("hash"), db.scard("set"), db.zcard("sorted")], [COUNT + 3, COUNT, COUNT, COUNT]);
    const gone = {
      hdel: (name) => db.hdel("hash", name),
      srem: (name) => db.srem("set", name),
      zrem: (name) => db.zrem("sorted", name),
      del: (name) => db.del(name),
    };
    for (const [how, remove] of Object.entries(gone))
      t.equal(
        names.reduce((sum, name) => sum + remove(name), 0),
        COUNT,
        how,
      );
    t.equal(db.dbsize(), 0);
  });
};
