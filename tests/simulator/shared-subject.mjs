// The database under test, as `cachelet/deno` shares it through a log in KV. It has the methods of Subject.
import { built } from "../memory/support/build.mjs";
import { FakeKv } from "../support/fake-kv.mjs";
import { contentsOfBackup } from "./backup.mjs";
import { Random } from "./random.mjs";
import { limitsOf } from "./subject.mjs";
import { OVERSIZED, Reply } from "./wire.mjs";

const { openShared } = await built("deno/index.js");
const { loadEngine } = await built("platform/node.js");
const { exportRdb } = await built("redis-files/index.js");
const { setSource } = await built("engine/chance.js");
const { Decoder } = await built("resp/codec.js");

/** Its client returns decoded values. This encodes them again, for the oracle's comparison. */
function respOf(value) {
  if (value === null) return "_\r\n";
  if (value instanceof Error) return `-${value.message}\r\n`;
  if (Array.isArray(value)) return `*${value.length}\r\n${value.map(respOf).join("")}`;
  if (typeof value === "string" || value instanceof Uint8Array) {
    const text = Buffer.from(value).toString("latin1");
    return `$${text.length}\r\n${text}\r\n`;
  }
  if (typeof value !== "object") return `:${value}\r\n`;
  const entries = Object.entries(value);
  return `%${entries.length}\r\n${entries.flat().map(respOf).join("")}`;
}

function errorReply(error) {
  if (error.message.startsWith("out of memory for a request")) return new Error(OVERSIZED.slice(1));
  if (error.name !== "ReplyError") throw error;
  return error;
}

function connectionTo(db) {
  const client = db.client().binary();
  const argsOf = ([name, ...args]) => [name, ...args.map((arg) => Buffer.from(arg, "latin1"))];
  async function transaction(commands) {
    const multi = client.multi();
    for (const argv of commands.slice(1, -1)) multi.call(...argsOf(argv));
    const result = await multi.exec({ keepErrors: true }).catch(errorReply);
    // The client returns only EXEC's reply, and the first error of a queued command.
    const isAborted = result instanceof Error;
    const queued = isAborted ? (result.cause ?? result) : "QUEUED";
    const last = isAborted ? new Error("EXECABORT Transaction discarded because of previous errors.") : result;
    return ["OK", ...commands.slice(2).map(() => queued), last];
  }
  const pipeline = (commands) => Promise.all(commands.map((argv) => client.call(...argsOf(argv)).catch(errorReply)));
  return {
    send: async (commands) =>
      (await (commands[0][0] === "MULTI" ? transaction : pipeline)(commands)).map((value) => new Reply(respOf(value))),
  };
}

export class SharedSubject {
  #kv = new FakeKv();
  #t;
  #simulation;
  #settings;

  constructor(t, simulation, settings) {
    [this.#t, this.#simulation, this.#settings] = [t, simulation, settings];
    // `openShared` takes no seed, but derives one from this thread's source of randomness.
    const random = new Random(settings.seed);
    crypto.getRandomValues = (array) => array.set(array.map(() => random.next())) ?? array;
    setSource(() => undefined);
  }

  async openInstance() {
    const options = { kv: this.#kv.handle(), module: await loadEngine(), now: () => this.#simulation.now };
    const db = await openShared("app", { ...options, ...limitsOf(this.#settings), commandTimeout: 0 });
    this.#t.after(() => db.close());
    return db;
  }

  async open() {
    this.db = await this.openInstance();
    this.client = connectionTo(this.db);
    this.control = connectionTo(this.db);
  }

  close() {
    return this.db.close();
  }

  /** Evicted keys are found by listing the others. */
  takeEvicted() {
    return [];
  }

  normalize(replies) {
    if (replies.at(-1).text.startsWith("-EXECABORT"))
      replies = [...replies].fill(
        replies.find(({ isError }) => isError),
        1,
        -1,
      );
    const decoder = Object.assign(new Decoder(), { binary: true });
    return replies.map(({ text }) => new Reply(respOf(decoder.reset(Buffer.from(text, "latin1")).read())));
  }

  /** A shared database does not allow DEBUG, so this goes through a backup. */
  async contents(options, db = this.db) {
    return contentsOfBackup(this.#simulation, await this.export(db), options);
  }

  async export(db = this.db) {
    const chunks = [];
    for await (const chunk of exportRdb(db)) chunks.push(chunk);
    return chunks;
  }

  save() {
    return this.db.compact();
  }
}

/** A second instance, which follows the log. It has the methods of Replica. */
export class SecondInstance {
  #subject;
  #db;

  constructor(subject) {
    this.#subject = subject;
  }

  async open() {
    await this.#db?.close();
    this.#db = await this.#subject.openInstance();
  }

  deliver() {}

  disconnect() {}

  async catchUp() {
    return true;
  }

  contents(options) {
    return this.#subject.contents(options, this.#db);
  }

  /** Unlike a replica, it evicts keys itself if its own copy of the data exceeds `maxmemory`. */
  async countEvictions() {
    return Number(/evicted_keys:(\d+)/.exec(await this.#db.info("stats"))[1]);
  }
}
