// Unknown options cause a warning, and sizes may be strings. Each message is printed once per process, so every test uses
// option names of its own.
import { createCache } from "cachelet/cache";
import { restHandler } from "cachelet/http";

/** Runs `work` and returns the warnings that it printed. */
async function warningsOf(work) {
  const { warn } = console;
  const warnings = [];
  console.warn = (message) => warnings.push(message);
  try {
    await work();
  } finally {
    console.warn = warn;
  }
  return warnings;
}

export default (test) => {
  test("an unknown option is ignored, with one warning that names it", async (t) => {
    const warnings = await warningsOf(async () => {
      for (let i = 0; i < 2; i++)
        t.equal((await t.open({ maxclients: 7 })).configGet("maxclients").maxclients, "10000");
      t.cachelet.openSync({ requirepass: "secret" }).close();
    });
    t.equal(warnings, [
      'cachelet: open() ignores the unknown option "maxclients". Put CONFIG parameters in { config }',
      'cachelet: openSync() ignores the unknown option "requirepass". Put CONFIG parameters in { config }',
    ]);
  });

  test("a string in place of the options opens a database in memory, with one warning", async (t) => {
    const warnings = await warningsOf(async () => {
      t.equal((await t.open("data")).ping(), "PONG");
      t.cachelet.openSync("data").close();
    });
    t.equal(warnings, [
      "cachelet: open() ignores a string in place of options. Use { storage }",
      "cachelet: openSync() ignores a string in place of options. Use { storage }",
    ]);
  });

  test("memoryLimit may be a string", async (t) => {
    const warnings = await warningsOf(async () => {
      const db = await t.open({ memoryLimit: "16mb", config: { maxmemory: 0 } });
      t.throws(() => db.setrange("large", 20 << 20, "x"), { code: "OOM" });
      t.equal(db.setrange("small", 1 << 20, "x"), (1 << 20) + 1);
    });
    t.equal(warnings, []);
  });

  test("an invalid memoryLimit sets no limit, with a warning", async (t) => {
    const warnings = await warningsOf(async () => {
      const db = await t.open({ memoryLimit: "16 megs", config: { maxmemory: 0 } });
      t.equal(db.setrange("large", 20 << 20, "x"), (20 << 20) + 1);
    });
    t.equal(warnings, ['cachelet: invalid memoryLimit "16 megs". Use a size such as "16mb"']);
  });

  test("sizes have the units of redis.conf", async (t) => {
    const db = await t.open();
    const sizes = { 100: 100, "100b": 100, "1k": 1000, "1kb": 1024, "1.5 KB": 1536, "1m": 1e6, "1Mb": 1 << 20 };
    for (const [maxBody, bytes] of Object.entries(sizes)) {
      const handler = restHandler(db, { token: "token", maxBody });
      const post = async (length) => {
        const init = { method: "POST", headers: { authorization: "Bearer token" }, body: "x".repeat(length) };
        return (await handler(new Request("https://cache.test/set/key", init))).ok;
      };
      t.equal([await post(bytes), await post(bytes + 1)], [true, false], maxBody);
    }
  });

  test("a cache warns about unknown options of single calls", async (t) => {
    const cache = createCache(await t.open(), { prefix: "app:", ttl: "1m" });
    const warnings = await warningsOf(async () => {
      t.equal(await cache.wrap("a", () => 1, { grace: "1m" }), 1);
      await cache.set("b", 2, { ex: 60 });
      await cache.set("c", 3, "1m");
      await cache.set("d", 4, { ttl: "1m", tags: ["tag"] });
    });
    t.equal(warnings, [
      'cachelet: wrap() ignores the unknown option "grace"',
      'cachelet: set() ignores the unknown option "ex"',
    ]);
  });
};
