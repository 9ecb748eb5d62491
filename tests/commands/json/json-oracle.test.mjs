// Generated JSON commands give the same replies, notifications and documents as on RedisJSON.
//
//   CACHELET_COMMANDS=200000 CACHELET_SEED=2 node tests/commands/json/json-oracle.test.mjs
//
// needs: redis-server, redis-json
import assert from "node:assert/strict";
import { test } from "node:test";
import { redisJsonServer } from "../../../scripts/servers.mjs";
import { servedRedis } from "../../clients/_redis.mjs";
import { compareJson } from "./compare.mjs";

const { program, args } = await redisJsonServer();
const { redis } = servedRedis(program);
const seed = Number(process.env.CACHELET_SEED ?? 1);
const count = Number(process.env.CACHELET_COMMANDS ?? 3_000);

test(`${count} generated JSON commands have no unexplained difference from RedisJSON`, async (t) => {
  const { port } = await redis(undefined, ...args);
  const { compared, avoided, unexplained, explained, changes } = await compareJson(port, { seed, count });
  t.diagnostic(`${compared} compared, ${avoided} not sent because RedisJSON cannot run them safely`);
  for (const [reason, times] of Object.entries(explained)) t.diagnostic(`${times}: ${reason}`);
  assert.deepEqual(unexplained.slice(0, 3), []);
  assert.equal(Object.keys(changes).length, 15, "each of the write commands has changed a document");
});
