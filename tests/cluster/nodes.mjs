// Helpers for clusters of Cachelet and redis-server nodes: redis-cli management commands, and clients that increment
// counters while the cluster changes.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { Cluster } from "ioredis";
import { redisProgram } from "../../scripts/servers.mjs";
import { folder } from "../clients/_redis.mjs";
import { until } from "../replication/servers.mjs";
import { freePort } from "../clients/_server.mjs";

const run = promisify(execFile);
const program = () => redisProgram("redis-cli");

/** Starts a cluster node. `start` launches either Cachelet or redis-server. */
export async function node(start, dir = folder(), ...more) {
  const options = [
    "--cluster-enabled",
    "yes",
    "--cluster-announce-ip",
    "127.0.0.1",
    "--cluster-port",
    await freePort(),
    "--dir",
    dir,
    "--save",
    "",
    ...more,
  ];
  const server = await start(...options);
  return Object.assign(server, { dir, address: `127.0.0.1:${server.port}`, id: await server.call("CLUSTER", "MYID") });
}

/** Runs `redis-cli --cluster`. If it fails, the error includes its output. */
export async function manage(...args) {
  const { stdout } = await run(program(), ["--cluster", ...args.map(String)], { maxBuffer: 64 << 20 }).catch(
    (error) => {
      throw new Error(`redis-cli --cluster ${args.join(" ")}\n${error.stdout}${error.stderr}`);
    },
  );
  return stdout;
}

/** Leaves a slot as an interrupted `redis-cli --cluster reshard` does, with `count` of its keys on the target. */
export async function migratePartly(slot, count, from, to) {
  await to.call("CLUSTER", "SETSLOT", slot, "IMPORTING", from.id);
  await from.call("CLUSTER", "SETSLOT", slot, "MIGRATING", to.id);
  const keys = await from.link.call("CLUSTER", "GETKEYSINSLOT", slot, count);
  assert.equal(keys.length, count);
  for (const key of keys) assert.equal(await from.call("MIGRATE", "127.0.0.1", to.port, String(key), 0, 60_000), "OK");
}

export const isServed = (server) =>
  until("the cluster is served", async () => (await server.call("CLUSTER", "INFO")).startsWith("cluster_state:ok"));

/** Waits for the node's latest slot migration to end, and returns `success`, `failed` or `cancelled`. */
export const moved = (server) =>
  until("the move is over", async () => {
    const [, state] = /,state,([\w-]+),/.exec(await server.call("CLUSTER", "GETSLOTMIGRATIONS"));
    return ["success", "failed", "cancelled"].includes(state) && state;
  });

/** Waits until all nodes have the same slot map and report the cluster as healthy. */
export async function agree(nodes) {
  const map = async ({ link }) =>
    JSON.stringify(
      await link
        .call("CLUSTER", "SLOTS")
        .then((slots) =>
          slots
            .map(([first, last, master]) => [Number(first), Number(last), String(master[2])])
            .sort((a, b) => a[0] - b[0]),
        ),
    );
  await until("all agree about the slots", async () => new Set(await Promise.all(nodes.map(map))).size === 1);
  await Promise.all(nodes.map(isServed));
}

/**
 * Waits until all nodes know the same, distinct configuration epochs of these masters. A node that receives a slot before
 * that may not raise its epoch above the former owner's, whose next heartbeat then takes the slot back.
 */
export async function agreeOnEpochs(masters) {
  const epochsSeenBy = async (server) => {
    const lines = (await server.call("CLUSTER", "NODES")).split("\n");
    return masters.map(({ id }) => lines.find((line) => line.startsWith(id))?.split(" ")[6]);
  };
  await until("all agree about the epochs", async () => {
    const views = await Promise.all(masters.map(epochsSeenBy));
    return new Set(views.map(String)).size === 1 && new Set(views[0]).size === masters.length;
  });
}

/** Creates an ioredis cluster client that retries long enough to outlast a failover or resharding. */
export function clusterClient(server) {
  const client = new Cluster([{ host: "127.0.0.1", port: server.port }], {
    maxRedirections: 600,
    retryDelayOnFailover: 100,
    retryDelayOnClusterDown: 100,
    retryDelayOnTryAgain: 20,
    slotsRefreshTimeout: 30_000,
  });
  client.on("error", () => {});
  return client;
}

const BOTH = "for _, key in ipairs(KEYS) do redis.call('INCR', key) end";

/** Increments counters concurrently, and records which writes were acknowledged. */
export class Counters {
  /** For each key, the number of acknowledged increments (`done`) and of those with an unknown outcome (`maybe`). */
  #written = new Map();
  /** The same counts by hash tag, for pairs of keys that are incremented together. */
  #groups = new Map();

  constructor(client, tags) {
    this.client = client;
    this.tags = tags;
  }

  /**
   * Increments counters until `work` finishes. `groups` adds multi-key scripts, which work only if no slot migrates key
   * by key.
   */
  async during(work, { groups = false } = {}) {
    let isOver = false;
    const count = (map, key, write) => {
      const entry = map.get(key) ?? map.set(key, { done: 0, maybe: 0 }).get(key);
      return write().then(
        () => void entry.done++,
        (error) => {
          // A lost connection leaves the outcome unknown. Any other error fails the test.
          if (!/closed|ECONN|EPIPE/i.test(error.message)) throw error;
          entry.maybe++;
        },
      );
    };
    const write = async (from) => {
      for (let at = from; !isOver; at += 7) {
        const tag = this.tags[at % this.tags.length];
        const key = `{${tag}}${at % 5}`;
        await count(this.#written, key, () => this.client.incr(key));
        if (groups && at % 3 === 0) {
          await count(this.#groups, tag, () => this.client.eval(BOTH, 2, `{${tag}}left`, `{${tag}}right`));
        }
      }
    };
    const writing = Promise.all([0, 1, 2, 3].map(write));
    writing.catch(() => {});
    try {
      return await Promise.race([work(), writing.then(() => assert.ok(isOver))]);
    } finally {
      isOver = true;
      await writing;
    }
  }

  /** Writes until `count` more writes are acknowledged. */
  write(count) {
    const target = this.done + count;
    return this.during(() => until("the writes are acknowledged", () => this.done >= target));
  }

  /** Checks every counter against its acknowledged increments. Returns the number of single keys. */
  async check() {
    const check = async ([key, { done, maybe }]) => {
      const found = Number(await this.client.get(key));
      assert.ok(
        found >= done && found <= done + maybe,
        `${key} is ${found}, and was counted up ${done} times, ${maybe} more perhaps`,
      );
    };
    await Promise.all([...this.#written].map(check));
    await Promise.all(
      [...this.#groups]
        .flatMap(([tag, counts]) => [
          [`{${tag}}left`, counts],
          [`{${tag}}right`, counts],
        ])
        .map(check),
    );
    return this.#written.size;
  }

  /** The total number of acknowledged increments. */
  get done() {
    return [...this.#written.values(), ...this.#groups.values()].reduce((sum, { done }) => sum + done, 0);
  }
}
