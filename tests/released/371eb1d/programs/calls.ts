// The command methods and options added since 05911d7. replies.json has the results.
import { type Cachelet, open, type OpenOptions, ReplyError } from "cachelet";
import { plain } from "../../653a8b7/programs/calls.js";

const NOW = Date.UTC(2025, 0, 1);
const SQUARE = [4, 13, 37, 14, 37, 14, 39, 13, 39] as const;

const calls: Record<string, (db: Cachelet) => unknown> = {
  jsonSet: (db) => db.jsonSet("doc", "$", '{"n":2,"on":true,"text":"a","list":[1,2,3]}', { nx: true }),
  "jsonSet with xx": (db) => db.jsonSet("doc", "$.none", "1", { xx: true }),
  "jsonSet with fpha": (db) => db.jsonSet("floats", "$", "[1,2]", { fpha: "FP32" }),
  jsonMset: (db) => db.jsonMset([{ key: "other", path: "$", value: '{"n":7}' }]),
  "jsonMset with arguments": (db) => db.jsonMset("other", "$.a", "1", "other", "$.b", "2"),
  jsonMget: (db) => db.jsonMget(["doc", "other", "none"], "$.n"),
  jsonMerge: (db) => db.jsonMerge("other", "$", '{"a":null,"c":3}'),
  jsonNumincrby: (db) => db.jsonNumincrby("doc", "$.n", 1),
  jsonNummultby: (db) => db.jsonNummultby("doc", "$.n", 2),
  jsonNumpowby: (db) => db.jsonNumpowby("doc", "$.n", 2),
  jsonToggle: (db) => db.jsonToggle("doc", "$.on"),
  jsonStrappend: (db) => db.jsonStrappend("doc", "$.text", '"b"'),
  jsonStrlen: (db) => db.jsonStrlen("doc", "$.*"),
  jsonArrappend: (db) => db.jsonArrappend("doc", "$.list", 4, 5),
  jsonArrinsert: (db) => db.jsonArrinsert("doc", "$.list", 0, 0),
  jsonArrindex: (db) => db.jsonArrindex("doc", "$.list", 3, 1, 5),
  jsonArrpop: (db) => db.jsonArrpop("doc", "$.list", 1),
  jsonArrtrim: (db) => db.jsonArrtrim("doc", "$.list", 0, 2),
  jsonArrlen: (db) => db.jsonArrlen("doc", ".list"),
  jsonObjkeys: (db) => db.jsonObjkeys("doc"),
  jsonObjlen: (db) => db.jsonObjlen("other", "$"),
  jsonType: (db) => db.jsonType("doc", "$.*"),
  jsonResp: (db) => db.jsonResp("doc"),
  jsonGet: (db) => db.jsonGet("doc"),
  "jsonGet with a filter": (db) => db.jsonGet("doc", "INDENT", " ", "$.list[?(@ > 0)]"),
  jsonDebugMemory: async (db) => Number(await db.jsonDebugMemory("doc")) > 0,
  jsonClear: (db) => db.jsonClear("doc", "$.list"),
  jsonDel: (db) => db.jsonDel("doc", "$.on"),
  jsonForget: (db) => db.jsonForget("other"),
  "get of a document": (db) => db.get("doc"),
  "scan with withtype": (db) => db.scan(0, { match: "doc", count: 100_000, withtype: true }),

  increx: (db) => db.increx("n", { byint: 3, ubound: 5, ex: 60, enx: true }),
  "increx beyond its bound": (db) => db.increx("n", { byint: 3, ubound: 5 }),
  "increx with saturate": (db) => db.increx("n", { byint: -9, lbound: 0, saturate: true, persist: true }),
  "increx with byfloat": (db) => db.increx("n", { byfloat: 0.5, px: 5000 }),
  pttl: (db) => db.pttl("n"),
  delifeq: async (db) => [await db.delifeq("n", "1"), await db.delifeq("n", "0.5")],
  async bitop(db) {
    await db.mset({ x: Uint8Array.of(0b1100), y: Uint8Array.of(0b1010) });
    const results = [];
    for (const operation of ["DIFF", "DIFF1", "ANDOR", "ONE"] as const) {
      await db.bitop(operation, "bits", "x", "y");
      results.push(await db.binary().get("bits"));
    }
    return results;
  },
  "hsetex with xx": (db) => db.hsetex("hash", { a: 1 }, { xx: true }),
  "hsetex with nx": (db) => db.hsetex("hash", { a: 1 }, { nx: true, ex: 60 }),
  zadd: (db) => db.pipeline().zadd("z1", 5, "a", 6, "b").zadd("z2", 7, "a").exec(),
  "zunion with count": (db) => db.zunion(["z1", "z2"], { aggregate: "COUNT", withscores: true }),
  "zinter with count": (db) => db.zinter(["z1", "z2"], { aggregate: "COUNT", withscores: true }),
  "zunionstore with count": (db) => db.zunionstore("z3", ["z1", "z2"], { aggregate: "COUNT" }),
  "zinterstore with count": (db) => db.zinterstore("z3", ["z1", "z2"], { aggregate: "COUNT" }),
  "zscan with noscores": (db) => db.zscan("z1", 0, { noscores: true }),
  geoadd: (db) => db.geoadd("geo", 13.36, 38.11, "Palermo", 15.08, 37.5, "Catania"),
  "geosearch with bypolygon": (db) => db.geosearch("geo", { bypolygon: SQUARE }),
  "geosearchstore with bypolygon": (db) => db.geosearchstore("found", "geo", { bypolygon: SQUARE }),

  "xadd with idmp": async (db) => [
    await db.xadd("s", "*", { f: 1 }, { idmp: ["p", "a"] }),
    await db.xadd("s", "*", { f: 2 }, { idmp: ["p", "a"] }),
  ],
  "xadd with idmpauto": async (db) => [
    await db.xadd("s", "*", { f: 3 }, { idmpauto: "p" }),
    await db.xadd("s", "*", { f: 3 }, { idmpauto: "p" }),
  ],
  xcfgset: (db) => db.xcfgset("s", "IDMP-DURATION", 60),
  xidmprecord: (db) => db.xidmprecord("s", "p", "b", `${NOW}-0`),
  xgroupCreate: (db) => db.xgroupCreate("s", "g", 0),
  "xtrim with acked": (db) => db.xtrim("s", { maxlen: 0, acked: true }),
  xreadgroup: (db) => db.xreadgroup("g", "ada", { s: ">" }),
  xnack: (db) => db.xnack("s", "g", "FAIL", [`${NOW}-1`], { retrycount: 4, force: true }),
  "xreadgroup with claim": (db) => db.xreadgroup("g", "grace", { s: ">" }, { claim: 60_000 }),
  "xadd with delref": (db) => db.xadd("s", "*", { f: 4 }, { maxlen: 2, delref: true }),
  "xtrim with keepref": (db) => db.xtrim("s", { maxlen: 1, keepref: true }),
  xpending: (db) => db.xpending("s", "g"),
  "eviction policy": (db) => db.configSet("maxmemory-policy", "allkeys-lrm"),
};

/** The name and result of each call. Errors are recorded by their code. */
export async function callAll(
  clientOf: (db: Cachelet) => unknown,
  options?: OpenOptions,
): Promise<[string, unknown][]> {
  const db = await open({ ...options, now: () => NOW });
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
