// The in-process replacement for ioredis' `Cluster`. As in ioredis-mock, it is a standalone client with a `nodes()` method.
// The real class is unsuitable: its subscriber ignores the `Connector` option, and it has no nodes until it has connected.
import type { Cluster, ClusterNode, ClusterOptions, Redis } from "ioredis";
import { redirectArguments } from "./ioredis-connector.js";

/** The members of `Redis` that the cluster client uses. */
interface Client {
  once(event: "end", listener: () => void): unknown;
  disconnect(): void;
  duplicate(override?: object): Client;
}

/** Creates the `Cluster` class for one copy of ioredis. The server of the first startup node holds all keys. */
export function clusterClass(RedisClass: typeof Redis): typeof Cluster {
  const Base = RedisClass as unknown as new (...args: unknown[]) => Client;

  // ioredis routes the pipelines of any class named "Cluster" by hash slot.
  return class InProcessCluster extends Base {
    readonly startupNodes: ClusterNode[];
    readonly #options: ClusterOptions;
    #nodes: Client[] | undefined;

    constructor(startupNodes: ClusterNode[], options: ClusterOptions = {}) {
      if (!Array.isArray(startupNodes)) throw new TypeError("`startupNodes` must be an array");
      const defined = Object.entries(options).filter(([, value]) => value !== undefined);
      super(...redirectArguments([startupNodes[0], { ...options.redisOptions, ...Object.fromEntries(defined) }]));
      this.startupNodes = startupNodes;
      this.#options = options.redisOptions ? { ...options, redisOptions: withoutData(options.redisOptions) } : options;
    }

    /** One client for each startup node. All nodes are masters. */
    nodes(role = "all"): Client[] {
      if (role === "slave") return [];
      if (role !== "all" && role !== "master")
        throw new Error(`Invalid role "${role}". Expected "all", "master" or "slave"`);
      if (!this.#nodes) {
        const options = { ...this.#options.redisOptions, lazyConnect: true, enableOfflineQueue: true };
        this.#nodes = this.startupNodes.map((node) => new Base(...redirectArguments([node, options])));
        this.once("end", () => {
          for (const node of this.#nodes ?? []) node.disconnect();
          this.#nodes = undefined;
        });
      }
      return [...this.#nodes];
    }

    override duplicate(startupNodes: object = [], overrides?: ClusterOptions): Client {
      // `monitor()` and libraries that take this for a standalone client pass options.
      if (!Array.isArray(startupNodes)) return super.duplicate(startupNodes);
      return new InProcessCluster(startupNodes.length > 0 ? startupNodes : this.startupNodes, {
        ...this.#options,
        ...overrides,
        redisOptions: { ...this.#options.redisOptions, ...overrides?.redisOptions },
      });
    }
  } as unknown as typeof Cluster;
}

/** Initial data is stored once, not again by each node and duplicate. */
const withoutData = (options: object): object => ({ ...options, data: undefined });
