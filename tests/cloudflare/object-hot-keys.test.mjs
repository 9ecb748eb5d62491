// HOTKEYS in a Durable Object and in a cluster of them, whose clock is frozen and whose memory does not last.
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { scenarioRunner } from "./cluster-worker.mjs";

const source = `
import { cacheletClient } from "cachelet/durable-object";

export class Cache extends CacheletObject {
  token = "full-token";
  readOnlyToken = "read-token";
  memoryLimit = "16mb";
  restart() {
    this.ctx.abort("restart");
  }
  read(key) {
    for (let step = 0; step < 4; step++) this.db.get(key);
  }
  isSaved() {
    return this.db.instance.door.nextTick() < 0;
  }
  sql(...query) {
    this.ctx.storage.sql.exec(...query);
  }
  fill() {
    production.limitSqlite(this.ctx.storage);
  }
  wipe() {
    return this.ctx.storage.deleteAll();
  }
  rollBack(...args) {
    try {
      this.ctx.storage.transactionSync(() => {
        this.db.call(...args);
        throw new Error("undo");
      });
    } catch {}
  }
}

const START = ["HOTKEYS", "START", "METRICS", 1, "NET", "COUNT", 64];

/** The bytes of a GET of a missing key with a name of one byte, in RESP3. */
const MISS = 23;

const pairs = (flat) => flat.flatMap((name, at) => (at % 2 ? [] : [[name, flat[at + 1]]]));
const listed = (shards) => shards.flatMap((shard) => pairs(shard["by-net-bytes"])).sort();
const hottest = async (db) => listed(await db.call("HOTKEYS", "GET"));

/** Restarts an object once it has nothing scheduled, which is when it could hibernate. */
async function hibernate(env, name) {
  await until(() => env.CACHE.getByName(name).isSaved());
  await env.CACHE.getByName(name).restart().catch(() => {});
}

async function rest(server, token, ...args) {
  const headers = { authorization: "Bearer " + token };
  const response = await server.fetch(new Request("http://cache/", { method: "POST", headers, body: JSON.stringify(args) }));
  return response.json();
}

/** Sends inline commands over a new WebSocket, and returns the replies. */
async function overSocket(server, ...lines) {
  const headers = { upgrade: "websocket", authorization: "Bearer full-token" };
  const { webSocket } = await server.fetch(new Request("http://cache/", { headers }));
  let text = "";
  webSocket.binaryType = "arraybuffer";
  webSocket.addEventListener("message", ({ data }) => (text += new TextDecoder().decode(data)));
  webSocket.accept();
  webSocket.send([...lines, "ECHO end", ""].join("\\r\\n"));
  await until(() => text.endsWith("end\\r\\n"));
  webSocket.close();
  return text.slice(0, -"$3\\r\\nend\\r\\n".length);
}

const scenarios = {
  async clock(env) {
    const db = cacheletClient(env.CACHE, "clock");
    await rejects(db.call("HOTKEYS", "START", "METRICS", 2, "CPU", "NET"), /^ERR CPU cannot be measured/);
    await db.call(...START);
    same(Object.keys((await db.call("HOTKEYS", "GET"))[0]).filter((name) => name.endsWith("-us")), []);
  },

  async paths(env) {
    const stub = () => env.CACHE.getByName("paths");
    const db = cacheletClient(env.CACHE, "paths");
    await db.call(...START);
    await hibernate(env, "paths");
    await db.get("a");
    await stub().read("b");
    await rest(stub(), "read-token", "GET", "c");
    await overSocket(stub(), "GET d");
    await hibernate(env, "paths");
    await db.get("a");
    await db.call("HOTKEYS", "STOP");
    await stub().restart().catch(() => {});
    await db.get("a");
    same(await hottest(db), [["a", 2 * MISS], ["b", 4 * MISS], ["c", MISS + 2], ["d", MISS + 2]]);
    same((await rest(stub(), "read-token", "HOTKEYS", "GET")).error.split(" ")[0], "NOPERM");
    await db.call("HOTKEYS", "RESET");
    await hibernate(env, "paths");
    same(await db.call("HOTKEYS", "GET"), null);
  },

  async storage(env) {
    const stub = () => env.CACHE.getByName("storage");
    const db = cacheletClient(env.CACHE, "storage");
    await stub().rollBack(...START);
    await hibernate(env, "storage");
    same(await hottest(db), []);
    await db.get("a");
    await stub().wipe();
    same(await db.call("HOTKEYS", "GET"), null);
    await hibernate(env, "storage");
    same(await db.call("HOTKEYS", "GET"), null);
  },

  async full(env) {
    const stub = env.CACHE.getByName("full");
    const db = cacheletClient(env.CACHE, "full");
    await db.set("kept", 1);
    await db.call(...START);
    await stub.fill();
    await db.mget(...Array.from({ length: 64 }, (_, at) => String(at).repeat(300)));
    // A restart would break this stub.
    await until(() => stub.isSaved());
    same([(await hottest(db)).length, await db.get("kept")], [64, "1"]);
    await rejects(db.call("HOTKEYS", "STOP"), /^ERR cannot store/);
    same(await db.call("HOTKEYS", "RESET"), "OK");
  },

  async released(env, hex) {
    const db = cacheletClient(env.CACHE, "released");
    await db.call(...START);
    await env.CACHE.getByName("released").sql("UPDATE cachelet_settings SET value = X'" + hex + "' WHERE kind = 'hotkeys'");
    await hibernate(env, "released");
    same(await hottest(db), [["a", 2 * MISS], ["b", MISS]]);
  },

  async cluster(env) {
    const open = () => cluster(env.CACHE, { name: "shop", shards: 2, token: "full-token" });
    const db = open();
    const keys = [..."abcdefghijklmnopqrstuvwxyz"];
    let reads = 0;
    const readAndCheck = async (shards) => {
      await Promise.all(keys.map((key) => db.get(key)));
      reads++;
      const result = await db.call("HOTKEYS", "GET");
      same([result.length, listed(result)], [shards, keys.map((key) => [key, reads * MISS])]);
      same(result.reduce((sum, shard) => sum + shard["total-net-bytes"], 0), keys.length * reads * MISS);
    };
    const reshard = async (shards) => {
      await open().reshard(shards);
      await idle(open());
    };
    same(await rest(open(), "full-token", ...START), { result: "OK" });
    await readAndCheck(2);
    await hibernate(env, "shop:1");
    await readAndCheck(2);
    for (const shards of [3, 1, 2]) {
      await reshard(shards);
      await readAndCheck(shards);
    }
    same((await rest(open(), "full-token", "HOTKEYS", "GET")).result.map(Array.isArray), [true, true]);
    const text = await overSocket(open(), "HOTKEYS STOP", "HOTKEYS GET", "HOTKEYS RESET", "HOTKEYS GET");
    same([text.slice(0, 9), text.match(/tracking-active\\r\\n:0/g).length, text.slice(-10)], ["+OK\\r\\n*2\\r\\n", 2, "+OK\\r\\n$-1\\r\\n"]);
    // The third shard has missed the end of the session. This client has yet to learn of it.
    await reshard(3);
    same(await db.call("HOTKEYS", "GET"), null);
    same(await db.call(...START, "SLOTS", 1, 15495), "OK");
    await db.mget("a", "b");
    same((await hottest(db)).map(([key]) => key), ["a"]);
  },
};
`;

const run = scenarioRunner("hot-keys", source, { CACHE: "Cache" }, { compatibilityFlags: ["experimental"] });

test("the frozen clock gives an error for CPU, and no times", () => run("clock"));
test("commands of every path count, across hibernation and restarts", () => run("paths"));
test("a session survives a rollback, but not deleteAll()", () => run("storage"));
test("a session in a full store does not restart the object", () => run("full"));
test("a stored session of version 1 stays readable", () =>
  run("released", readFileSync("tests/released/hotkeys-1/session.hex", "utf8").trim()));
test("a cluster counts each key once, across restarts and resharding", () => run("cluster"));
