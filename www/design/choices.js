// @ts-check
// The decisions of the design exercise. Each one is a field of the hash `design`.

/** @typedef {Record<string, string>} Choices */

/** @type {Record<string, { label: string, options: Record<string, string> }>} */
export const DECISIONS = {
  cart: { label: "Cart", options: { string: "one JSON value", hash: "a field per item" } },
  ranking: { label: "Ranking", options: { string: "one JSON value", hash: "a field per show", zset: "a sorted set" } },
  eviction: {
    label: "Eviction",
    options: {
      noeviction: "reject writes",
      "allkeys-lru": "any key",
      "volatile-lru": "keys with a TTL",
      "volatile-ttl": "soonest to expire",
    },
  },
  persistence: {
    label: "Persistence",
    options: {
      none: "memory only",
      rdb: "snapshot every minute",
      everysec: "AOF, fsync each second",
      always: "AOF, fsync each write",
    },
  },
  topology: {
    label: "Topology",
    options: {
      single: "one server",
      sentinel: "master and 2 replicas",
      shards: "3 masters",
      cluster: "3 masters, 6 replicas",
    },
  },
  confirm: { label: "Confirm orders", options: { master: "after the master's OK", replica: "after WAIT 1" } },
};

/** @type {Record<string, string>} The `needs` line of each topology. */
export const TOPOLOGIES = {
  single: "sentinels M",
  sentinel: "sentinels M:R1:R2 S1 S2 S3",
  shards: "cluster A B C",
  // After a failover, WAIT 1 needs a second replica.
  cluster: "cluster A:A2:A3 B:B2:B3 C:C2:C3",
};

/** @type {Record<string, Record<string, string>>} */
export const PERSISTENCE = {
  none: { appendonly: "no", save: "" },
  rdb: { appendonly: "no", save: "60 1" },
  everysec: { appendonly: "yes", appendfsync: "everysec", save: "" },
  always: { appendonly: "yes", appendfsync: "always", save: "" },
};
