// JSON beside RedisJSON: memory per document, and the server's processor time for pipelined path reads and updates on
// small and large documents. Both servers get the same bytes over TCP.
import { once } from "node:events";
import { connect } from "node:net";
import { encodeCommand } from "../../dist/resp/codec.js";
import { redisJsonServer } from "../../scripts/servers.mjs";
import { median, ratio, table } from "./measure.mjs";
import { startCachelet, startRedis } from "./peers.mjs";

/** `CACHELET_SCALE=0.1` gives a shorter run. */
const SCALE = Number(process.env.CACHELET_SCALE ?? 1);
const ROUNDS = 3;
const PIPELINE = 100;
const BATCHES = Math.ceil(1_500 * SCALE);

const range = (count, make) => Array.from({ length: count }, (_, index) => make(index));

const user = (id) => ({
  id,
  name: `User ${id}`,
  email: `user${id}@example.com`,
  active: id % 2 === 0,
  score: id / 8,
  roles: ["reader", "writer"],
  address: { street: `${id} High Street`, city: "London", postalCode: `N${id % 1000}` },
});

/** The number of documents, and the document for an ID. */
const SHAPES = {
  "user profile": [20_000, user],
  "4 counters": [20_000, (id) => ({ views: id % 100, likes: 2, comments: 3, shares: 4 })],
  "order with 20 items": [
    2_000,
    (id) => ({ id, items: range(20, (n) => ({ sku: `SKU-${id}-${n}`, quantity: n, unitPrice: n + 0.99 })) }),
  ],
  "1,000 small integers": [500, () => range(1_000, (n) => n % 100)],
  "384 floats": [1_000, (id) => range(384, (n) => Math.sin(id + n))],
  "object of 10,000 users": [3, (id) => Object.fromEntries(range(10_000, (n) => [`user${n}`, user(id * 10_000 + n)]))],
  // RedisJSON stores equal strings once, across all documents.
  "one 500-byte string in every document": [20_000, (id) => ({ id, terms: "x".repeat(500) })],
};

const OPERATIONS = {
  "JSON.GET": (id) => ["JSON.GET", "users", `$.user${id}.address.city`],
  "JSON.SET": (id) => ["JSON.SET", "users", `$.user${id}.email`, `"other${id}@example.com"`],
  "JSON.NUMINCRBY": (id) => ["JSON.NUMINCRBY", "users", `$.user${id}.score`, "1"],
};

const bytesOf = (commands) =>
  Buffer.concat([...commands, ["ECHO", "done"]].map((command) => Buffer.from(encodeCommand(command))));

/** Connects to a server. `send` resolves with all replies to a batch from `bytesOf`, and rejects if one is an error. */
async function attach(server) {
  const socket = connect({ port: server.port, host: "127.0.0.1", noDelay: true }).setEncoding("latin1");
  await once(socket, "connect");
  const send = async (batch) => {
    let replies = "";
    socket.write(batch);
    while (!replies.endsWith("$4\r\ndone\r\n")) replies += (await once(socket, "data"))[0];
    if (/^-/m.test(replies)) throw new Error(/^-.*/m.exec(replies)[0]);
    return replies;
  };
  return { ...server, socket, send, call: (...command) => send(bytesOf([command])) };
}

async function bytesPerDocument(server, count, make) {
  const used = async () => Number(/^used_memory:(\d+)/m.exec(await server.call("INFO", "memory"))[1]);
  const fill = async (prefix) => {
    for (let first = 0; first < count; first += PIPELINE) {
      const ids = range(Math.min(PIPELINE, count - first), (offset) => prefix * count + first + offset);
      await server.send(bytesOf(ids.map((id) => ["JSON.SET", `doc:${id}`, "$", JSON.stringify(make(id))])));
    }
    return used();
  };
  await server.call("FLUSHALL", "SYNC");
  // The first fill also grows the connection's buffers.
  const before = await fill(0);
  return ((await fill(1)) - before) / count;
}

async function microsecondsPerCommand(server, batches) {
  const before = server.processorTime();
  for (let index = 0; index < BATCHES; index++) await server.send(batches[index % batches.length]);
  return ((server.processorTime() - before) * 1000) / (BATCHES * PIPELINE);
}

export async function run() {
  const { args } = await redisJsonServer();
  const servers = [await attach(await startCachelet()), await attach(await startRedis(args))];
  const results = {};
  const report = (title, entries, digits) => {
    const rows = entries.map(([name, ours, theirs]) => [
      name,
      ours.toFixed(digits),
      theirs.toFixed(digits),
      ratio(ours, theirs),
    ]);
    table([[title, "Cachelet", "RedisJSON", "Cachelet / RedisJSON"], ...rows]);
    results[title] = Object.fromEntries(entries.map(([name, Cachelet, RedisJSON]) => [name, { Cachelet, RedisJSON }]));
  };
  try {
    const sizes = [];
    for (const [name, [count, make]] of Object.entries(SHAPES)) {
      sizes.push([name]);
      for (const server of servers) sizes.at(-1).push(await bytesPerDocument(server, Math.ceil(count * SCALE), make));
    }
    report("bytes per document", sizes, 0);
    const times = [];
    for (const size of [10, 1_000, 100_000]) {
      const text = JSON.stringify(Object.fromEntries(range(size, (id) => [`user${id}`, user(id)])));
      for (const server of servers)
        await server.send(
          bytesOf([
            ["FLUSHALL", "SYNC"],
            ["JSON.SET", "users", "$", text],
          ]),
        );
      for (const [name, make] of Object.entries(OPERATIONS)) {
        const batches = range(100, (batch) =>
          bytesOf(range(PIPELINE, (n) => make(((batch * PIPELINE + n) * 7919) % size))),
        );
        const samples = servers.map(() => []);
        for (let round = 0; round < ROUNDS; round++) {
          for (const [index, server] of servers.entries())
            samples[index].push(await microsecondsPerCommand(server, batches));
        }
        times.push([`${name}, ${size.toLocaleString("en")} users`, ...samples.map(median)]);
      }
    }
    report("µs of processor time per command", times, 2);
  } finally {
    for (const server of servers) {
      server.socket.destroy();
      server.stop();
    }
  }
  return results;
}
