// The Worker of the `conversion` benchmark: objects that are filled with default settings, and then get `maxstorage`.
import { CacheletObject } from "cachelet/durable-object";
import { measurable, stubOf, workerOf } from "../maxstorage/measured.mjs";

/** The elements of one command, and the writes between two turns of the event loop. */
const BATCH = 500;

const LOWERED = { memoryLimit: "32mb", config: { maxstorage: "500mb" } };

const range = (first, count) => Array.from({ length: count }, (_, at) => first + at);
const player = (index) => `player:${index}`;
const scoreOf = (index) => (index * 7919) % 1_000_003;
const job = (index) => JSON.stringify({ id: index, data: (index * 2_654_435_761).toString(36).repeat(16) });

/** How each kind of data is added, changed without growing, and counted. */
const KINDS = {
  zset: {
    add: (db, indexes) => db.call("ZADD", "key", ...indexes.flatMap((index) => [scoreOf(index), player(index)])),
    change: (db, index) => db.call("ZINCRBY", "key", 1 + (index % 1000), player(index)),
    count: (db) => db.call("ZCARD", "key"),
  },
  tag: {
    add: (db, indexes) => db.call("MSET", ...indexes.flatMap((index) => [`{tenant}:${index}`, job(index)])),
    change: (db, index) => db.call("SET", `{tenant}:${index}`, job(index + 1)),
    count: (db) => db.call("DBSIZE"),
  },
  list: {
    add: (db, indexes) => db.call("RPUSH", "key", ...indexes.map(job)),
    change: (db) => db.call("LMOVE", "key", "key", "LEFT", "RIGHT"),
    count: (db) => db.call("LLEN", "key"),
  },
  stream: {
    add: (db, indexes) => indexes.forEach((index) => db.call("XADD", "key", "*", "job", job(index))),
    change: (db, index, size) => db.call("XADD", "key", "MAXLEN", size, "*", "job", job(index)),
    count: (db) => db.call("XLEN", "key"),
  },
  hash: {
    add: (db, indexes) => db.call("HSET", "key", ...indexes.flatMap((index) => [player(index), job(index)])),
    change: (db, index) => db.call("HSET", "key", player(index), job(index + 1)),
    count: (db) => db.call("HLEN", "key"),
  },
};

/** The fields of the objects that start from now on. */
let fields = {};

export class Cache extends measurable(CacheletObject) {
  constructor(ctx, env) {
    super(ctx, env);
    Object.assign(this, fields);
  }

  async fill({ kind, size }) {
    for (let first = 0; first < size; first += BATCH) {
      KINDS[kind].add(this.db, range(first, Math.min(BATCH, size - first)));
      await scheduler.wait(1);
    }
    this.db.call("SAVE");
  }

  /** Makes scattered writes, which the next start replays from the log and from the patches of checkpoints. */
  async change({ kind, size }, writes) {
    for (let first = 0; first < writes; first += BATCH) {
      for (const at of range(first, BATCH)) KINDS[kind].change(this.db, (at * 104_729) % size, size);
      await scheduler.wait(1);
    }
  }

  count({ kind }) {
    return KINDS[kind].count(this.db);
  }
}

export default workerOf({
  deploy: (_env, _target, { isLowered }) => void (fields = isLowered ? LOWERED : {}),
  fill: (env, target, data) => stubOf(env, target).fill(data),
  change: (env, target, { data, writes }) => stubOf(env, target).change(data, writes),
  count: (env, target, data) =>
    stubOf(env, target)
      .count(data)
      .catch((error) => error.message),
});
