// needs: redis-server
// Durable Objects as replicas of a central Redis server, in workerd. They either poll the master from an alarm, or
// receive its replication stream from `cachelet feed`.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { after, before } from "node:test";
import { Link } from "../clients/_redis.mjs";
import { served, standing, until } from "../replication/servers.mjs";
import { cli, freePort, startServer } from "../clients/_server.mjs";
import { sleep } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const test = sampledTest(/has its master's data/, /^writes go/, /^a crashed object/, /master is down/);

const { redis } = served();
const TOKEN = "a-token-of-the-test";

const source = `
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
import { upstashRequester } from "cachelet/http";

// A subclass's alarm() does not run for Cachelet's alarms.
const { alarm } = CacheletObject.prototype;
CacheletObject.prototype.alarm = function (...args) {
  this.rings++;
  return alarm.apply(this, args);
};

class Replica extends CacheletObject {
  born = crypto.randomUUID();
  rings = 0;
  life() {
    const role = this.db.call("ROLE");
    return { born: this.born, rings: this.rings, lag: this.db.lag(), found: this.db.recovered.found, role: role[0], state: role[3] };
  }
  read(...keys) {
    return this.db.mget(keys);
  }
  refused() {
    try {
      this.db.set("a", 1);
    } catch (error) {
      return error.code;
    }
  }
  async inside() {
    await this.db.asyncClient().set("inside", "1");
    return this.db.get("inside");
  }
  fall() {
    this.ctx.abort("on purpose");
  }
}
export class Calls extends Replica {
  cacheletReplicaOf = this.env.MASTER;
  cacheletCatchUp = 2;
}
export class Frequent extends Replica {
  cacheletReplicaOf = this.env.FREQUENT_MASTER;
  cacheletCatchUp = 0.5;
}
export class Small extends Replica {
  cacheletReplicaOf = this.env.LARGE;
  cacheletCatchUp = 0.05;
  memoryLimit = "8mb";
  rows() {
    const { sql } = this.ctx.storage;
    const hasTable = sql.exec("SELECT 1 FROM sqlite_master WHERE name = 'cachelet_settings'").toArray().length > 0;
    return hasTable ? sql.exec("SELECT 1 FROM cachelet_settings WHERE kind = 'replica'").toArray().length : 0;
  }
}
export class Fed extends Replica {
  cacheletReplicaOf = "feed";
  token = this.env.TOKEN;
}

const works = {
  /** Returns the result of each write, with the value that the object has in memory immediately afterwards. */
  async write(db, stub, times) {
    const seen = [];
    for (let i = 0; i < times; i++) seen.push([await db.incr("n"), ...(await stub.read("n"))]);
    return seen;
  },
  async kinds(db, stub) {
    const bytes = new Uint8Array([0, 255, 13, 10]);
    await db.set("bytes", bytes);
    const wrong = await db.hincrby("bytes", "f", 1).catch((error) => error.code);
    return [
      [...(await db.binary().getdel("bytes"))],
      wrong,
      await db.multi().hset("h", { a: 1, b: 2 }).hincrbyfloat("h", "a", 0.5).exec(),
      await db.pipeline().get("n").zadd("z", [{ score: 1.5, member: "m" }]).zincrby("z", 1, "m").lpop("none").exec(),
      { ...(await db.hgetall("h")) },
      await db.publish("nobody", "hears"),
    ];
  },
  async requester(db) {
    const requester = upstashRequester(db);
    const write = ["EVAL", "#!lua flags=allow-key-locking\\nreturn redis.call('ZADD', KEYS[1], 2, 'm')", 1, "scores"];
    const read = ["ZRANGE", "scores", 0, -1, "WITHSCORES"];
    return [await requester.request({ path: ["multi-exec"], body: [write, read] }), await requester.request({ body: read })];
  },
  async sessions(db, stub) {
    const waiting = db.blpop("jobs", 0);
    await db.client().rpush("jobs", "one");
    const job = await waiting;
    const replies = await db.transaction("n", async (client, multi) => multi.set("n", Number(await client.get("n")) + 100));
    return [job, replies, await stub.read("jobs", "n")];
  },
};

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    if (url.pathname === "/") return env.FED.getByName("one").fetch(request);
    const [, which, what] = url.pathname.split("/");
    const stub = env[which].getByName("one");
    const args = JSON.parse(url.searchParams.get("args") ?? "[]");
    try {
      const result = works[what] ? await works[what](cacheletClient(stub), stub, ...args) : await stub[what](...args);
      return Response.json(result ?? null);
    } catch (error) {
      return new Response(error.message, { status: 500 });
    }
  },
};
`;

/** A TCP proxy that can be cut off or switched to another server. */
class SwitchableProxy {
  #sockets = new Set();
  #target = 0;

  static async open(port) {
    const proxy = new SwitchableProxy();
    proxy.forwardTo(port);
    proxy.server = createServer((socket) => proxy.#pass(socket)).listen(0, "127.0.0.1");
    await once(proxy.server, "listening");
    proxy.port = proxy.server.address().port;
    return proxy;
  }

  #pass(socket) {
    socket.on("error", () => {});
    if (this.#target === 0) return socket.destroy();
    const there = connect({ port: this.#target, host: "127.0.0.1", noDelay: true });
    there.on("error", () => socket.destroy());
    for (const one of [socket, there]) {
      this.#sockets.add(one);
      one.on("close", () => this.#sockets.delete(one));
    }
    socket.pipe(there).pipe(socket);
  }

  /** Drops all connections, and forwards new ones to this port. Port 0 drops new connections too. */
  forwardTo(port) {
    this.#target = port;
    for (const socket of this.#sockets) socket.destroy();
  }

  close() {
    this.forwardTo(0);
    this.server.close();
  }
}

const port = await freePort();
let master, large, frequent, proxy, miniflare;

before(async () => {
  const prompt = () => redis("--repl-diskless-sync-delay", 0);
  [master, large, frequent] = await Promise.all([redis(), prompt(), prompt()]);
  await master.call("CONFIG", "SET", "requirepass", "se:cret");
  await master.call("MSET", "a", "1", "n", "0");
  proxy = await SwitchableProxy.open(master.port);
  miniflare = startWorker(await bundleWorker(source), {
    port,
    bindings: {
      TOKEN,
      MASTER: `redis://:${encodeURIComponent("se:cret")}@127.0.0.1:${proxy.port}`,
      FREQUENT_MASTER: `redis://127.0.0.1:${frequent.port}`,
      LARGE: `redis://127.0.0.1:${large.port}`,
    },
    durableObjects: { CALLS: "Calls", FREQUENT: "Frequent", FED: "Fed", SMALL: "Small" },
  });
  await miniflare.ready;
});
after(async () => {
  await miniflare.dispose();
  proxy.close();
});

const ask = async (path, ...args) => {
  const response = await fetch(`http://127.0.0.1:${port}/${path}?args=${encodeURIComponent(JSON.stringify(args))}`);
  const text = await response.text();
  assert.ok(response.ok, `${path}: ${text}`);
  return JSON.parse(text);
};
const has = (which, key, value) =>
  until(`${which} has ${key}`, async () => (await ask(`${which}/read`, key))[0] === value);
const syncs = async (server) =>
  /sync_full:(\d+)\r\nsync_partial_ok:(\d+)/
    .exec(await server.call("INFO", "stats"))
    .slice(1)
    .map(Number);

test("a replica has its master's data, catches up from an alarm, and disconnects between polls", async () => {
  assert.deepEqual(await ask("CALLS/read", "a"), ["1"]);
  await until("nobody is connected", async () => (await standing(master)).connected_slaves === "0");
  await master.call("SET", "a", "2");
  await has("CALLS", "a", "2");
  assert.ok((await ask("CALLS/life")).rings > 0);
  assert.equal(await ask("CALLS/refused"), "READONLY");
});

test("writes go to the master, and are in the object's memory when their promises resolve", async () => {
  assert.deepEqual(
    await ask("CALLS/write", 5),
    [1, 2, 3, 4, 5].map((n) => [n, String(n)]),
  );
  assert.deepEqual(await ask("CALLS/kinds"), [
    [0, 255, 13, 10],
    "WRONGTYPE",
    [2, "1.5"],
    ["5", 1, 2.5, null],
    { a: "1.5", b: "2" },
    0,
  ]);
  assert.deepEqual(await ask("CALLS/sessions"), [["jobs", "one"], ["OK"], [null, "105"]]);
  const scores = { result: ["m", "2"] };
  assert.deepEqual(await ask("CALLS/requester"), [[{ result: 1 }, scores], scores]);
  assert.equal(await ask("CALLS/inside"), "1");
  assert.equal(await master.call("GET", "n"), "105");
});

test("a crashed object resumes from its storage without a full sync", async () => {
  const [full] = await syncs(master);
  const { born } = await ask("CALLS/life");
  await ask("CALLS/fall").catch(() => {});
  await master.call("SET", "a", "3");
  await has("CALLS", "a", "3");
  const life = await ask("CALLS/life");
  assert.notEqual(life.born, born);
  assert.equal(life.found, true);
  assert.equal((await syncs(master))[0], full);
});

test("an object that polls more than once a second resumes after a restart, without a request", async () => {
  await frequent.call("SET", "a", "1");
  await has("FREQUENT", "a", "1");
  await ask("FREQUENT/fall").catch(() => {});
  const polls = async () => (await syncs(frequent))[1];
  const before = await polls();
  await until("it has polled three times", async () => (await polls()) >= before + 3);
});

test("an object serves reads while its master is down, and then replicates whichever server returns", async () => {
  proxy.forwardTo(0);
  assert.deepEqual(await ask("CALLS/read", "a"), ["3"]);
  await ask("CALLS/fall").catch(() => {});
  assert.deepEqual(await ask("CALLS/read", "a"), ["3"]);
  await assert.rejects(ask("CALLS/write", 1), /the connection to the server/);
  await master.call("SET", "a", "4");
  proxy.forwardTo(master.port);
  await has("CALLS", "a", "4");
  const other = await redis();
  await other.call("CONFIG", "SET", "requirepass", "se:cret");
  await other.call("SET", "b", "other");
  proxy.forwardTo(other.port);
  await has("CALLS", "b", "other");
  assert.deepEqual(await ask("CALLS/read", "a"), [null]);
});

/** Runs `cachelet feed` for the duration of `work`. */
async function feeding(env, work, to = `127.0.0.1:${port}`) {
  const from = `redis://:${encodeURIComponent("se:cret")}@127.0.0.1:${master.port}`;
  const child = spawn(process.execPath, [cli, "feed", from, `ws://${to}/`], {
    stdio: ["ignore", "inherit", "pipe"],
    env: { ...process.env, ...env },
  });
  let output = "";
  child.stderr.setEncoding("utf8").on("data", (text) => (output += text));
  const ended = once(child, "exit");
  try {
    return await work(ended, () => output);
  } finally {
    child.kill();
    await ended;
  }
}

test("a server that replicates from a feed accepts it only with the password", async () => {
  const server = await startServer({ args: ["--replicaof", "feed", "0", "--requirepass", "word"] });
  try {
    const there = await Link.open(server.port);
    await there.call("AUTH", "word");
    await feeding(
      {},
      async (ended, output) => {
        assert.equal((await ended)[0], 1);
        assert.match(output(), /NOAUTH/);
      },
      `127.0.0.1:${server.httpPort}`,
    );
    await master.call("SET", "large", "x".repeat(300_000));
    await feeding(
      {},
      async () => {
        await until("the server has all", async () => Number(await there.call("STRLEN", "large")) === 300_000);
        await master.call("APPEND", "large", "y".repeat(100_000));
        await until(
          "the server has what came then",
          async () => Number(await there.call("STRLEN", "large")) === 400_000,
        );
        await master.call("DEL", "large");
      },
      `:word@127.0.0.1:${server.httpPort}`,
    );
    there.close();
  } finally {
    await server.stop();
  }
});

test("a feed delivers the master's data, also after hibernation, and resumes after it restarts", async () => {
  assert.deepEqual(await ask("FED/read", "a"), [null]);
  await feeding({ CACHELET_TOKEN: "wrong" }, async (ended, output) => {
    assert.equal((await ended)[0], 1);
    assert.match(output(), /upgrade with HTTP 401/);
  });
  let born;
  await feeding({ CACHELET_TOKEN: TOKEN }, async () => {
    await has("FED", "a", "4");
    await master.call("SET", "a", "5");
    await has("FED", "a", "5");
    assert.equal(await ask("FED/refused"), "READONLY");
    ({ born } = await ask("FED/life"));
    // An object hibernates after ten to twenty idle seconds. Heartbeats do not wake it.
    await until(
      "it slept",
      async () => {
        await sleep(21_000);
        return (await ask("FED/life")).born !== born;
      },
      { timeoutMs: 300_000 },
    );
    assert.equal((await ask("FED/life")).state, "connected");
    await master.call("SET", "a", "6");
    await has("FED", "a", "6");
  });
  await master.call("SET", "a", "7");
  await feeding({ CACHELET_TOKEN: TOKEN }, () => has("FED", "a", "7"));
});

test("an object that runs out of memory remembers its failures across restarts, and recovers", async () => {
  const info = () => ask("SMALL/call", "INFO", "replication");
  await large.call("SET", "a", "1");
  await has("SMALL", "a", "1");
  await large.call("SETRANGE", "huge", 20 << 20, "x");
  await large.call("DEL", "huge");
  await large.call("SET", "a", "2");
  await until("it fails", async () => /master_sync_last_error:.*'setrange'/.test(await info()));
  // An object that forgot its failures would ask for the same command forever.
  await until(
    "it asks for a new snapshot",
    async () => {
      await assert.rejects(ask("SMALL/fall"));
      await sleep(100);
      await ask("SMALL/read", "a");
      return (await syncs(large))[0] > 1;
    },
    { intervalMs: 100 },
  );
  // The last restart may have interrupted that snapshot, so the object can need one more.
  await has("SMALL", "a", "2");
  assert.ok((await syncs(large))[0] <= 3);
  assert.equal(await ask("SMALL/rows"), 1);
  assert.doesNotMatch(await info(), /master_sync_last_error/);
});
