// How the cost of a command grows with the data, from 100,000 to 10,000,000 items: the CPU time of Cachelet's server
// relative to redis-server's. CACHELET_BENCH_SIZES=100000,1000000 measures fewer sizes.
import { createConnection } from "node:net";
import { table } from "./measure.mjs";
import { haveRedis, startCachelet, startRedis } from "./peers.mjs";

const SIZES = (process.env.CACHELET_BENCH_SIZES ?? "100000,1000000,10000000").split(",").map(Number);

/** Elements per command while filling, and commands per pipeline while measuring. */
const BATCH_SIZE = 500;

/** The minimum CPU time of a measurement, in milliseconds. */
const MIN_CPU_MS = 200;
const MAX_CALLS = 500_000;

const encode = (argv) => `*${argv.length}\r\n${argv.map((arg) => `$${String(arg).length}\r\n${arg}\r\n`).join("")}`;

/** A connection that sends commands and waits until all are answered. */
async function connect(port) {
  const socket = createConnection(port, "127.0.0.1").setNoDelay(true).setEncoding("latin1");
  await new Promise((done) => socket.once("connect", done));
  let [rounds, end, wake] = [0, "", () => {}];
  socket.on("data", (text) => {
    end = (end + text).slice(-64);
    wake();
  });
  return {
    async run(commands) {
      const last = `end of round ${++rounds}`;
      socket.write(commands.map(encode).join("") + encode(["ECHO", last]));
      while (!end.endsWith(`${last}\r\n`)) await new Promise((done) => (wake = done));
    },
    close: () => socket.destroy(),
  };
}

const elements = (from, count, make) => Array.from({ length: count }, (_, i) => make(from + i)).flat();

/**
 * Each group has a data set, which `fill` creates in batches, and `calls` that return the `i`th command to measure. The
 * commands in `before` run first.
 */
const GROUPS = [
  {
    fill: (from, count) => [["RPUSH", "k", ...elements(from, count, (i) => `element:${i}`)]],
    calls: {
      "LINDEX in the middle of a list": (size, i) => ["LINDEX", "k", Math.floor(size / 2) + (i % 1000)],
      "LSET in the middle of a list": (size, i) => [
        "LSET",
        "k",
        Math.floor(size / 2) + (i % 1000),
        `element:${i % 1000}`,
      ],
      "LRANGE of ten in the middle of a list": (size) => [
        "LRANGE",
        "k",
        Math.floor(size / 2),
        Math.floor(size / 2) + 9,
      ],
    },
  },
  {
    fill: (from, count) => [["ZADD", "k", ...elements(from, count, (i) => [i, `member:${i}`])]],
    calls: {
      "ZADD to a sorted set": (size, i) => ["ZADD", "k", i, `other:${i}`],
      "ZADD after half of it was removed": (size, i) => ["ZADD", "k", i, `another:${i}`],
    },
    before: { "ZADD after half of it was removed": (size) => [["ZREMRANGEBYRANK", "k", 0, Math.floor(size / 2)]] },
  },
  {
    fill: (from, count) => elements(from, count, (i) => [["XADD", "k", `${i + 1}-1`, "f", i]]),
    calls: { "XPENDING of ten of a stream's pending entries": () => ["XPENDING", "k", "g", "-", "+", 10] },
    before: {
      "XPENDING of ten of a stream's pending entries": (size) => [
        ["XGROUP", "CREATE", "k", "g", 0],
        ["XREADGROUP", "GROUP", "g", "c", "COUNT", size, "STREAMS", "k", ">"],
      ],
    },
  },
  {
    fill: (from, count) => [["MSET", ...elements(from, count, (i) => [`key:${i}`, `value:${i}`])]],
    calls: {
      "GET of a key": (size, i) => ["GET", `key:${(i * 7919) % size}`],
      "SET of a key": (size, i) => ["SET", `key:${(i * 7919) % size}`, `value:${i}`],
    },
  },
];

/** Returns the server's CPU time per call, in microseconds. */
async function cost(server, client, size, call) {
  const start = server.processorTime();
  let calls = 0;
  while (calls < MAX_CALLS && server.processorTime() - start < MIN_CPU_MS) {
    await client.run(Array.from({ length: BATCH_SIZE }, (_, i) => call(size, calls + i)));
    calls += BATCH_SIZE;
  }
  return ((server.processorTime() - start) * 1000) / calls;
}

async function measure(server, size, { fill, calls, before = {} }) {
  const client = await connect(server.port);
  await client.run([["FLUSHALL"]]);
  for (let at = 0; at < size; at += BATCH_SIZE * 20) {
    const commands = [];
    for (let from = at; from < Math.min(at + BATCH_SIZE * 20, size); from += BATCH_SIZE)
      commands.push(...fill(from, Math.min(BATCH_SIZE, size - from)));
    await client.run(commands);
  }
  const costs = {};
  for (const [name, call] of Object.entries(calls)) {
    await client.run(before[name]?.(size) ?? []);
    costs[name] = await cost(server, client, size, call);
  }
  client.close();
  return costs;
}

export async function run() {
  if (!haveRedis()) {
    console.log("redis-server is not here: no comparison");
    return {};
  }
  const results = {};
  for (const group of GROUPS) {
    for (const size of SIZES) {
      // New servers, so that earlier data does not affect the result.
      const servers = [await startCachelet(), await startRedis()];
      const [ours, theirs] = [await measure(servers[0], size, group), await measure(servers[1], size, group)];
      servers.forEach((server) => server.stop());
      for (const name of Object.keys(ours)) (results[name] ??= {})[size] = { ours: ours[name], theirs: theirs[name] };
    }
    for (const name of Object.keys(group.calls)) console.log(name, JSON.stringify(results[name]));
  }
  table([
    ["processor time to redis-server's, by items", ...SIZES.map((size) => size.toLocaleString("en"))],
    ...Object.entries(results).map(([name, sizes]) => [
      name,
      ...SIZES.map((size) => (sizes[size].ours / sizes[size].theirs).toFixed(2)),
    ]),
  ]);
  return results;
}
