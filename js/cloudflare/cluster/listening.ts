// Sessions at several shards that look like one subscription.
import { word } from "../../client/marks.js";
import { keySlot } from "../../client/scatter.js";
import { Inbox, textOf } from "../../client/subscription.js";
import type { Connection, Transport } from "../../database/connection.js";
import { concat, Decoder, encodeCommand, type Reply } from "../../resp/codec.js";
import type { Arg } from "../../engine/types.js";
import { RemoteExecutor } from "../client.js";
import { encodePush, encodeReply } from "../../resp/encode-reply.js";
import { ShardStub, type View } from "./view.js";

/** A subscription: at the shards of its channels, and where patterns are listened to at all. */
export class Listening implements Connection {
  readonly #view: View;
  readonly #transport: Transport;
  #args: readonly Arg[] | undefined;
  #lines: Connection[] = [];
  #arrived: Promise<unknown> = Promise.resolve();
  #isOpen = true;

  constructor(view: View, transport: Transport) {
    this.#view = view;
    this.#transport = transport;
  }

  receive(bytes: Uint8Array): void {
    const decoder = new Decoder().reset(bytes);
    decoder.binary = true;
    this.#args = decoder.read() as Arg[];
    this.#open();
  }

  #open(): void {
    const [command, ...names] = this.#args!;
    const { owners, shards } = this.#view.known;
    const isForAll = word(command) === "psubscribe";
    const lines = new Map<number, Arg[]>(isForAll ? shards.map((shard) => [shard, names]) : []);
    if (!isForAll)
      for (const name of names) lines.set(owners[keySlot(name)]!, [...(lines.get(owners[keySlot(name)]!) ?? []), name]);
    const sessions: RemoteExecutor[] = [];
    // Each shard counts its own channels. The listener is told once, when all of them listen.
    let unconfirmed = [...lines.values()].flat().length;
    const take = (reply: Reply, isPush: boolean) => {
      const kind = isPush ? (reply as Uint8Array[])[0] : undefined;
      if (word(kind) !== word(command)) return this.#pass(reply, isPush);
      if (--unconfirmed > 0) return;
      const told = new Set<string>();
      for (const name of names) this.#pass([kind!, name as Uint8Array, told.add(textOf(name)).size], true);
    };
    for (const [shard, names] of lines) {
      const stub = new ShardStub(this.#view, shard, false);
      const session = new RemoteExecutor(
        {
          execute: stub.execute.bind(stub),
          durable: stub.durable.bind(stub),
          attach: (write, ended) => stub.listen(isForAll ? undefined : names.map(keySlot), write, ended),
        },
        true,
      );
      // A long message comes in blocks, with those of other shards between them: only whole ones are passed on.
      const line = session.connect(
        new Inbox(true, take, () => {
          // One that was not closed here has to be looked for elsewhere.
          if (this.#lines.includes(line)) void this.#again();
        }),
      );
      this.#lines.push(line);
      line.receive(encodeCommand([command!, ...names]));
      sessions.push(session);
    }
    this.#arrived = Promise.all(sessions.map((session) => session.arrived()));
  }

  #pass(reply: Reply, isPush: boolean): void {
    this.#transport.write(concat(isPush && Array.isArray(reply) ? encodePush(reply) : encodeReply(reply)));
  }

  /** Resolves when all shards listen. */
  async arrived(): Promise<void> {
    await this.#arrived;
  }

  #shut(): void {
    for (const line of this.#lines.splice(0)) line.close();
  }

  async #again(): Promise<void> {
    this.#shut();
    try {
      await this.#view.refresh();
      if (this.#isOpen) this.#open();
    } catch {
      this.#isOpen = false;
      this.#transport.close();
    }
  }

  drained(): void {}

  close(): void {
    this.#isOpen = false;
    this.#shut();
  }
}
