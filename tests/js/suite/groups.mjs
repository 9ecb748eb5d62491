// Replication, Sentinel and cluster groups in one process, on an in-memory network with a manual clock.
import { Network } from "../../../node_modules/cachelet/dist/database/network.js";

/** The longest wait, in simulated milliseconds. */
const TIMEOUT_MS = 60_000;

class Group {
  network = new Network(Date.UTC(2026, 0, 1));

  constructor(t) {
    this.t = t;
  }

  /** Starts a server at 10.0.0.`at`. */
  start(at, port, options) {
    return this.t.open({ seed: [1, at], ...this.network.place(`10.0.0.${at}`, port), ...options });
  }

  /** Advances the clock until `holds` returns true. Returns the elapsed time. */
  until(holds, why) {
    const begun = this.network.now;
    while (!holds()) {
      this.t.ok(this.network.now - begun < TIMEOUT_MS, why);
      this.network.pass(100);
    }
    return this.network.now - begun;
  }
}

export default (test) => {
  test("three sentinels promote a replica, and the old master returns as its replica", async (t) => {
    const group = new Group(t);
    const master = await group.start(1, 6379);
    const replica = await group.start(2, 6379, { config: { replicaof: "10.0.0.1 6379" } });
    const sentinels = [];
    for (const at of [3, 4, 5]) {
      const sentinel = await group.start(at, 26379, { sentinel: true });
      sentinel.call("SENTINEL", "MONITOR", "main", "10.0.0.1", 6379, 2);
      sentinel.call("SENTINEL", "SET", "main", "down-after-milliseconds", 2000);
      sentinels.push(sentinel);
    }
    master.set("order", "paid");
    const known = (sentinel) => /slaves=(\d),sentinels=(\d)/.exec(sentinel.info("sentinel"))?.slice(1).join();
    group.until(
      () => replica.get("order") === "paid" && sentinels.every((one) => known(one) === "1,3"),
      "they do not find each other",
    );
    t.throws(() => replica.set("order", "lost"), { code: "READONLY" });

    master.instance.close();
    const told = (sentinel) => sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main").join(":");
    const took = group.until(() => sentinels.every((one) => told(one) === "10.0.0.2:6379"), "nobody takes over");
    t.ok(took >= 2000, `they gave the master up after ${took} ms`);
    t.equal(replica.call("ROLE")[0], "master");
    t.equal(replica.set("order", "sent"), "OK");

    const back = await group.start(1, 6379);
    group.until(
      () => back.call("ROLE")[0] === "slave" && back.get("order") === "sent",
      "the old master does not follow",
    );
  });

  test("cluster nodes agree on the slots, and a replica takes over those of its master", async (t) => {
    const group = new Group(t);
    const config = { "cluster-enabled": "yes", "cluster-node-timeout": 2000 };
    const nodes = [];
    for (const at of [1, 2, 3, 4]) nodes.push(await group.start(at, 6379, { config }));
    const [a, b, c, replica] = nodes;
    group.network.settle();
    a.call("CLUSTER", "ADDSLOTSRANGE", 0, 5460);
    b.call("CLUSTER", "ADDSLOTSRANGE", 5461, 10922);
    c.call("CLUSTER", "ADDSLOTSRANGE", 10923, 16383);
    for (const [at, node] of nodes.entries()) node.call("CLUSTER", "SET-CONFIG-EPOCH", at + 1);
    for (const node of nodes.slice(1)) node.call("CLUSTER", "MEET", "10.0.0.1", 6379);
    const isOk = (node) => /cluster_state:ok[^]*known_nodes:4/.test(node.call("CLUSTER", "INFO"));
    group.until(() => nodes.every(isOk), "they do not agree");
    replica.call("CLUSTER", "REPLICATE", a.call("CLUSTER", "MYID"));
    group.until(() => replica.call("ROLE")[3] === "connected", "the replica does not follow");
    const owners = (node) =>
      node
        .call("CLUSTER", "SLOTS")
        .map(([first, last, [ip]]) => `${first}-${last} ${ip}`)
        .sort()
        .join();
    t.equal(owners(b), "0-5460 10.0.0.1,10923-16383 10.0.0.3,5461-10922 10.0.0.2");

    a.set("b", 1);
    t.throws(() => b.get("b"), { message: "MOVED 3300 10.0.0.1:6379" });
    group.network.settle();
    a.instance.close();
    group.until(() => replica.call("ROLE")[0] === "master" && isOk(b), "nobody takes over");
    t.equal(replica.get("b"), "1");
    group.until(() => owners(b).startsWith("0-5460 10.0.0.4"), "the others do not hear of it");
  });

  test("data held back by a partition arrives when it heals, and runs are deterministic", async (t) => {
    const play = async () => {
      const group = new Group(t);
      const master = await group.start(1, 6379);
      const replica = await group.start(2, 6379, { config: { replicaof: "10.0.0.1 6379" } });
      group.until(() => replica.call("ROLE")[3] === "connected", "the replica does not follow");
      group.network.cut("10.0.0.2");
      master.set("a", 1);
      group.network.pass(3000);
      t.equal(replica.get("a"), null);
      group.network.cut("10.0.0.2", false);
      group.network.settle();
      t.equal(replica.get("a"), "1");
      group.network.pass(3000);
      return [master.call("ROLE"), replica.call("ROLE"), /master_replid:\w+/.exec(master.info("replication"))[0]];
    };
    t.equal(await play(), await play());
  });
};
