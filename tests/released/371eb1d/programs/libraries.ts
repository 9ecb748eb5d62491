// Additions since 05911d7 to the adapters for other libraries, in Node. cachelet/intercept affects the whole process.
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { Hono } from "hono";
import { Redis as PlainRedis } from "ioredis";
import Keyv from "keyv";
import { createClient } from "redis";
import { open, streamTo } from "cachelet";
import { cache, session, type SessionEnv } from "cachelet/hono";
import { serverAt } from "cachelet/intercept";
import Redis, { Cluster } from "cachelet/ioredis";
import { keyvStore } from "cachelet/keyv";
import { createCluster, createSentinel } from "cachelet/node-redis";
import { connect } from "cachelet/remote";
import { Checks } from "./checks.js";

export async function libraries(): Promise<string[]> {
  const checks = new Checks();
  const db = await open();

  // Listens at the address that the clients name. None of them may connect to it.
  let connections = 0;
  const decoy = createServer((socket) => (connections++, socket.destroy())).listen(0, "127.0.0.1");
  await once(decoy, "listening");
  const address = { host: "127.0.0.1", port: (decoy.address() as AddressInfo).port };
  const url = `redis://${address.host}:${address.port}`;

  await checks.part("cachelet/intercept", async () => {
    const io = new PlainRedis(url);
    const client = await createClient({ url }).connect();
    checks.same("shared keys", [await io.incr("n"), await client.incr("n"), serverAt(url).db.incr("n")], [1, 2, 3]);
    await Promise.all([io.quit(), client.close()]);
  });

  await checks.part("ioredis-mock options and clusters", async () => {
    const data = { text: "a", hash: { a: "1" }, list: ["a"], set: new Set(["a"]) };
    const io = new Redis({ ...address, data, notifyKeyspaceEvents: "gK" });
    checks.same("data", await Promise.all(Object.keys(data).map((key) => io.type(key))), [
      "string",
      "hash",
      "list",
      "set",
    ]);
    checks.same("notifyKeyspaceEvents", await io.config("GET", "notify-keyspace-events"), [
      "notify-keyspace-events",
      "gK",
    ]);
    const cluster = new Cluster([address]);
    checks.same("Cluster", [await cluster.get("text"), cluster.nodes().length], ["a", 1]);
    const other = createCluster({ rootNodes: [{ url }] });
    await other.connect();
    checks.same("createCluster", await other.get("text"), "a");
    await checks.fails("createSentinel", () => createSentinel({ name: "a", sentinelRootNodes: [address] }), TypeError);
    await Promise.all([io.quit(), cluster.quit(), other.close()]);
  });

  await checks.part("Keyv", async () => {
    const keyv = new Keyv({ store: keyvStore(db, { useKeyPrefix: false }), namespace: "user", useKeyPrefix: false });
    await keyv.set("1", "a");
    await keyv.set("user:1", "b");
    checks.same("useKeyPrefix", db.keys("keyv/*").sort(), ["keyv/user:1", "keyv/user:user:1"]);
  });

  await checks.part("Hono", async () => {
    let renders = 0;
    const background: unknown[] = [];
    const context = { waitUntil: (work: unknown) => background.push(work), passThroughOnException() {}, props: {} };
    const app = new Hono()
      .use(cache(db, { maxBytes: "1kb", timeout: "1m" }))
      .all("/", (c) => c.text(String(++renders), 200, { etag: '"a"' }));
    const request = async (init?: RequestInit) => {
      const response = await app.request("/", init, {}, context);
      const text = await response.text();
      await Promise.all(background);
      return `${response.status} ${text}`;
    };
    checks.same(
      "conditional requests, HEAD and POST",
      [
        await request(),
        await request({ headers: { "if-none-match": '"a"' } }),
        await request({ method: "HEAD" }),
        await request({ method: "POST" }),
        await request(),
      ],
      ["200 1", "304 ", "200 ", "200 2", "200 3"],
    );

    // A paused server does not reply to the write.
    const silent = await connect(url, { dial: () => streamTo(db.instance), commandTimeout: 0 });
    db.clientPause(600_000, { write: true });
    const stalled = new Hono<SessionEnv>()
      .use(session(silent, { timeout: 5 }))
      .get("/", (c) => (c.var.session.set("a", 1), c.text("saved")))
      .onError((error, c) => c.text(error.name, 500));
    checks.same("session timeout", await (await stalled.request("/")).text(), "TimeoutError");
    db.clientUnpause();
    await silent.close();
  });

  checks.same("connections to the real address", connections, 0);
  decoy.close();
  await serverAt(url).close();
  await db.close();
  return checks.told;
}
