// Large pub/sub messages on the cluster bus, between nodes that have a memory limit.
import assert from "node:assert/strict";
import { test } from "node:test";
import { attempt } from "../support/attempt.mjs";
import { until } from "../support/wait.mjs";
import { built } from "./support/build.mjs";
import { sendRaw } from "./support/full.mjs";
import { MB } from "./support/values.mjs";

const { openSync } = await built("platform/node.js");
const { Network } = await built("database/network.js");

/** Starts a node for each memory limit, and subscribes to "news" on all but the first. */
function startCluster(t, limits) {
  const network = new Network(Date.UTC(2026, 0, 1));
  const config = { "cluster-enabled": "yes" };
  const nodes = limits.map((memoryLimit, at) =>
    openSync({ seed: [1, at], memoryLimit, config, ...network.place(`10.0.0.${at + 1}`, 6379) }),
  );
  t.after(() => nodes.forEach((node) => node.instance.close()));
  network.settle();
  const [publisher, ...others] = nodes;
  for (const node of others) node.call("CLUSTER", "MEET", "10.0.0.1", 6379);
  network.pass(5000);
  const subscribers = others.map((node) => sendRaw(node, "SUBSCRIBE news\r\n"));
  // A node pauses a large transfer with a real timer.
  const runUntil = (condition) => until(() => (network.pass(100), condition()), { intervalMs: 1 });
  return { runUntil, publisher, others, subscribers };
}

test("a message is either refused or reaches every node", async (t) => {
  const { runUntil, publisher, subscribers } = startCluster(t, [8 * MB, 32 * MB, 32 * MB]);
  const outcomes = [];
  for (let size = 250_000; size < 3 * MB; size += 250_000) {
    for (const subscriber of subscribers) subscriber.output = "";
    const isAccepted = attempt(publisher, "PUBLISH", "news", "x".repeat(size));
    if (isAccepted) await runUntil(() => subscribers.every(({ output }) => output.length > size));
    outcomes.push(isAccepted);
  }
  assert.deepEqual([outcomes[0], outcomes.at(-1)], [true, false]);
});

test("a node survives messages that are too large for it, and receives later ones", async (t) => {
  const { runUntil, publisher, others } = startCluster(t, [64 * MB, 4 * MB]);
  const subscriber = sendRaw(others[0], "SUBSCRIBE sizes\r\n");
  for (let size = 500_000; size < 5 * MB; size += 500_000) {
    publisher.publish("news", "x".repeat(size));
    await runUntil(() => {
      publisher.publish("sizes", `after ${size}`);
      return subscriber.output.includes(`after ${size}`);
    });
  }
  assert.equal(others[0].ping(), "PONG");
});
