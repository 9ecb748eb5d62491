// Hash slots for a program that holds a node of a cluster and decides itself which slots are whose: no bus, no gossip. Keys move from
// engine to engine as they are; src/engine/cluster/export.rs draws the whole way. None of this can be reached by a command.
//
//     const slots = new Slots(db.instance);
//     slots.set({ epoch: 7, nodes: [{ name: "main:0", slots: [[0, 8191]] }, { name: "main:1", slots: [[8192, 16383]] }] });
//
//     const there = other.import([[0, 100]]);                        // at the new owner
//     const here = slots.export([[0, 100]]);                         // at the old one
//     let arrived = 0;
//     while (here.left > 100) there.apply(here.next(arrived++));     // clients go on writing
//     slots.hold([[0, 100]]);                                        // now those of these slots wait
//     do there.apply(here.next(arrived++)); while (here.left > 0);
//     …                                                              // whoever owns the map says whose they are now
//     other.set(next); there.end();
//     slots.set(next); here.end(); slots.drop([[0, 100]]); slots.release([[0, 100]]);
import { ClosedError, EngineLostError, ReplyError } from "../errors/index.js";
import type { Door as Engine } from "../wasm/glue.js";
import type { Instance } from "./instance.js";

/** Neighbouring slots, the last one included. */
export type SlotRange = readonly [first: number, last: number];

/** Who has which slots. */
export interface SlotMap {
  /** Rises with every change; an older map is refused. */
  epoch: number;
  /** All nodes, this one first. `name` is what MOVED says behind the slot: an address, or what only the program understands. */
  nodes: readonly { name: string; slots: readonly SlotRange[] }[];
}

/** Keys that are sent. */
export interface SlotExport {
  /** An estimate of what remains to be sent. It is 0 only if the batches so far contain every key, in full. */
  readonly left: number;
  /** @internal The batches that were sent in vain, because their key was written before it was complete. */
  readonly wasted: number;
  /**
   * The next batch, about `bytes` long (1 MiB by default). It can end in the middle of a key, and must be applied exactly once.
   * `arrived` is the number of batches that the other side has.
   */
  next(arrived: number, bytes?: number): Uint8Array;
  /** Ends it, done or not. */
  end(): void;
}

/** Keys that are taken. */
export interface SlotImport {
  /** Applies a batch. Throws where the move has to begin again: all keys were deleted here, or there is no memory. */
  apply(batch: Uint8Array): void;
  /** Ends it; the keys stay. {@link Slots.drop} deletes them. */
  end(): void;
}

/** An RPC between Durable Objects carries 32 MiB, and the other side has a batch in memory twice. */
const BATCH = 1 << 20;

const text = (slots: readonly SlotRange[]) => slots.map(([first, last]) => `${first}-${last}`).join(" ");

/** The slots of an instance. What the engine refuses throws a {@link ReplyError}. */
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
   * Sets the map. The instance is a cluster's node from then on: it has database 0 alone, and answers CROSSSLOT, MOVED and CLUSTERDOWN. Those
   * who wait for keys that are elsewhere now are sent there.
   */
  set({ epoch, nodes }: SlotMap): void {
    const strange = nodes.find(({ name }) => !/^[^\s,]+$/.test(name));
    if (strange)
      throw new TypeError(
        `invalid node name ${JSON.stringify(strange.name)}: it must be non-empty, without spaces or commas`,
      );
    const lines = nodes.map(({ name, slots }) => `${name} ${text(slots)}`).join("\n");
    this.#ask((engine) => engine.set_slots(epoch, lines));
  }

  /** Begins to send keys. */
  export(slots: readonly SlotRange[]): SlotExport {
    const ask = this.#ask.bind(this);
    const id = ask((engine) => engine.begin_export(text(slots)));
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

  /** Begins to take keys of slots that are still another's. */
  import(slots: readonly SlotRange[]): SlotImport {
    const id = this.#ask((engine) => engine.begin_import_of_slots(text(slots)));
    return {
      apply: (batch) => this.#ask((engine, now) => engine.import_keys(id, batch, now)),
      end: () => this.#ask((engine) => engine.end_import_of_slots(id)),
    };
  }

  /**
   * Has commands with keys of these slots wait, and writes that name no key. They wait on connections; a client in this program is answered
   * TRYAGAIN.
   */
  hold(slots: readonly SlotRange[]): void {
    this.#ask((engine) => engine.hold_slots(text(slots), true));
  }

  /** Lets them go on, or be sent away. */
  release(slots: readonly SlotRange[]): void {
    this.#ask((engine) => engine.hold_slots(text(slots), false));
  }

  /** Deletes the keys of slots that the map gives to others, a slice at a time and without events. */
  drop(slots: readonly SlotRange[]): void {
    this.#ask((engine) => engine.drop_slots(text(slots)));
  }

  /** Whether keys are left of what is to be deleted. */
  get isDropping(): boolean {
    return this.#ask((engine) => engine.is_dropping());
  }

  /** How many keys there are in some slots. */
  count(slots: readonly SlotRange[]): number {
    return this.#ask((engine) => engine.keys_in_slots(text(slots)));
  }
}
