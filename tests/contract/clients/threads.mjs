// A cluster of worker threads.
import { openCluster } from "cachelet/cluster";
import { callOnce, KILL_SESSIONS } from "../sessions.mjs";

// Threads are slow to start, so the scenarios take turns on one cluster.
let cluster;
let turn;

export default {
  name: "threads",
  capabilities: ["hotkeys"],
  events: {
    disconnect: { "CLIENT KILL between requests": KILL_SESSIONS },
  },
  async open({ defer }) {
    const previous = turn;
    turn = new Promise((resolve) => defer(resolve));
    await previous;
    cluster ??= await openCluster({ workers: 2 });
    const peer = (...args) => callOnce(cluster.client(), args);
    await peer("FLUSHALL");
    const client = cluster.client();
    defer(() => client.close());
    // CLIENT KILL and INFO go to the first thread, which owns the slot of "b".
    return { client, peer, tag: "b" };
  },
  stop: () => cluster?.close(),
};
