// The contract suite for the clients that run in Node.
// needs: redis-server, redis-json
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "cachelet/remote";
import { until } from "../support/wait.mjs";
import inProcess from "./clients/in-process.mjs";
import remote from "./clients/remote.mjs";
import replica from "./clients/replica.mjs";
import threads from "./clients/threads.mjs";
import { server } from "./clients/websocket.mjs";
import { isSelected, testMatrix } from "./matrix.mjs";
import { startRedis, stopServers, timeoutsFor } from "./redis.mjs";
import { plan, runBatch } from "./scenario.mjs";

const run = (fixture) => testMatrix(plan(fixture), (batch) => runBatch(fixture, batch));

await run(inProcess);
await run(threads).finally(threads.stop);
// websocket.test.mjs has the other events and servers.
await testMatrix(plan(server), (batch) => runBatch(server, batch), { events: ["none"] });
// These spend most of their time waiting for timeouts and reconnections.
await Promise.all([run(remote), run(replica)]);

const isClosedError = (error) => error.name === "ClosedError" && error.cause !== undefined;

/** Tests an outage that outlasts the timeouts, which no cell of the matrix covers. */
function testOutage(name, body) {
  if (!isSelected(name)) return;
  return test(name, { timeout: 25_000 }, async (t) => {
    await body(t, await startRedis("restart", (cleanUp) => t.after(cleanUp)));
  });
}

await testOutage("remote: connect() rejects if the server never responds", async (_, { url, proxy }) => {
  proxy.freeze();
  await assert.rejects(connect(url, timeoutsFor("silence")), isClosedError);
});

await testOutage("remote: commands reject during a long outage, and everything recovers after it", async (t, redis) => {
  const client = await connect(redis.url, { connectTimeout: 1_000 });
  t.after(() => client.close());
  const messages = [];
  await client.subscribe("news", ({ message }) => messages.push(message));
  await client.set("n", 1);
  await redis.master.kill();
  await redis.proxy.cut();
  for (const request of [() => client.get("n"), () => client.incr("n"), () => client.blpop("jobs", 0)])
    await assert.rejects(request, isClosedError);

  await redis.master.start();
  await until("the client has reconnected", () => client.ping().catch(() => false));
  assert.equal(await client.incr("n"), 2);
  await until("the subscription is renewed", () => redis.peer("PUBLISH", "news", "back"), { timeoutMs: 15_000 });
  await until("the message arrives", () => messages.includes("back"));
});

await stopServers();
