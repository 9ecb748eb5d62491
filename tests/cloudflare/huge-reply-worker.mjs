// The object and the callers of huge-reply.test.mjs. They run in separate isolates.
/* global production */
import { CacheletObject, cluster } from "cachelet/durable-object";

/** Measuring collects all garbage, which is slow. */
const SAMPLE_BYTES = 16 << 20;

/** Has the default memory settings. */
export class Cache extends CacheletObject {
  token = null;
  #peak;

  /** Returns the most memory outside the engine since the last call, and the engine's size. */
  peak() {
    if (this.#peak === undefined) this.#watch();
    const outside = this.#peak;
    this.#peak = 0;
    return { outside, engine: this.db.instance.door.memory };
  }

  #sample() {
    this.#peak = Math.max(this.#peak, production.liveBytes() - this.db.instance.door.memory);
  }

  #watch() {
    const { door } = this.db.instance;
    let copied = 0;
    for (const method of ["callRaw", "output"]) {
      const original = door[method].bind(door);
      door[method] = (...args) => {
        const bytes = original(...args);
        copied += bytes.length;
        if (copied >= SAMPLE_BYTES) this.#sample();
        copied %= SAMPLE_BYTES;
        return bytes;
      };
    }
  }

  async fetch(request) {
    const response = await super.fetch(request);
    if (this.#peak !== undefined) this.#sample();
    return response;
  }
}

const END = "+PONG\r\n";

/** Returns the output of a connection, up to the reply to a final PING. */
async function converse(commands, connect) {
  const { readable, writable } = new IdentityTransformStream();
  const writer = writable.getWriter();
  const connection = await connect((bytes) => {
    void writer.write(bytes);
    if (new TextDecoder().decode(bytes.subarray(-END.length)) !== END) return;
    void writer.close();
    connection.close();
  });
  const lines = [...commands, ["PING"]].map((args) => `${args.map((arg) => `"${arg}"`).join(" ")}\r\n`);
  await connection.receive(new TextEncoder().encode(lines.join("")));
  return readable;
}

const callers = {
  peak: async (stub) => JSON.stringify(await stub.peak()),
  rpc: (stub, commands) => stub.execute(commands, 0, true, 2),
  whole: (stub, commands) => stub.execute(commands).catch(String),
  value: (stub, [args]) => stub.call(...args).then(JSON.stringify, String),
  cancel: async (stub, commands) => (await stub.execute(commands, 0, true, 2)).cancel(),
  /** Returns the number of keys that KEYS and SCAN find, and the shard's peak. */
  async keys(_stub, [count, length], env) {
    const db = cluster(env.SHARDS, { shards: 1, name: "keys" });
    for (let at = 0; at < count; at += 100)
      await Promise.all(Array.from({ length: 100 }, (_, more) => db.set(String(at + more).padEnd(length), 1)));
    const shard = env.SHARDS.getByName("keys:0");
    await shard.peak();
    const found = [(await db.keys("*")).length, (await db.call("SCAN", 0, "COUNT", 1e6))[1].length];
    return JSON.stringify({ found, ...(await shard.peak()) });
  },
  session: (stub, commands) => converse(commands, (onData) => stub.attach(onData, () => {}, 2)),
  socket: (stub, commands) =>
    converse(commands, async (onData) => {
      const { webSocket } = await stub.fetch("http://cache/", { headers: { upgrade: "websocket" } });
      webSocket.binaryType = "arraybuffer";
      webSocket.accept();
      webSocket.addEventListener("message", ({ data }) => onData(new Uint8Array(data)));
      return { receive: (bytes) => webSocket.send(bytes), close: () => webSocket.close() };
    }),
};

export default {
  async fetch(request, env) {
    const stub = env.CACHE.getByName("main");
    const caller = callers[new URL(request.url).pathname.slice(1)];
    return caller ? new Response(await caller(stub, await request.json(), env)) : stub.fetch(request);
  },
};
