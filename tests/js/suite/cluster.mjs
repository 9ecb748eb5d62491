// The async client over worker threads: commands that are split, cross-slot errors and blocking commands.
export default (test) => {
  /** Defines a test with a cluster, which is closed afterwards. */
  const withCluster = (name, body, options = {}) =>
    test(name, async (t) => {
      if (t.runtime === "workerd") t.skip("Workers have no threads");
      // A variable keeps bundlers from following the import.
      const entry = "cachelet/cluster";
      const { openCluster } = await import(entry);
      const open = (more) => openCluster({ workers: 3, ...options, ...more });
      const cluster = await open();
      try {
        await body(t, cluster, open);
      } finally {
        await cluster.close();
      }
    });
  const names = Array.from({ length: 100 }, (_, at) => `key:${at}`);

  withCluster("keys are spread, and what concerns several threads is split", async (t, cluster) => {
    t.equal(await cluster.mset(Object.fromEntries(names.map((name, at) => [name, at]))), "OK");
    t.equal(await cluster.mget([...names, "none"]), [...names.map((_, at) => String(at)), null]);
    t.equal(await cluster.dbsize(), 100);
    t.equal((await cluster.keys("*")).sort(), [...names].sort());
    const found = new Set();
    for await (const name of cluster.scanIterator({ count: 7 })) found.add(name);
    t.equal([...found].sort(), [...names].sort());
    t.equal(await cluster.exists(names), 100);
    t.ok(names.includes(await cluster.randomkey()));
    t.equal(await cluster.del(names.slice(10)), 90);
    t.equal(await cluster.binary().mget("key:1", "key:2"), [Uint8Array.of(49), Uint8Array.of(50)]);
    await cluster.flushdb();
    t.equal(await cluster.dbsize(), 0);
  });

  withCluster("other commands, transactions and scripts have their keys in one slot", async (t, cluster) => {
    const crossing = { code: "CROSSSLOT", message: "CROSSSLOT Keys in request don't hash to the same slot" };
    await cluster.mset({ "{a}1": 1, "{a}2": 2, b: 3 });
    await t.rejects(cluster.rename("{a}1", "b"), crossing);
    await t.rejects(cluster.multi().get("{a}1").get("b").exec(), crossing);
    await t.rejects(cluster.blpop(["{a}3", "b"], 1), crossing);
    await t.rejects(cluster.select(1), { message: "ERR SELECT is not allowed in cluster mode" });
    t.equal(await cluster.multi().incr("{a}1").get("{a}2").exec(), [2, "2"]);
    t.equal(await cluster.pipeline().get("{a}1").get("b").del("{a}2", "b").exec(), ["2", "3", 2]);
    const add = cluster.script("return redis.call('INCRBY', KEYS[1], ARGV[1])", { keys: 1 });
    t.equal(await Promise.all(names.slice(0, 9).map((name) => add(name, 5))), Array(9).fill(5));
    t.equal(
      await cluster.transaction("{a}1", async (client, multi) =>
        multi.set("{a}1", Number(await client.get("{a}1")) * 10),
      ),
      ["OK"],
    );
    t.equal(await cluster.get("{a}1"), "20");
  });

  withCluster("a watched key that another changes ends a transaction", async (t, cluster) => {
    const other = cluster.client();
    await cluster.watch("a");
    await other.set("a", 1);
    t.equal(await cluster.multi().set("a", 2).exec(), null);
    await cluster.watch("a");
    await t.rejects(cluster.multi().set("b", 2).exec(), { code: "CROSSSLOT" });
    t.equal(await cluster.multi().set("a", 2).exec(), ["OK"]);
    await other.close();
    t.equal(await cluster.get("a"), "2", "the first client ends the cluster, no other does");
  });

  withCluster("a transaction publishes on channels of any slot", async (t, cluster) => {
    const messages = await cluster.subscribe("news");
    for (const name of names.slice(0, 9)) {
      await cluster.multi().publish("news", name).set(name, 1).publish("other", "").exec();
      t.equal((await messages.next()).value.message, name);
    }
    await t.rejects(cluster.multi().call("SPUBLISH", "news", "").set("a", 1).exec(), { code: "CROSSSLOT" });
  });

  withCluster("waits end by a push to their key, and messages reach every subscription once", async (t, cluster) => {
    const jobs = names.slice(0, 9).map((name) => cluster.blpop(name, 0));
    const messages = await cluster.subscribe("news");
    const patterns = await cluster.psubscribe("n*");
    for (const name of names.slice(0, 9)) await cluster.rpush(name, `job of ${name}`);
    t.equal(
      await Promise.all(jobs),
      names.slice(0, 9).map((name) => [name, `job of ${name}`]),
    );
    // Scripts also publish from threads that do not own the channel.
    const publish = cluster.script("return redis.call('PUBLISH', 'news', KEYS[1])", { keys: 1 });
    for (const name of names.slice(0, 9)) await publish(name);
    await cluster.publish("news", "x".repeat(600_000));
    const heard = [];
    while (heard.length < 10) heard.push((await messages.next()).value.message.length);
    t.equal(
      heard.sort((a, b) => a - b),
      [...Array(9).fill(5), 600_000],
    );
    t.equal((await patterns.next()).value.pattern, "n*");
    t.equal(await cluster.wait(0, 0), 0);
    const stopped = AbortSignal.timeout(20);
    await t.rejects(cluster.blpop("never", 0, { signal: stopped }), { name: "TimeoutError" });
  });

  test("what is stored is opened again by as many threads", async (t) => {
    if (t.runtime === "workerd" || t.runtime === "deno") t.skip("there is nowhere to store anything");
    const entry = "cachelet/cluster";
    const { openCluster } = await import(entry);
    const [os, path, fs] = ["node:os", "node:path", "node:fs"];
    const storage =
      t.runtime === "node"
        ? (await import(fs)).mkdtempSync((await import(path)).join((await import(os)).tmpdir(), "cachelet-cluster-"))
        : `cluster-${Date.now()}`;
    const first = await openCluster({ workers: 2, storage });
    await first.mset(Object.fromEntries(names.map((name, at) => [name, at])));
    await first.durable();
    await first.close();
    await t.rejects(first.get("a"), { name: "ClosedError" });
    await t.rejects(openCluster({ workers: 3, storage }), {
      name: "RangeError",
      message: /was created with 2 workers/,
    });
    const again = await openCluster({ workers: 2, storage });
    t.equal(
      await again.mget(names),
      names.map((_, at) => String(at)),
    );
    await again.close();
    if (t.runtime === "node") (await import(fs)).rmSync(storage, { recursive: true });
  });
};
