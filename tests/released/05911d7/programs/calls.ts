// The command methods added since 653a8b7, except those for cluster nodes (see cli.mjs). replies.json has the results.
import { type Cachelet, open, type OpenOptions, ReplyError } from "cachelet";
import { plain } from "../../653a8b7/programs/calls.js";

const SCRIPT = "return {redis.call('GET', KEYS[1]), ARGV[1]}";
const LIBRARY =
  "#!lua name=lib\nredis.register_function{function_name='echo', callback=function(k, a) return {k[1], a[1]} end, flags={'no-writes'}}";

const calls: Record<string, (db: Cachelet) => unknown> = {
  set: (db) => db.set("a", "1"),
  eval: (db) => db.eval(SCRIPT, "a", "x"),
  evalRo: (db) => db.evalRo(SCRIPT, ["a"], ["x"]),
  eval_ro: (db) => db.eval_ro("return redis.call('DEL', KEYS[1])", "a"),
  scriptLoad: (db) => db.scriptLoad(SCRIPT),
  evalsha: async (db) => db.evalsha(await db.scriptLoad(SCRIPT), "a", 1),
  evalshaRo: async (db) => db.evalshaRo(await db.scriptLoad(SCRIPT), "a", 2),
  evalsha_ro: async (db) => db.evalsha_ro(await db.scriptLoad(SCRIPT), "a", 3),
  scriptExists: async (db) => db.scriptExists(await db.scriptLoad(SCRIPT), "0".repeat(40)),
  scriptFlush: (db) => db.scriptFlush({ sync: true }),
  scriptKill: (db) => db.scriptKill(),
  "unknown script": (db) => db.evalsha("0".repeat(40), []),
  async script(db) {
    const script = db.script(SCRIPT, { keys: 1 });
    return [await script<string[]>("a", "x"), await db.scriptFlush({ async: true }), await script("a", "y")];
  },
  "script in a pipeline": (db) => db.pipeline().script(SCRIPT, { keys: 1 })("a", "x").get("a").exec(),
  "script in a transaction": (db) => db.multi().script("return 7")<number>().exec(),
  functionLoad: (db) => db.functionLoad(LIBRARY),
  "functionLoad twice": (db) => db.functionLoad(LIBRARY),
  "functionLoad with replace": (db) => db.functionLoad(LIBRARY, { replace: true }),
  fcall: (db) => db.fcall("echo", "a", "x"),
  fcallRo: (db) => db.fcallRo("echo", ["a"], ["y"]),
  fcall_ro: (db) => db.fcall_ro("echo", "a", "z"),
  functionList: (db) => db.functionList({ libraryname: "l*", withcode: true }),
  functionStats: (db) => db.functionStats(),
  functionKill: (db) => db.functionKill(),
  async functionRestore(db) {
    const dump = await db.binary().functionDump();
    await db.functionFlush({ sync: true });
    return [
      await db.functionRestore(dump, { append: true }),
      await db.functionRestore(dump, { replace: true }),
      await db.functionRestore(dump, { flush: true }),
    ];
  },
  functionDelete: (db) => db.functionDelete("lib"),
  bitfieldRo: (db) => db.bitfieldRo("a", ["GET", "u8", 0]),
  rpush: (db) => db.rpush("list", "b", "a"),
  sortRo: (db) => db.sortRo("list", { alpha: true }),
  geoadd: (db) => db.call("GEOADD", "geo", 13.36, 38.11, "Palermo", 15.08, 37.5, "Catania"),
  georadiusRo: (db) => db.georadiusRo("geo", 15, 37, 200, "km", { asc: true }),
  georadiusbymemberRo: (db) => db.georadiusbymemberRo("geo", "Palermo", 200, "km", { desc: true }),
  moduleList: (db) => db.moduleList(),
  moduleLoad: (db) => db.moduleLoad("none"),
  moduleLoadex: (db) => db.moduleLoadex("none"),
  moduleUnload: (db) => db.moduleUnload("none"),
  replicaof: (db) => db.replicaof("NO", "ONE"),
  slaveof: (db) => db.slaveof("NO", "ONE"),
  failover: (db) => db.failover("ABORT"),
};

/** The name and result of each call. Errors are recorded by their code. */
export async function callAll(
  clientOf: (db: Cachelet) => unknown,
  options?: OpenOptions,
): Promise<[string, unknown][]> {
  const db = await open(options);
  const results: [string, unknown][] = [];
  for (const [name, call] of Object.entries(calls)) {
    try {
      results.push([name, plain(await call(clientOf(db) as Cachelet))]);
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error;
      results.push([name, { code: error.code }]);
    }
  }
  await db.close();
  return results;
}
