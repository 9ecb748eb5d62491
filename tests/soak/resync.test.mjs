// @ts-check
// Counts full and partial synchronizations after restarts and promotions, on Cachelet and on Redis.
// needs: redis-server
import assert from "node:assert/strict";
import { test } from "node:test";
import { served } from "../replication/servers.mjs";
import { SCENARIOS } from "../replication/resync-scenarios.mjs";

const { redis, cachelet } = served();
// Each server directory registers an exit listener.
process.setMaxListeners(0);

for (const [name, run] of Object.entries(SCENARIOS)) {
  test(`as many synchronizations as Redis: ${name}`, async (t) => {
    const [expected, actual] = await Promise.all([run(redis), run(cachelet)]);
    t.diagnostic(`${name}: ${JSON.stringify({ redis: expected, cachelet: actual })}`);
    assert.deepEqual(actual, expected);
  });
}
