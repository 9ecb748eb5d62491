// RESP connections to an engine and to Redis. Arguments and replies are latin1 strings, as in the oracle.
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { frameAt } from "../js/oracle/frames.mjs";
import { encode } from "../js/oracle/transcript.mjs";
import { Failure } from "./failure.mjs";

const latin1 = (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
export const requestBytes = (commands) => Buffer.from(commands.map(encode).join(""), "latin1");
const plain = (frame) => (frame.items ? frame.items.map(plain) : frame.type === "_" ? null : frame.body);

/** A reply, which is parsed only on demand. */
export class Reply {
  #frame;

  /** @param {string | Uint8Array} text */
  constructor(text) {
    this.text = typeof text === "string" ? text : latin1(text);
  }

  get frame() {
    return (this.#frame ??= frameAt(this.text));
  }

  get isError() {
    return this.text[0] === "-";
  }

  /** The reply as strings and nested arrays. Maps are flat. Throws if it is an error. */
  get value() {
    if (this.isError) throw new UnexpectedReply(this.text.slice(1, -2));
    return plain(this.frame);
  }
}

/** An error reply to one of the simulator's own commands. */
export class UnexpectedReply extends Error {}

/** Stands for the RangeError of an in-process client. */
export const OVERSIZED = "-OOM out of memory for a request";

const MAX_TICKS = 10_000;

/** The most bytes that Node reads from a socket at once. */
const SOCKET_READ_BYTES = 64 << 10;
const CHILDREN_PER_ITEM = { "*": 1, "~": 1, ">": 1, "%": 2 };

/** Splits a stream into replies. Unlike the oracle's reader, it takes linear time for replies of many megabytes. */
class ReplyReader {
  replies = [];
  #parts = [];
  #partialLine = "";
  #missingFrames = 1;
  #missingBytes = 0;

  read(bytes) {
    const text = this.#partialLine + latin1(bytes);
    let [start, at] = [0, 0];
    for (;;) {
      const skipped = Math.min(this.#missingBytes, text.length - at);
      at += skipped;
      this.#missingBytes -= skipped;
      if (this.#missingBytes > 0) break;
      if (this.#missingFrames === 0) {
        this.replies.push(new Reply(this.#parts.splice(0).join("") + text.slice(start, at)));
        [start, this.#missingFrames] = [at, 1];
      }
      const end = text.indexOf("\r\n", at);
      if (end < 0) break;
      const [type, count] = [text[at], Number(text.slice(at + 1, end))];
      this.#missingFrames--;
      if (count >= 0 && (type === "$" || type === "=")) this.#missingBytes = count + 2;
      else if (count > 0 && type in CHILDREN_PER_ITEM) this.#missingFrames += count * CHILDREN_PER_ITEM[type];
      at = end + 2;
    }
    this.#parts.push(text.slice(start, at));
    this.#partialLine = text.slice(at);
  }
}

/** A session of an engine, attached as a socket would be. */
export class EngineConnection {
  #reader = new ReplyReader();
  #instance;
  #session;
  #wait;
  #isClosed = false;

  /** `wait(condition)` runs background work until a postponed command has been answered. */
  constructor(db, wait = () => assert.fail("A command got no reply")) {
    this.#instance = db.instance;
    const write = (bytes) => (this.#reader.read(bytes), (this.hasWritten = true));
    this.#session = db.instance.connect({ write, close: () => (this.#isClosed = true) });
    this.#wait = wait;
  }

  /** The host yields to the event loop during long output. This continues at once, so that runs repeat exactly. */
  #drain() {
    while (this.hasWritten) {
      this.hasWritten = false;
      this.#session.drained();
    }
  }

  /** The replies and messages that have arrived. */
  take() {
    this.#drain();
    return this.#reader.replies.splice(0);
  }

  /** @param {string[][]} commands @returns {Promise<Reply[]>} */
  async send(commands) {
    // As on a socket, replies can leave between two reads.
    const bytes = requestBytes(commands);
    for (let at = 0; at < bytes.length; at += SOCKET_READ_BYTES) {
      if (at > 0) this.#drain();
      this.#session.receive(bytes.subarray(at, at + SOCKET_READ_BYTES));
    }
    const isAnswered = () => {
      if (this.#reader.replies.length < commands.length) this.#drain();
      return this.#isClosed || this.#reader.replies.length >= commands.length;
    };
    // A long script continues in ticks, for which no time has to pass.
    const { door } = this.#instance;
    for (let ticks = 0; !isAnswered() && door.nextTick() <= door.now() && ticks < MAX_TICKS; ticks++)
      this.#instance.tick();
    if (!isAnswered()) await this.#wait(isAnswered);
    if (this.#isClosed) throw new Failure("connection closed", `The last reply was ${this.take().at(-1)?.text}`);
    return this.#reader.replies.splice(0);
  }
}

/** A session that passes arguments through the wasm boundary's buffer, as an in-process client does. */
export class InProcessConnection {
  #instance;
  #session;

  constructor(db) {
    this.#instance = db.instance;
    this.#session = db.instance.door.open(true);
  }

  #call(argv) {
    let reply;
    const args = argv.map((arg) => (/[\x80-\xff]/.test(arg) ? Buffer.from(arg, "latin1") : arg));
    try {
      this.#instance.work(() => (reply = new Reply(this.#instance.door.callRaw(this.#session, args))));
    } catch (error) {
      if (!error.message.startsWith("out of memory for a request")) throw error;
      return new Reply(`${OVERSIZED}\r\n`);
    }
    return reply;
  }

  async send(commands) {
    const replies = [];
    for (const argv of commands) {
      const isQueued = commands[0][0] === "MULTI" && replies.length > 0;
      // The engine has not seen an oversized command, so it is up to the client to abandon the transaction.
      if (isQueued && replies.at(-1).text.startsWith(OVERSIZED)) {
        if (argv[0] === "EXEC") this.#call(["DISCARD"]);
        replies.push(new Reply(argv[0] === "EXEC" ? "-EXECABORT\r\n" : `${OVERSIZED}\r\n`));
      } else replies.push(this.#call(argv));
    }
    return replies;
  }
}

export class RedisConnection {
  #reader = new ReplyReader();
  #socket;
  #wake = () => {};

  static async open(port) {
    const connection = new RedisConnection();
    const socket = (connection.#socket = net.connect({ port, host: "127.0.0.1", noDelay: true }));
    await once(socket, "connect");
    socket.on("data", (bytes) => (connection.#reader.read(bytes), connection.#wake()));
    // An error is followed by "close", which `send` reports.
    socket.on("error", () => {}).on("close", () => connection.#wake());
    return connection;
  }

  async send(commands) {
    this.#socket.write(requestBytes(commands));
    while (this.#reader.replies.length < commands.length) {
      if (this.#socket.destroyed) throw new Failure("Redis exited", "The reference server closed the connection");
      await new Promise((resolve) => (this.#wake = resolve));
    }
    return this.#reader.replies.splice(0);
  }

  close() {
    this.#socket.destroy();
  }
}

/** Sends one command that must succeed, and returns {@link Reply.value}. */
export const ask = async (connection, ...argv) => (await connection.send([argv.map(String)]))[0].value;

/** Sends commands that must succeed as one pipeline. */
export async function askAll(connection, commands) {
  if (commands.length === 0) return [];
  return (await connection.send(commands.map((argv) => argv.map(String)))).map((reply) => reply.value);
}

/** The fields of INFO sections, as strings. */
export async function infoOf(connection, ...sections) {
  const text = await ask(connection, "INFO", ...sections);
  return (name) => new RegExp(`\n${name}:(.*)`).exec(text)?.[1];
}
