// The Worker of the `collections` benchmark. A request names one of `actions`, a target and the action's options.
import { DurableObject } from "cloudflare:workers";
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
import { measurable, stubOf, workerOf } from "../maxstorage/measured.mjs";
import { messageOf } from "./data.mjs";

/** The messages that share a log record while the collections are being filled. */
const MESSAGES_PER_TURN = 1_000;

const keyOf = (index) => `history:${index}`;

/** Each adds numbered messages to a key. A sync client returns the reply, and an async client a promise of it. */
const appends = {
  list: (db, key, numbers) => db.rpush(key, ...numbers.map(messageOf)),
  stream: (db, key, numbers) => numbers.map((at) => db.xadd(key, `${at + 1}-0`, { text: messageOf(at) })).at(-1),
  zset: (db, key, numbers) => db.call("ZADD", key, ...numbers.flatMap((at) => [at, messageOf(at)])),
};

const LENGTH_COMMANDS = { list: "LLEN", stream: "XLEN", zset: "ZCARD" };

/** The baseline. It has no index, so that an INSERT writes one row. */
export class Plain extends measurable(DurableObject) {
  constructor(ctx, env) {
    super(ctx, env);
    this.sql = ctx.storage.sql;
    this.sql.exec("CREATE TABLE IF NOT EXISTS messages (id INTEGER PRIMARY KEY, history TEXT, text TEXT)");
  }
  add(history, text) {
    this.sql.exec("INSERT INTO messages (history, text) VALUES (?, ?)", history, text);
  }
}

export class Stored extends measurable(CacheletObject) {
  memoryLimit = "32mb";
  config = { maxstorage: "500mb" };

  /** Adds some of the messages that would give each collection this `length`. It completes one collection before the next. */
  async fill({ type, collections }, { first, count, length }) {
    for (let done = first; done < first + count;) {
      const index = Math.floor(done / length);
      const offset = done % length;
      const batch = Math.min(length - offset, first + count - done, MESSAGES_PER_TURN - (done % MESSAGES_PER_TURN));
      const numbers = Array.from({ length: batch }, (_, at) => (offset + at) * collections + index);
      appends[type](this.db, keyOf(index), numbers);
      done += batch;
      if (done % MESSAGES_PER_TURN === 0) await scheduler.wait(1);
    }
  }
}

const clientOf = (env, target) => cacheletClient(env.Stored, target.name);

const actions = {
  fill: (env, target, options) => stubOf(env, target).fill(target, options),

  /** Sends one request for each message. */
  async write(env, target, { first, count }) {
    const isPlain = target.kind === "Plain";
    const client = isPlain ? stubOf(env, target) : clientOf(env, target);
    for (let number = first; number < first + count; number++) {
      const key = keyOf(number % target.collections);
      await (isPlain ? client.add(key, messageOf(number)) : appends[target.type](client, key, [number]));
    }
  },
  sweep: (env, target) => clientOf(env, target).call("BGREWRITEAOF"),
  firstLength: (env, target) => clientOf(env, target).call(LENGTH_COMMANDS[target.type], keyOf(0)),
};

export default workerOf(actions);
