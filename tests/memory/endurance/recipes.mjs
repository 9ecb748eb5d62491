// @ts-check
// One workload for each file in examples/recipes.
import assert from "node:assert/strict";
import { open } from "cachelet";
import { chatRoom } from "../../../examples/recipes/chat.mjs";
import { fixedWindow } from "../../../examples/recipes/fixed-window.mjs";
import { leaderboard } from "../../../examples/recipes/leaderboard.mjs";
import { locks } from "../../../examples/recipes/lock.mjs";
import { readAll } from "../../../examples/recipes/pipeline.mjs";
import { redlock } from "../../../examples/recipes/redlock.mjs";
import { sessions } from "../../../examples/recipes/sessions.mjs";
import { slidingWindow } from "../../../examples/recipes/sliding-window.mjs";
import { tokenBucket } from "../../../examples/recipes/token-bucket.mjs";
import { workQueue } from "../../../examples/recipes/work-queue.mjs";

/** @typedef {import("./node.mjs").Workload} Workload */

const LENGTH = { short: 2_000, long: 1_000_000 };

/**
 * Each user makes five requests per window, of which three are allowed.
 * @param {(client: import("cachelet").AsyncClient) => (user: string) => Promise<{ allowed: boolean }>} create
 * @returns {Workload}
 */
const rateLimiter = (create) => ({
  ...LENGTH,
  manualClock: true,
  start({ client, keys, advance }) {
    const request = create(client);
    return async (index) => {
      const position = index % (5 * keys);
      if (position === 0) advance(61_000);
      assert.equal((await request(`user:${index % keys}`)).allowed, position < 3 * keys);
    };
  },
});

/** @type {Record<string, Workload>} */
export const recipes = {
  chat: {
    ...LENGTH,
    start({ client, defer }) {
      const room = chatRoom(client);
      const stop = new AbortController();
      defer(() => stop.abort());
      const messages = room.listen(stop.signal);
      return async (index) => {
        const text = `message ${index % 10}`;
        const [{ value }] = await Promise.all([messages.next(), client.ping().then(() => room.say("ada", text))]);
        assert.equal(value?.text, text);
      };
    },
  },
  "fixed-window": rateLimiter((client) => fixedWindow(client, { limit: 3 })),
  leaderboard: {
    ...LENGTH,
    start({ client, keys }) {
      const board = leaderboard(client);
      return async (index) => {
        const [player, score] = [`player:${index % keys}`, Math.floor(index / keys) + 1];
        assert.equal(await board.add(player, 1), score);
        if (index % 2) assert.equal((await board.top(3))[0].score, score);
        else assert((await board.around(player)).some((entry) => entry.player === player));
      };
    },
  },
  lock: {
    ...LENGTH,
    manualClock: true,
    start({ client, keys, advance }) {
      const acquire = locks(client);
      return async (index) => {
        if (index % keys === 0) advance(11_000);
        const name = `job:${index % keys}`;
        const lock = await acquire(name);
        assert(lock);
        assert.equal(await acquire(name), null);
        // Every tenth lock is left to expire.
        assert(await (index % 10 ? lock.release() : lock.extend()));
      };
    },
  },
  pipeline: {
    ...LENGTH,
    start:
      ({ client, keys }) =>
      async (index) => {
        const key = `user:${index % keys}`;
        await client.hset(key, { digit: index % 7 });
        const [found, missing] = await readAll(client, [key, "missing"]);
        assert.equal(found?.digit, String(index % 7));
        assert.equal(missing, null);
      },
  },
  redlock: {
    ...LENGTH,
    async start({ client, keys, defer }) {
      const others = [await open(), await open()];
      for (const db of others) defer(() => db.close());
      const acquire = redlock([client, ...others.map((db) => db.asyncClient())]);
      return async (index) => {
        const lock = await acquire(`job:${index % keys}`);
        assert.equal(lock?.fence, Math.floor(index / keys) + 1);
        await lock?.release();
      };
    },
  },
  sessions: {
    ...LENGTH,
    start({ client, keys }) {
      const store = sessions(client);
      const ids = Array(keys / 5).fill("");
      return async (index) => {
        const user = Math.floor(index / 5) % ids.length;
        if (index % 5 === 0) {
          assert.equal(await store.end(ids[user]), index < keys ? 0 : 1);
          ids[user] = await store.begin({ user });
        } else if (index % 5 === 1) assert(await store.write(ids[user], { page: "cart" }));
        else assert.equal(Object.values((await store.read(ids[user])) ?? {}).join(), `${user},cart`);
      };
    },
  },
  "sliding-window": rateLimiter((client) => slidingWindow(client, { limit: 3 })),
  "token-bucket": rateLimiter((client) => tokenBucket(client, { size: 3 })),
  "work-queue": {
    ...LENGTH,
    start({ client, defer }) {
      const queue = workQueue(client);
      const stop = new AbortController();
      /** @type {(job: unknown) => void} */
      let received;
      const worker = queue.work((job) => received(job), stop.signal);
      defer(() => (stop.abort(), worker));
      return async (index) => {
        const [job] = await Promise.all([new Promise((resolve) => (received = resolve)), queue.add(index)]);
        assert.equal(job, index);
      };
    },
  },
};
