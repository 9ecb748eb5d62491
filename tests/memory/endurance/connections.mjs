// @ts-check
// Workloads for client tracking, and for clients that connect and disconnect.
import assert from "node:assert/strict";
import { connect as connectTcp } from "node:net";
import { connect as connectRemote } from "cachelet/remote";
import { serve } from "cachelet/server";
import { inbox } from "../../../dist/client/subscription.js";
import { BINARY, CLOSE, frame, Peer } from "../../clients/_websocket.mjs";

/**
 * @typedef {import("./node.mjs").Context} Context
 * @typedef {import("./node.mjs").Workload} Workload
 * @typedef {{ send(text: string): unknown, close(abruptly: boolean): unknown }} Socket
 * @typedef {(receive: (bytes: Uint8Array) => boolean) => Socket | Promise<Socket>} Dial
 */

/** @param {Context} context */
async function listen({ db, defer }) {
  const server = await serve(db, { port: "any", httpPort: "any" });
  defer(() => server.close());
  return { port: server.resp[0].port, httpPort: server.http[0].port };
}

/** @type {Record<string, (context: Context) => Promise<Dial>>} */
const TRANSPORTS = {
  inProcess:
    async ({ db }) =>
    (write) => {
      const connection = db.instance.connect({ write, close() {} });
      return { send: (text) => connection.receive(Buffer.from(text)), close: () => connection.close() };
    },
  async tcp(context) {
    const { port } = await listen(context);
    return (receive) => {
      const socket = connectTcp({ host: "127.0.0.1", port, noDelay: true }).on("data", receive);
      return {
        send: (text) => socket.write(text),
        close: (abruptly) =>
          new Promise((closed) => (abruptly ? socket.resetAndDestroy() : socket.end()).on("close", closed)),
      };
    };
  },
  async webSocket(context) {
    const { httpPort } = await listen(context);
    return async (receive) => {
      const peer = await Peer.open(httpPort);
      const { socket, closed } = /** @type {any} */ (peer);
      const read = async () => {
        for (let next = await peer.read(); next.opcode === BINARY; next = await peer.read()) receive(next.payload);
      };
      read().catch((error) => assert(socket.destroyed, error));
      return {
        send: (text) => peer.send(frame(BINARY, text)),
        close: (abruptly) => (abruptly ? socket.resetAndDestroy() : peer.send(frame(CLOSE, "")), closed),
      };
    };
  },
};

/**
 * Opens a RESP3 connection. `read` returns the next reply or push message.
 * @param {Dial} dial
 * @param {string} tracking the options of CLIENT TRACKING ON
 */
async function connect(dial, tracking) {
  /** @type {unknown[]} */
  const replies = [];
  /** @type {((value?: unknown) => void) | undefined} */
  let wake;
  const transport = inbox(
    false,
    (reply) => (replies.push(reply), wake?.()),
    () => {},
  );
  const socket = await dial((bytes) => transport.write(bytes));
  const read = async () => {
    if (replies.length === 0) await new Promise((resolve) => (wake = resolve));
    return replies.shift();
  };
  socket.send(`HELLO 3\r\nCLIENT TRACKING ON ${tracking}\r\n`);
  await read();
  assert.equal(await read(), "OK");
  return { ...socket, read };
}

/**
 * Input that leaves a connection in a state that the server must clean up. Names are unique, so that leftovers add up.
 * @type {((name: string) => string)[]}
 */
const FINAL_INPUTS = [
  (name) => `PSUBSCRIBE ${name}*\r\nSSUBSCRIBE ${name}\r\n`,
  (name) => `BLPOP ${name} shared 1000\r\nPING\r\n`,
  // As in Redis, a key that was read stays in the tracking table, so this name is constant.
  () => "XREAD BLOCK 0 STREAMS stream $\r\n",
  (name) => `WATCH ${name} shared\r\nMULTI\r\nSET ${name} 1\r\n`,
  (name) => `CLIENT TRACKING OFF\r\nCLIENT TRACKING ON BCAST PREFIX ${name}\r\n`,
  (name) => `CLIENT SETNAME ${name}\r\nMONITOR\r\n`,
  () => "*2\r\n$4\r\nECHO\r\n$1000\r\nincomplete",
];

/**
 * @param {string} transport
 * @param {{ short: number, long: number }} length
 * @returns {Workload}
 */
const connectionCycles = (transport, length) => ({
  ...length,
  disconnects: true,
  async start(context) {
    const { db } = context;
    const dial = await TRANSPORTS[transport](context);
    db.set("constant", "value");
    // The engine would clear its tracking table if the last tracking client left.
    const resident = await connect(dial, "");
    context.defer(() => resident.close(false));
    return async (index) => {
      const name = `name:${1e9 + index}`;
      const { send, read, close } = await connect(dial, "");
      send(`GET constant\r\nSUBSCRIBE ${name}\r\n`);
      assert.equal(await read(), "value");
      await read();
      assert.equal(db.publish(name, "hello"), 1);
      assert.equal(String(await read()), `message,${name},hello`);
      send(`ECHO last\r\n${FINAL_INPUTS[index % FINAL_INPUTS.length](name)}`);
      assert.equal(await read(), "last");
      // Most connections are reset, because an orderly close occupies a port for a minute.
      await close(index % 10 > 0);
    };
  },
});

/**
 * @param {string} options
 * @returns {Workload}
 */
const tracking = (options) => ({
  short: 4_000,
  long: 1_000_000,
  async start(context) {
    const { db, keys } = context;
    const { send, read } = await connect(await TRANSPORTS.inProcess(context), options);
    return async (index) => {
      const [key, pass] = [`key:${index % keys}`, Math.floor(index / keys)];
      db.set(key, pass);
      if (pass > 0 || options) assert.equal(String(await read()), `invalidate,${key}`);
      send(`GET ${key}\r\n`);
      assert.equal(await read(), String(pass));
    };
  },
});

/** @type {Record<string, Workload>} */
export const connections = {
  tracking: tracking(""),
  "tracking-bcast": tracking("BCAST PREFIX key:"),
  "remote-cache": {
    short: 1_000,
    long: 400_000,
    async start(context) {
      const { db, keys, defer } = context;
      const remote = await connectRemote(`redis://127.0.0.1:${(await listen(context)).port}`, { cacheSize: 10_000 });
      defer(() => remote.close());
      return async (index) => {
        const [key, value] = [`key:${index % keys}`, String(index % 7)];
        db.mset(key, value, "hot", value);
        // The invalidation of `hot` arrives before this reply. The long run reads more keys than the cache holds.
        await remote.ping();
        const replies = await Promise.all([remote.get(key), remote.get("hot")]);
        for (const reply of [...replies, await remote.get(key)]) assert.equal(reply, value);
      };
    },
  },
  "connect-client": {
    short: 2_000,
    long: 1_000_000,
    start({ db, client: parent }) {
      // This signal outlives the clients, so it would retain any listener that they left behind.
      const { signal } = new AbortController();
      return async (index) => {
        const name = `name:${1e9 + index}`;
        const client = index % 2 ? db.client() : parent.client();
        await client.watch(name);
        const subscription = await client.subscribe(name, undefined, { signal });
        const message = subscription.next();
        assert.equal(db.publish(name, "hello"), 1);
        assert.equal((await message).value.message, "hello");
        if (index % 3) subscription.unsubscribe();
        const blocked =
          index % 10 === 0 && "blpop" in client && assert.rejects(client.blpop(name, 0, { signal }), /closed/);
        await client.close();
        await blocked;
      };
    },
  },
  "connect-session": connectionCycles("inProcess", { short: 2_000, long: 1_000_000 }),
  "connect-tcp": connectionCycles("tcp", { short: 400, long: 100_000 }),
  "connect-websocket": connectionCycles("webSocket", { short: 400, long: 100_000 }),
};
