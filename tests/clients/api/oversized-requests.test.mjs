// A request that does not fit in the engine's memory fails on its own, and leaves its client usable. No command of a
// transaction runs outside it.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { loadEngine, openSync } from "cachelet";
import { openCluster } from "cachelet/cluster";
import { openShared } from "cachelet/deno";
import * as ioredis from "cachelet/ioredis";
import * as nodeRedis from "cachelet/node-redis";
import { connect } from "cachelet/remote";
import { listen, restHandler } from "cachelet/server";
import { LocalPlace } from "../../../dist/tabs/local-place.js";
import { FakeKv } from "../../support/fake-kv.mjs";
import { until } from "../../support/wait.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";
import { CONNECTION_STATE, ERRORS, HUGE, MEMORY_LIMIT, OVERSIZED, PERMISSIONS } from "./oversized-scenarios.mjs";

const module = await loadEngine();
const ALL = { ...OVERSIZED, ...CONNECTION_STATE, ...PERMISSIONS };

function closing(t, resource) {
  t.after(() => resource.close());
  return resource;
}

const openSmall = (t) => closing(t, openSync({ memoryLimit: MEMORY_LIMIT }));

async function openRemote(t) {
  const { port } = closing(t, await listen(openSmall(t), { host: "127.0.0.1", port: 0 }));
  return closing(t, await connect(`redis://127.0.0.1:${port}`));
}

async function openDeno(t) {
  const db = await openShared("oversized", { kv: new FakeKv().handle(), module, memoryLimit: MEMORY_LIMIT });
  return closing(t, db).client();
}

const openThreads = async (t) => closing(t, await openCluster({ workers: 1, memoryLimit: MEMORY_LIMIT }));

for (const [name, open, errors, scenarios] of [
  ["sync", openSmall, ERRORS.direct, ALL],
  ["async", (t) => openSmall(t).asyncClient(), ERRORS.direct, ALL],
  ["deno", openDeno, ERRORS.direct, { ...OVERSIZED, ...CONNECTION_STATE }],
  ["remote", openRemote, ERRORS.remote, ALL],
  ["threads", openThreads, ERRORS.remote, OVERSIZED],
]) {
  for (const [title, scenario] of Object.entries(scenarios))
    test(`${name}: ${title}`, async (t) => scenario(await open(t), errors));
}

test("commands work after a request with too many arguments for memory", (t) => {
  // Depending on the count, either the buffer of bytes or the buffer of positions is the one that cannot grow.
  for (const count of [600_000, 800_000, 3_000_000]) {
    const db = openSmall(t);
    // Memory must be at its full size already, because growing it refreshes all addresses.
    let filled = 0;
    assert.throws(() => {
      for (;;) db.set(`filler:${filled++}`, "x".repeat(14_000));
    }, /OOM/);
    while (filled > 100) db.del(`filler:${--filled}`);
    db.set("key", "value");
    assert.throws(() => db.del(Array(count).fill("abc")), ERRORS.direct.command);
    assert.equal(db.call("RPUSH", "list", "a", "b"), 2);
    assert.equal(db.get("key"), "value");
    assert.equal(db.set("large", "x".repeat(5e5)), "OK");
  }
});

test("redis.pcall returns an error table however long the message is", (t) => {
  const script = "return #redis.pcall('HSETEX', 'h', 'FIELDS', 1, 'a', 'b', ARGV[1]).err";
  const db = closing(t, openSync());
  const [short, long] = [5_000, 800_000].map((size) => db.call("EVAL", script, 0, "x".repeat(size)));
  assert.equal(long - short, 795_000);
});

test("an error that is too long for memory is shortened", () => {
  const messages = [];
  for (let size = 1e6; size <= 2.4e6; size += 2e5) {
    const db = openSync({ memoryLimit: "6mb" });
    const record = ({ message }) => messages.push(message) && /^(?:OOM|ERR unknown argument)/.test(message);
    assert.throws(() => db.call("HSETEX", "h", "FIELDS", 1, "a", "b", "x".repeat(size)), record);
    assert.equal(db.incr("n"), 1);
    db.close();
  }
  assert.ok(messages.includes(`ERR unknown argument: ${"x".repeat(128)}`));
});

test("a transaction near the memory limit runs completely or not at all", () => {
  for (const command of [
    ["SET", "key"],
    ["XADD", "stream", "*", "field"],
  ]) {
    for (let size = 1e6; size <= 2.2e6; size += 2e5) {
      const db = openSync({ memoryLimit: "6mb" });
      try {
        db.multi()
          .incr("n")
          .call(...command, "x".repeat(size))
          .exec();
      } catch (error) {
        assert.deepEqual([error.code, db.get("n")], ["EXECABORT", null], `${command[0]} of ${size} bytes`);
      }
      db.close();
    }
  }
});

test("deno: a transaction whose effects do not fit in memory is discarded as a whole", async () => {
  const outcomes = [];
  for (const size of [0.6e6, 1.8e6, 2.4e6, 2.5e6, 2.6e6]) {
    const db = await openShared("effects", { kv: new FakeKv().handle(), module, memoryLimit: "6mb" });
    const transaction = db.multi().incr("n").set("big", "x".repeat(size));
    const outcome = await transaction.exec().then(String, (error) => error.code);
    assert.deepEqual(
      [outcome, await db.get("n"), await db.strlen("big")],
      outcome === "EXECABORT" ? [outcome, null, 0] : ["1,OK", "1", size],
    );
    outcomes.push(outcome);
    await db.close();
  }
  assert.deepEqual([outcomes[0], outcomes.at(-1)], ["1,OK", "EXECABORT"]);
});

test("the leader tab's own connection handles oversized commands and a refused MULTI", async (t) => {
  const outputs = { write: (work) => work() };
  const admission = { admit: (_, work) => work(), count: () => 0, take() {}, outputs };
  const connection = new LocalPlace(openSmall(t).instance, 0, undefined, admission).connect({}, "shared");
  const send = async (commands, multiAt) => {
    const replies = await new Promise((resolve, reject) => connection.send([{ commands, multiAt, resolve, reject }]));
    return replies.map((reply) => reply?.code ?? reply);
  };
  const incr = ["INCR", "n"];
  assert.deepEqual(await send([["MULTI"], incr, ["SET", "big", HUGE], ["EXEC"]], 0), [
    "OK",
    "QUEUED",
    "OOM",
    "EXECABORT",
  ]);
  await send([
    ["ACL", "SETUSER", "plain", "on", "nopass", "~*", "+@all", "-multi"],
    ["AUTH", "plain", ""],
  ]);
  assert.deepEqual(await send([["MULTI"], incr, ["EXEC"]], 0), ["NOPERM", "NOPERM", "NOPERM"]);
  assert.deepEqual(await send([incr]), [1]);
});

test("a transaction is not replayed on a new connection that refuses MULTI", async (t) => {
  const db = openSmall(t);
  const { port } = closing(t, await listen(db, { host: "127.0.0.1", port: 0 }));
  db.call("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all");
  const client = closing(t, await connect(`redis://app:secret@127.0.0.1:${port}`));
  await client.call("MULTI");
  await client.incr("n");
  db.call("ACL", "SETUSER", "app", "-multi");
  db.call("CLIENT", "KILL", "USER", "app");
  await assert.rejects(client.incr("n"));
  assert.equal(db.get("n"), null);
});

test("ioredis and node-redis get OOM, and their transactions are discarded", async (t) => {
  const db = openSmall(t);
  const io = new ioredis.Redis(ioredis.connectionTo(db));
  await once(io, "ready");
  const node = await nodeRedis.createClient(nodeRedis.connectionTo(db)).connect();
  try {
    for (const client of [io, node]) {
      await assert.rejects(client.set("big", HUGE), { message: /^OOM/ });
      await assert.rejects(client.multi().incr("n").set("big", HUGE).exec(), { message: /^(?:EXECABORT|OOM)/ });
      assert.equal(await client.get("n"), null);
    }
  } finally {
    io.disconnect();
    node.destroy();
  }
});

test("REST reports OOM for the one command, and runs no transaction in part", async (t) => {
  const db = openSmall(t);
  const handler = restHandler(db, { token: null, asDefaultUser: true });
  const post = async (path, body, headers) => {
    const request = new Request(`http://localhost${path}`, { method: "POST", body: JSON.stringify(body), headers });
    const response = await handler(request);
    return `${response.status} ${await response.text()}`;
  };
  const incr = ["INCR", "n"];
  const commands = [incr, ["SET", "big", HUGE], incr];
  assert.match(await post("/", commands[1]), /^400 {"error":"OOM/);
  assert.match(await post("/multi-exec", commands), /^400 {"error":"EXECABORT.*OOM/);
  assert.match(await post("/pipeline", commands), /^200 \[{"result":1},{"error":"OOM[^"]*"},{"result":2}]$/);
  assert.match(
    await post("/pipeline", commands, { "upstash-response-format": "resp2" }),
    /^200 :3\r\n-OOM.*\r\n:4\r\n$/,
  );
  db.call("ACL", "SETUSER", "default", "-multi");
  assert.match(await post("/multi-exec", [incr]), /^400 {"error":"EXECABORT.*NOPERM/);
  assert.equal(db.get("n"), "4");
});

const WORKER = `
  import { CacheletObject, cacheletClient } from "cachelet/durable-object";
  import { CONNECTION_STATE, ERRORS, MEMORY_LIMIT, OVERSIZED, PERMISSIONS } from "./tests/clients/api/oversized-scenarios.mjs";
  export class Cache extends CacheletObject {
    memoryLimit = MEMORY_LIMIT;
    token = null;
  }
  export default {
    async fetch(request, env) {
      if (request.headers.has("upgrade")) return env.CACHE.getByName("socket").fetch(request);
      const title = await request.text();
      try {
        await { ...OVERSIZED, ...CONNECTION_STATE, ...PERMISSIONS }[title](cacheletClient(env.CACHE, title), ERRORS.remote);
        return new Response("passed");
      } catch (error) {
        return new Response(error.stack);
      }
    },
  };`;

test("Durable Object", async (t) => {
  const directory = join(import.meta.dirname, "../../..");
  const wasm = readFileSync(join(directory, "dist/wasm/cachelet.wasm"));
  const worker = startWorker(await bundleWorker(WORKER, { directory, wasm }), {
    compatibilityFlags: ["nodejs_compat"],
    durableObjects: { CACHE: "Cache" },
  });
  t.after(() => worker.dispose());
  for (const title of Object.keys(ALL)) {
    await t.test(title, async () => {
      const response = await worker.dispatchFetch("http://localhost/", { method: "POST", body: title });
      assert.equal(await response.text(), "passed");
    });
  }
  await t.test("a WebSocket stays open, and its transaction is discarded", async () => {
    const { webSocket } = await worker.dispatchFetch("http://localhost/", { headers: { upgrade: "websocket" } });
    let received = "";
    webSocket.addEventListener("message", ({ data }) => (received += Buffer.from(data)));
    webSocket.accept();
    const oversized = `*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n$${HUGE.length}\r\n${HUGE}\r\n`;
    webSocket.send(Buffer.from(`MULTI\r\nINCR n\r\n${oversized}EXEC\r\nINCR n\r\n`));
    await until("the last reply", () => /:\d+\r\n$/.test(received));
    webSocket.close();
    assert.match(received, /^\+OK\r\n\+QUEUED\r\n-OOM.*\r\n-EXECABORT.*\r\n:1\r\n$/);
  });
});
