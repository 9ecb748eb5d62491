// Tests a Redis Cluster of Cachelet and redis-server nodes. redis-cli creates, checks and reshards it, and the
// published cluster clients use it.
// needs: redis-server, redis-cli
import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import slotOf from "cluster-key-slot";
import { createCluster } from "redis";
import {
  agree,
  agreeOnEpochs,
  clusterClient as openClient,
  Counters,
  isServed,
  manage,
  migratePartly,
  moved,
  node,
} from "./nodes.mjs";
import { served, until } from "../replication/servers.mjs";
import { Raw } from "../clients/_server.mjs";

const { redis, cachelet } = served();
const closing = [];
after(() => Promise.all(closing.map((close) => close())));

function clusterClient(server) {
  const client = openClient(server);
  closing.push(() => client.disconnect());
  return client;
}

test("one node with all slots serves ioredis and node-redis", async () => {
  const one = await node(cachelet);
  assert.match(await one.link.ask("GET", "a").then(String), /CLUSTERDOWN Hash slot not served/);
  await one.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383);
  await isServed(one);
  const io = clusterClient(one);
  assert.equal(await io.set("a", "1"), "OK");
  assert.deepEqual(await io.pipeline().incr("{a}1").get("a").exec(), [
    [null, 1],
    [null, "1"],
  ]);
  await assert.rejects(io.mget("a", "b"), /CROSSSLOT Keys in request don't hash to the same slot/);
  const other = await createCluster({ rootNodes: [{ url: `redis://${one.address}` }] }).connect();
  closing.push(() => other.destroy());
  assert.equal(await other.get("a"), "1");
  assert.deepEqual(await other.multi().set("{b}1", "x").get("{b}1").exec(), ["OK", "x"]);
});

/** The number of slots to migrate. They start as the lowest slots of the first node. */
const MOVED = 30;

/** Hash tags that cover the migrating slots and a few others. */
const tags = [...Array(20_000).keys()].filter((tag) => slotOf(String(tag)) < MOVED || tag < 10);

describe("a cluster of Cachelet and redis-server nodes", () => {
  let nodes = [];
  let counters;

  test("redis-cli creates the cluster", async () => {
    nodes = [await node(cachelet), await node(redis), await node(cachelet)];
    const said = await manage("create", ...nodes.map(({ address }) => address), "--cluster-yes");
    assert.match(said, /All 16384 slots covered/);
    await Promise.all(nodes.map(isServed));
    // ioredis reconnects only through its seed node, so that must be the master that is never killed.
    counters = new Counters(clusterClient(nodes[2]), tags);
  });

  test("slots migrate while clients write, and every acknowledged write is applied once", async () => {
    const move = (from, to) =>
      manage(
        "reshard",
        from.address,
        "--cluster-from",
        from.id,
        "--cluster-to",
        to.id,
        "--cluster-slots",
        MOVED,
        "--cluster-yes",
      );
    const [a, b, c] = nodes;
    await counters.during(async () => {
      for (const [from, to] of [
        [a, b],
        [b, c],
        [c, a],
      ])
        await move(from, to);
    });
    assert.ok((await counters.check()) > 40);
    assert.match(
      await manage("check", b.address),
      /All nodes agree about slots configuration[^]*All 16384 slots covered/,
    );
  });

  test("a slot range migrates atomically during multi-key writes, but not to a redis-server", async () => {
    const [a, b, c] = nodes;
    const move = (from, to) => from.link.ask("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 2000, "NODE", to.id);
    assert.match(String(await move(a, b)), /ERR The target is not a Cachelet node.*redis-cli --cluster reshard/);
    await counters.during(
      async () => {
        for (const [from, to] of [
          [a, c],
          [c, a],
        ]) {
          assert.equal(String(await move(from, to)), "OK");
          assert.equal(await moved(from), "success");
          await agree(nodes);
        }
      },
      { groups: true },
    );
    await counters.check();
  });

  test("a node joins, receives slots and leaves, and redis-cli fixes an interrupted migration", async () => {
    const [a, b] = nodes;
    const one = await node(cachelet);
    const slot = slotOf(String(tags.at(-1)));
    await counters.during(async () => {
      await manage("add-node", one.address, b.address);
      await until("all know it", async () =>
        (await Promise.all(nodes.map((server) => server.call("CLUSTER", "NODES")))).every((map) =>
          map.includes(one.id),
        ),
      );
      await agree([...nodes, one]);
      await agreeOnEpochs([...nodes, one]);
    });
    // redis-cli gives the slot to the node that has most of its keys.
    await counters.during(() => until(async () => Number(await a.call("CLUSTER", "COUNTKEYSINSLOT", slot)) >= 5));
    const keys = Number(await a.call("CLUSTER", "COUNTKEYSINSLOT", slot));
    await counters.during(() => migratePartly(slot, keys - 1, a, one));
    await counters.write(500);
    // `fix` assigns the slot before it moves the remaining keys, so writes must pause, also on Redis.
    assert.match(await manage("fix", b.address), new RegExp(`Configuring ${one.address} as the slot owner`));
    await agree([...nodes, one]);
    await agreeOnEpochs([...nodes, one]);
    await counters.check();
    await counters.during(async () => {
      await manage(
        "reshard",
        a.address,
        "--cluster-from",
        one.id,
        "--cluster-to",
        a.id,
        "--cluster-slots",
        1,
        "--cluster-yes",
      );
      await agree([...nodes, one]);
      await manage("del-node", b.address, one.id);
      await agree(nodes);
      assert.match(
        await manage("rebalance", b.address, "--cluster-weight", `${a.id}=1.01`, "--cluster-threshold", 0.1),
        /Moving \d+ slots/,
      );
    });
    await counters.check();
    await agree(nodes);
    assert.match(
      await manage("check", b.address),
      /All nodes agree about slots configuration[^]*All 16384 slots covered/,
    );
  });

  test("a published message reaches subscribers on other nodes", async () => {
    const [a, b, c] = nodes;
    const heard = [];
    for (const server of [a, b]) {
      const listener = await Raw.open(server.port);
      closing.push(() => listener.close());
      assert.match(String(await listener.call("SUBSCRIBE", "news")), /subscribe/);
      heard.push(listener.read());
    }
    await c.call("PUBLISH", "news", "hello");
    for (const message of await Promise.all(heard)) assert.match(String(message), /message,news,hello/);
  });

  test("a restarted replica resumes with a partial resync", async () => {
    const [, , c] = nodes;
    const before = await node(cachelet, undefined, "--appendonly", "yes");
    const isUp = (server) =>
      until("it follows its master", async () =>
        (await server.call("INFO", "replication")).includes("master_link_status:up"),
      );
    await manage("add-node", before.address, c.address, "--cluster-slave", "--cluster-master-id", c.id);
    await isUp(before);
    assert.equal(await c.call("WAIT", 1, 60_000), "1");
    await before.stop();
    await counters.write(500);
    const again = await node(cachelet, before.dir, "--appendonly", "yes");
    await isUp(again);
    assert.match(await c.call("INFO", "stats"), /sync_full:1\r\nsync_partial_ok:1\r\n/);
    for (const server of nodes) {
      await until("the node knows the replica", async () => (await server.call("CLUSTER", "NODES")).includes(again.id));
    }
    await again.stop();
    for (const server of nodes) await server.call("CLUSTER", "FORGET", again.id);
  });

  test("killed masters fail over from Cachelet to redis-server and from redis-server to Cachelet", async () => {
    const [a, b] = nodes;
    const replicas = [await node(redis), await node(cachelet)];
    for (const [replica, master] of [
      [replicas[0], a],
      [replicas[1], b],
    ]) {
      await manage("add-node", replica.address, master.address, "--cluster-slave", "--cluster-master-id", master.id);
      await until("it has its master's data", async () =>
        (await replica.call("INFO", "replication")).includes("master_link_status:up"),
      );
    }
    const all = [...nodes, ...replicas];
    for (const server of all) await server.call("CONFIG", "SET", "cluster-node-timeout", 2000);
    for (const [replica, master] of [
      [replicas[0], a],
      [replicas[1], b],
    ]) {
      await until("all know the replica", async () =>
        (
          await Promise.all(all.filter((server) => !server.isGone).map((server) => server.call("CLUSTER", "NODES")))
        ).every((map) => map.includes(replica.id)),
      );
      await until("it has all", async () => (await master.call("WAIT", 1, 1000)) === "1");
      await master.stop("SIGKILL");
      master.isGone = true;
      await until("it is the master", async () => (await replica.call("ROLE")).startsWith("master"));
      await isServed(replica);
    }
    await agree(all.filter((server) => !server.isGone));
    // While ioredis is reconnecting, it rejects a command that it sent to a dead node instead of retrying it.
    const { client } = counters;
    await until("ioredis routes to the new masters", async () => {
      await new Promise((resolve) => client.refreshSlotsCache(resolve));
      const masters = new Set(client.slots.map(([address]) => address));
      return client.status === "ready" && replicas.every(({ address }) => masters.has(address));
    });
    await counters.check();
    await counters.write(500);
    await counters.check();
  });

  test("a node that restarts on a new port rejoins its cluster", async () => {
    const [, , c] = nodes;
    await c.stop();
    const again = await node(cachelet, c.dir);
    assert.equal(again.id, c.id);
    await isServed(again);
    assert.match(await again.call("CLUSTER", "NODES"), new RegExp(`${c.id} 127.0.0.1:${again.port}@`));
  });
});
