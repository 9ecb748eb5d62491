// Lets a host assign hash slots itself, without the cluster bus, and move their keys between engines. No command
// reaches these functions. src/engine/cluster/export.rs describes the protocol.
//
//     const slots = new Slots(db.instance);
//     slots.set({ epoch: 7, nodes: [{ name: "main:0", slots: [[0, 8191]] }, { name: "main:1", slots: [[8192, 16383]] }] });
//
//     const there = other.import([[0, 100]]);                        // at the new owner
//     const here = slots.export([[0, 100]]);                         // at the old owner
//     let arrived = 0;
//     while (here.left > 100) there.apply(here.next(arrived++));     // clients keep writing
//     slots.hold([[0, 100]]);                                        // commands for these slots now wait
//     do there.apply(here.next(arrived++)); while (here.left > 0);
//     …                                                              // the owner of the slot map reassigns them
//     other.set(next); there.end();
//     slots.set(next); here.end(); slots.drop([[0, 100]]); slots.release([[0, 100]]);
import { ClosedError, EngineLostError, ReplyError } from "../errors/index.js";
import type { Door as Engine } from "../wasm/glue.js";
import type { Instance } from "./instance.js";

/** An inclusive range of slots. */
export type SlotRange = readonly [first: number, last: number];

/** The assignment of slots to nodes. */
export interface SlotMap {
  /** Increases with every change. An older map is refused. */
  epoch: number;
  /** All nodes, this one first. MOVED errors contain the `name`, which may be an address or any ID. */
  nodes: readonly { name: string; slots: readonly SlotRange[] }[];
}

/** A forwarded pub/sub message that some of its subscribers do not have yet. */
export interface Delivery {
  readonly channel: Uint8Array;
  readonly message: Uint8Array;
  /** The sessions with lower IDs have received it. */
  readonly nextReceiver: number;
}

/** The sending side of a slot migration. */
export interface SlotExport {
  /**
   * An estimate of what remains to be sent. It is 0 only if the batches so far contain every key, in full. The TTLs of
   * collections in parts count, and are sent, only while their slots are held.
   */
  readonly left: number;
  /** @internal The batches that were sent in vain, because their key was written before it was complete. */
  readonly wasted: number;
  /**
   * The next batch, about `bytes` long (1 MiB by default). It can end in the middle of a key, and must be applied exactly once.
   * `arrived` is the number of batches that the other side has.
   */
  next(arrived: number, bytes?: number): Uint8Array;
  /** Ends the export, whether or not it is complete. */
  end(): void;
}

/** The receiving side of a slot migration. */
export interface SlotImport {
  /** Applies a batch. Throws if the migration must restart, because the database was flushed or memory is full. */
  apply(batch: Uint8Array): void;
  /** Ends the import. The keys stay until {@link Slots.drop} deletes them. */
  end(): void;
}

/** An RPC between Durable Objects is limited to 32 MiB, and the receiver holds a batch in memory twice. */
const BATCH = 1 << 20;

/** Slots in the engine's notation. */
export const slotsText = (slots: readonly SlotRange[]): string =>
  slots.map(([first, last]) => `${first}-${last}`).join(" ");

/** The slots of an instance. A call that the engine refuses throws a {@link ReplyError}. */
export class Slots {
  readonly #instance: Instance;

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  #ask<T>(ask: (engine: Engine, now: number) => T): T {
    const { door, closed } = this.#instance;
    // `work` would skip the call, and an import would appear to succeed.
    if (closed) throw new ClosedError();
    let answer!: T;
    this.#instance.work(() => {
      try {
        answer = door.rarely((engine) => ask(engine, door.now()));
      } catch (error) {
        throw error instanceof EngineLostError || !(error instanceof Error) ? error : new ReplyError(error.message);
      }
    });
    return answer;
  }

  /**
   * Sets the map. The instance becomes a cluster node: it has only database 0, and returns CROSSSLOT, MOVED and
   * CLUSTERDOWN errors. Clients that are blocked on keys of other nodes are redirected.
   */
  set({ epoch, nodes }: SlotMap): void {
    const strange = nodes.find(({ name }) => !/^[^\s,]+$/.test(name));
    if (strange)
      throw new TypeError(
        `invalid node name ${JSON.stringify(strange.name)}: it must be non-empty, without spaces or commas`,
      );
    const lines = nodes.map(({ name, slots }) => `${name} ${slotsText(slots)}`).join("\n");
    this.#ask((engine) => engine.set_slots(epoch, lines));
  }

  /** Starts sending the keys of these slots. */
  export(slots: readonly SlotRange[]): SlotExport {
    const ask = this.#ask.bind(this);
    const id = ask((engine) => engine.begin_export(slotsText(slots)));
    return {
      get left() {
        return ask((engine) => engine.left_to_export(id));
      },
      get wasted() {
        return ask((engine) => engine.wasted_batches(id));
      },
      next: (arrived, bytes = BATCH) => ask((engine, now) => engine.export_keys(id, arrived, bytes, now)),
      end: () => ask((engine) => engine.end_export(id)),
    };
  }

  /** Starts receiving the keys of slots that another node still owns. */
  import(slots: readonly SlotRange[]): SlotImport {
    const id = this.#ask((engine) => engine.begin_import_of_slots(slotsText(slots)));
    return {
      apply: (batch) => this.#ask((engine, now) => engine.import_keys(id, batch, now)),
      end: () => this.#ask((engine) => engine.end_import_of_slots(id)),
    };
  }

  /**
   * Postpones commands with keys in these slots, and writes without keys. An in-process client gets TRYAGAIN instead.
   */
  hold(slots: readonly SlotRange[]): void {
    this.#ask((engine) => engine.hold_slots(slotsText(slots), true));
  }

  /** Resumes the postponed commands, which run or are redirected. */
  release(slots: readonly SlotRange[]): void {
    this.#ask((engine) => engine.hold_slots(slotsText(slots), false));
  }

  /** Deletes the keys of slots that other nodes own, in slices and without notifications. */
  drop(slots: readonly SlotRange[]): void {
    this.#ask((engine) => engine.drop_slots(slotsText(slots)));
  }

  /** Whether {@link drop} has keys left to delete. */
  get isDropping(): boolean {
    return this.#ask((engine) => engine.is_dropping());
  }

  /**
   * Passes each message that is published on a channel of another node to `forward`, which must not call the engine. If it
   * returns a reason, PUBLISH fails with that error.
   */
  forwardMessages(forward: (channel: Uint8Array, message: Uint8Array) => string | undefined): void {
    this.#ask((engine) => engine.set_forwarder(forward));
  }

  /**
   * Delivers messages that another node has forwarded to the subscribers of their channels, until their copies reach
   * `maxBytes`. It starts at the end of `pending`, and removes each message that all its subscribers have.
   */
  deliver(pending: Delivery[], maxBytes: number): void {
    this.#ask((engine) => {
      for (let room = maxBytes; room > 0 && pending.length > 0;) {
        const delivery = pending.pop()!;
        const { channel, message, nextReceiver } = delivery;
        const copyBytes = Math.max(channel.length + message.length, 1);
        const limit = Math.ceil(room / copyBytes);
        const receivers = engine.deliver_forwarded(channel, message, nextReceiver, limit);
        if (receivers.length === limit) pending.push({ ...delivery, nextReceiver: receivers.at(-1)! + 1 });
        room -= receivers.length * copyBytes;
      }
    });
  }

  /** The number of keys in these slots. */
  count(slots: readonly SlotRange[]): number {
    return this.#ask((engine) => engine.keys_in_slots(slotsText(slots)));
  }
}
