// Concurrent Worker requests that share an isolate: clients that disconnect, and requests that unblock each other. The
// tests run with compatibility dates from before and after workerd began to support promises across requests.
import assert from "node:assert/strict";
import { request } from "node:http";
import { after, before, describe, test } from "node:test";
import { freePort } from "../clients/_server.mjs";
import { BINARY, CLOSE, frame, Peer } from "../clients/_websocket.mjs";
import { sleep, until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const source = `
import * as cachelet from "cachelet";
import { restHandler, upgradeWebSocket } from "cachelet/http";
import { workersKV } from "cachelet/storage/workers-kv";
const { open, openSync } = cachelet;
const share = cachelet.share ?? ((open) => { let db; return (_, ...args) => (db ??= open(...args)); });

/** Wraps a KV namespace to delay get, put and list. */
const slow = (kv, ms) => ({
  get: async (...args) => (await scheduler.wait(ms), kv.get(...args)),
  put: async (...args) => (await scheduler.wait(ms), kv.put(...args)),
  delete: (...args) => kv.delete(...args),
  list: async (...args) => (await scheduler.wait(ms), kv.list(...args)),
});

let db, handle, kept;
const opened = share((env) => open({ storage: workersKV(slow(env.KV, 400), { prefix: "cold/" }), config: { save: "" } }));
const arrivals = {};
const answers = {
  arrivals: () => arrivals,
  cold: async (_, env, ctx) => (await opened(ctx, env)).incr("visits"),
  async save(_, env) {
    kept ??= open({ storage: workersKV(slow(env.KV, 300), { prefix: "saved/", timeout: 5000 }), config: { save: "" } });
    const db = await kept;
    db.incr("visits");
    return db.asyncClient().save();
  },
  wait: () => db.asyncClient().blpop("jobs", 60),
  briefly: () => db.asyncClient().blpop("none", 0.2),
  push: (url) => db.rpush("jobs", url.searchParams.get("job")),
  left: () => db.lrange("jobs", 0, -1),
  empty: () => db.del("jobs"),
  listen: async () => {
    const messages = await db.asyncClient().subscribe("room");
    const { value } = await messages.next();
    messages.unsubscribe();
    return value;
  },
  publish: () => db.publish("room", "hello"),
};

export default {
  async fetch(request, env, ctx) {
    const url = new URL(request.url);
    const [, what] = url.pathname.split("/");
    db ??= openSync();
    arrivals[url.pathname] = (arrivals[url.pathname] ?? 0) + 1;
    if (what === "socket") return upgradeWebSocket(request, db, { token: null, anyOrigin: true, ...(url.searchParams.has("told") ? { context: ctx } : {}) });
    if (!(what in answers)) return (handle ??= restHandler(() => db, { token: "t" }))(request, ...(url.searchParams.has("told") ? [ctx] : []));
    try {
      return Response.json((await answers[what](url, env, ctx)) ?? null);
    } catch (error) {
      return new Response(error.message, { status: 500 });
    }
  },
};
`;

const built = await bundleWorker(source);

for (const compatibilityDate of ["2026-12-01", "2024-09-01"]) {
  describe(`a Worker with compatibility date ${compatibilityDate}`, () => {
    let port, miniflare;
    before(async () => {
      // Use a direct socket, because Miniflare's proxy lets a request continue after its client disconnects.
      port = await freePort();
      miniflare = startWorker(built, {
        compatibilityDate,
        kvNamespaces: ["KV"],
        unsafeDirectSockets: [{ host: "127.0.0.1", port }],
      });
      await miniflare.ready;
    });
    after(() => miniflare.dispose());

    /** Sends a request, and resets its connection when the promise `leaves` resolves. */
    const ask = (path, { leaves, headers = {} } = {}) =>
      new Promise((resolve, reject) => {
        const asked = request({ port, host: "127.0.0.1", path, headers, agent: false }, (response) => {
          let text = "";
          response
            .on("data", (piece) => (text += piece))
            .on("error", () => {})
            .on("close", () => resolve({ status: response.statusCode, text }));
        });
        asked.on("error", (error) => (leaves ? resolve({ status: 0, text: "" }) : reject(error)));
        leaves?.then(() => asked.socket.resetAndDestroy(), reject);
        asked.end();
      });
    const get = async (path) => {
      const { status, text } = await ask(path);
      assert.equal(status, 200, `${path}: ${status} ${text}`);
      return JSON.parse(text);
    };
    const arrived = (path, count) =>
      until(`request ${count} for ${path} arrives`, async () => (await get("/arrivals"))[path] === count);

    test(
      "if the first client disconnects while the shared database opens, later requests succeed",
      { timeout: 90_000 },
      async () => {
        await ask("/cold", { leaves: arrived("/cold", 1) });
        const visits = await get("/cold");
        assert.equal(await get("/cold"), visits + 1);
      },
    );

    test("a save whose client disconnects times out, and the next save succeeds", { timeout: 90_000 }, async () => {
      assert.equal(await get("/save"), "OK");
      await ask("/save", { leaves: arrived("/save", 2) });
      await until("a save succeeds", async () => (await ask("/save")).text === '"OK"');
    });

    test(
      "a job goes to a blocked request, and stays in the list if that client has disconnected",
      { timeout: 90_000 },
      async () => {
        await get("/left");
        const waiting = get("/wait");
        await arrived("/wait", 1);
        assert.equal(await get("/push?job=a"), 1);
        assert.deepEqual(await waiting, ["jobs", "a"]);
        assert.equal(await get("/briefly"), null);
        await ask("/wait", { leaves: arrived("/wait", 2) });
        await sleep(200);
        assert.equal(await get("/push?job=b"), 1);
        await sleep(200);
        assert.deepEqual(await get("/left"), ["b"]);
        assert.deepEqual(await get("/wait"), ["jobs", "b"]);
      },
    );

    test("a subscribed request receives a message from another request", { timeout: 90_000 }, async () => {
      const listening = get("/listen");
      await until("the request has subscribed", async () => (await get("/publish")) === 1);
      assert.deepEqual(await listening, { channel: "room", message: "hello" });
    });

    test("interfaces that need a Durable Object are refused with a reason", { timeout: 90_000 }, async () => {
      const headers = { authorization: "Bearer t" };
      const { status, text } = await ask("/subscribe/room?told", { headers });
      assert.equal(status, 400);
      assert.match(text, /require a Durable Object/);
      const peer = await Peer.open(port, { path: "/socket?told" });
      assert.equal(peer.status, 501);
    });
  });
}

test(
  "a WebSocket that was accepted outside a Durable Object is closed with a reason, and the publisher succeeds",
  { timeout: 90_000 },
  async () => {
    const port = await freePort();
    const miniflare = startWorker(built, {
      port,
      kvNamespaces: ["KV"],
    });
    try {
      await miniflare.ready;
      const peer = await Peer.open(port, { path: "/socket" });
      assert.equal(peer.status, 101);
      peer.send(frame(BINARY, "SUBSCRIBE room\r\n"));
      await peer.text("*3\r\n$9\r\nsubscribe\r\n$4\r\nroom\r\n:1\r\n".length);
      const published = await fetch(`http://127.0.0.1:${port}/publish/room/hello`, {
        headers: { authorization: "Bearer t" },
      });
      assert.equal(published.status, 200);
      const { opcode, payload } = await peer.read();
      assert.deepEqual([opcode, payload.readUInt16BE(0)], [CLOSE, 1008]);
      assert.match(payload.subarray(2).toString(), /require a Durable Object/);
      peer.socket.destroy();
    } finally {
      await miniflare.dispose();
    }
  },
);
