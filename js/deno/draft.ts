// One attempt to run a batch of tasks. Its results reach the clients only after it has been committed or validated.
import { skipTransaction } from "../client/chain.js";
import type { Door } from "../engine/door.js";
import { ReplyError } from "../errors/index.js";
import { concat, type Reply } from "../resp/codec.js";
import type { ShardConnection, Task } from "./connection.js";

const OUTPUT_BLOCK_BYTES = 1 << 20;

export type Output = readonly (readonly [ShardConnection, Uint8Array])[];

/** Takes the messages and late replies that the engine has for these connections. */
export function takeOutput(door: Door, connections: ReadonlySet<ShardConnection>): Output {
  const output: [ShardConnection, Uint8Array][] = [];
  let bySession: Map<number | undefined, ShardConnection> | undefined;
  for (let session = door.next(); session >= 0; session = door.next()) {
    const blocks: Uint8Array[] = [];
    for (let block; (block = door.output(session, OUTPUT_BLOCK_BYTES)).length > 0; door.sent(session, block.length))
      blocks.push(block);
    bySession ??= new Map([...connections].map((connection) => [connection.session, connection]));
    const connection = bySession.get(session);
    // The engine ends a session whose output it had no memory for.
    if (door.isToClose(session)) connection?.abort(new RangeError("not enough memory for a reply"));
    else if (connection && blocks.length > 0) output.push([connection, concat(blocks)]);
  }
  return output;
}

export class Draft {
  readonly #results: [Task, Reply[]][] = [];
  #output: Output = [];

  /** Runs each task up to its first command that blocks. Later tasks of that connection do not run. */
  run(door: Door, batch: readonly Task[], connections: ReadonlySet<ShardConnection>): void {
    const isBlocked = new Map<ShardConnection, boolean>();
    for (const task of batch) {
      const { connection, exchange } = task;
      if (connection.isClosed) continue;
      const session = connection.sessionIn(door);
      const replies: Reply[] = [];
      this.#results.push([task, replies]);
      if (connection.blocked || isBlocked.get(connection)) continue;
      if (!isBlocked.has(connection)) door.rarely((engine) => engine.save_session(session));
      const done = task.replies.length;
      const remaining = exchange.commands.length - done;
      while (replies.length < remaining) {
        const at = done + replies.length;
        const reply = door.call(session, exchange.commands[at]!, exchange.binary);
        if (reply === undefined) break;
        replies.push(reply);
        if (at === exchange.multiAt && reply instanceof ReplyError) skipTransaction(replies, remaining);
      }
      isBlocked.set(connection, replies.length < remaining);
    }
    this.#output = takeOutput(door, connections);
  }

  /** Whether any client is waiting for its results. */
  get hasResults(): boolean {
    return this.#results.length > 0 || this.#output.length > 0;
  }

  /** The tasks that were blocked before this draft, and that it has served. */
  get served(): Task[] {
    return this.#output.flatMap(([{ blocked }]) => blocked ?? []);
  }

  deliver(): void {
    for (const [task, replies] of this.#results) task.connection.acknowledge(task, replies);
    for (const [connection, bytes] of this.#output) connection.receive(bytes);
  }
}
