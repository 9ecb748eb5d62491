// The Worker that runs the scenarios for workerd.test.mjs.
import { cacheletClient, cluster } from "cachelet/durable-object";
import { until } from "../support/wait.mjs";
import objectCluster from "./clients/object-cluster.mjs";
import object from "./clients/object.mjs";
import { plan, runBatch, withDeadline } from "./scenario.mjs";

export { Cache, Waiter } from "./objects.mjs";

const FIXTURES = [object, objectCluster];

const errorName = (promise) =>
  promise.then(
    () => "no error",
    (error) => error.name,
  );

/** Observations outside the matrix, by path. */
const EXTRAS = {
  /** The errors of a client that was given a stub, after its object has restarted. */
  async "/fixed-stub"(env) {
    const client = cacheletClient(env.CACHE.getByName("fixed"));
    const subscription = await client.subscribe("news");
    const pending = [errorName(subscription.done), errorName(client.blpop("jobs", 0))];
    const other = env.CACHE.getByName("fixed");
    await until("BLPOP blocks", async () => (await other.admin("INFO", "clients")).includes("blocked_clients:1"));
    await other.restart().catch(() => {});
    const errors = await Promise.all(pending);
    return [...errors, await errorName(client.get("n")), await errorName(client.incr("n"))];
  },

  /** The shard that has the hash tag "a", before and after a reshard. */
  async "/owners"(env, { from, to }) {
    const cache = cluster(env.CACHE, { name: crypto.randomUUID(), shards: from });
    const owner = async () => {
      const { shards } = await until("the cluster is idle", () => cache.status().then((now) => !now.isBusy && now));
      return shards.find(({ keys }) => keys > 0).shard;
    };
    await cache.set("{a}", 1);
    const before = await owner();
    await cache.reshard(to);
    return [before, await owner()];
  },
};

export default {
  async fetch(request, env) {
    const { pathname } = new URL(request.url);
    if (pathname in EXTRAS)
      return Response.json(await withDeadline(() => `${pathname} hangs`, EXTRAS[pathname](env, await request.json())));
    if (pathname === "/plan") return Response.json(FIXTURES.map(plan));
    const batch = await request.json();
    const fixture = FIXTURES.find(({ name }) => name === batch.client);
    return Response.json(await runBatch(fixture, batch));
  },
};
