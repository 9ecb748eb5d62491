// Runs a replica's batches on its master. A batch is sent once and in full, and large replies return in parts. No part
// leaves before the replica has the writes that it acknowledges.
import { blocks, type PipelinePart, splitAtBlocking } from "../../client/blocking.js";
import { SessionExecutor } from "../../client/core/executor.js";
import { Pool } from "../../client/core/pool.js";
import type { Endpoint } from "../../client/core/endpoint.js";
import { isMarked, word } from "../../client/marks.js";
import { ReplicaExecutor, type ReplicationWaiter } from "../../client/replica.js";
import type { Instance } from "../../database/instance.js";
import { InterruptedError } from "../../errors/index.js";
import { MAX_BUFFERED_BYTES } from "../../http/isolate-memory.js";
import type { Part } from "../../http/reply-streams.js";
import { concat } from "../../resp/codec.js";
import { encodeReply } from "../../resp/encode-reply.js";
import type { RedisUrl } from "../../resp/url.js";
import { type Commands, refusedToBlock } from "./batch.js";
import type { CallQueue } from "./call-queue.js";
import { MasterConnection, RawReplies } from "./master-connection.js";

interface ForwarderHost {
  readonly instance: Instance;
  readonly arrivals: ReplicationWaiter;
  readonly queue: CallQueue;
  /** Resolves when the replica has all of the master's writes so far. It uses a connection that is never paused. */
  caughtUp(): Promise<unknown>;
}

interface MasterClient {
  readonly master: SessionExecutor;
  readonly executor: ReplicaExecutor;
}

/** A batch whose replies have turned out to be large. */
interface LargeBatch {
  readonly commands: Commands;
  /** The replies before and after those of `raw`. */
  readonly before: Uint8Array[];
  readonly raw: RawReplies;
  readonly after: Uint8Array[];
  close(): void;
}

const interrupted = (commands: Commands, cause: unknown): Error =>
  new InterruptedError(word(commands[0]![0]).toUpperCase(), cause);

/** Splits a batch at the commands that block on another connection. WAIT counts the writes of its own, so it stays. */
function requestsOf(commands: Commands): PipelinePart[] {
  const requests: PipelinePart[] = [];
  for (const part of splitAtBlocking(commands)) {
    const first = part.commands[0]!;
    const isBlocking = part.isBlocking && blocks(first, true) && !word(first[0]).startsWith("wait");
    const last = requests.at(-1);
    if (isBlocking || !last || last.isBlocking) requests.push({ ...part, isBlocking });
    else for (const args of part.commands) last.commands.push(args);
  }
  return requests;
}

export class Forwarder {
  readonly #host: ForwarderHost;
  readonly #pool: Pool;
  readonly #shared: MasterClient;
  /** Large batches are read one at a time, so that their parts do not add up. */
  #lastTurn: Promise<void> = Promise.resolve();

  constructor(host: ForwarderHost, endpoint: Endpoint, master: RedisUrl) {
    this.#host = host;
    this.#pool = new Pool({
      ...endpoint,
      open: (events, role) =>
        role === "shared" ? new MasterConnection(host.instance.dial!, master, events) : endpoint.open(events, role),
    });
    this.#shared = this.#newClient();
  }

  /** Returns the replies in RESP3. A piece of a part need not be one whole reply. */
  async run(commands: Commands, database: number): Promise<Part> {
    // Commands that leave state on a connection get their own connection.
    const isAlone = commands.some((args) => isMarked(args, "state") || word(args[0]) === "select");
    const { master, executor } = isAlone ? this.#newClient() : this.#shared;
    const close = () => void (isAlone && executor.close());
    const replies: Uint8Array[] = [];
    let size = 0;
    let sent = 0;
    try {
      for (const request of requestsOf(commands)) {
        // A stream makes other calls wait, so it must not block. The client continues on a session instead.
        if (request.isBlocking && size > MAX_BUFFERED_BYTES) break;
        sent += request.commands.length;
        const decoded = await executor.pass(request.commands, true, false, database);
        const bytes = concat(decoded.flatMap((reply) => encodeReply(reply)));
        replies.push(bytes);
        size += bytes.length;
        if (isAlone) database = master.database;
      }
    } catch (error) {
      if (error instanceof RawReplies) {
        // A request behind the replies keeps the connection open, and detects a silent master. read() reports its failure.
        executor.pass([], true, false, database).catch(() => {});
        const after = refusedToBlock(commands.length - sent);
        return this.#readInParts({ commands, before: replies, raw: error, after, close });
      }
      close();
      throw replies.length > 0 ? interrupted(commands, error) : error;
    }
    close();
    return { replies: replies.concat(refusedToBlock(commands.length - sent)) };
  }

  #newClient(): MasterClient {
    const master = new SessionExecutor(this.#pool);
    return { master, executor: new ReplicaExecutor(this.#host.instance, master, this.#host.arrivals) };
  }

  async #readInParts({ commands, before, raw, after, close }: LargeBatch): Promise<Part> {
    const { queue, caughtUp } = this.#host;
    const endTurn = await this.#takeTurn();
    let unblock: (() => void) | undefined;
    const finish = () => {
      raw.release();
      close();
      unblock?.();
      endTurn();
    };
    const run = async (maxBytes: number): Promise<Part> => {
      try {
        const { pieces, isLast } = await raw.read(maxBytes);
        if (!isLast) unblock ??= queue.block();
        await caughtUp();
        const replies = before.splice(0).concat(pieces);
        if (!isLast) return { replies, rest: { run, drop: finish } };
        finish();
        return { replies: replies.concat(after) };
      } catch (error) {
        finish();
        throw interrupted(commands, error);
      }
    };
    return run(queue.streams.allowance);
  }

  /** Resolves with a function that ends the turn. */
  #takeTurn(): Promise<() => void> {
    return new Promise((begin) => {
      this.#lastTurn = this.#lastTurn.then(() => new Promise((end) => begin(end)));
    });
  }
}
