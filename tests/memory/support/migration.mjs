// Moves all hash slots from one database to another, following the protocol in js/database/slots.ts.
import { Slots } from "../../../dist/database/slots.js";

const ALL_SLOTS = [[0, 16383]];

export class Migration {
  /** The number of batches that arrived, their total size and the size of the largest. */
  batches = 0;
  bytes = 0;
  largestBatch = 0;
  #source;
  #target;
  #export;
  #import;

  constructor(source, target) {
    this.#source = new Slots(source.instance);
    this.#target = new Slots(target.instance);
    const owner = { name: "source", slots: ALL_SLOTS };
    this.#source.set({ epoch: 1, nodes: [owner] });
    this.#target.set({ epoch: 1, nodes: [{ name: "target", slots: [] }, owner] });
    this.#import = this.#target.import(ALL_SLOTS);
    this.#export = this.#source.export(ALL_SLOTS);
  }

  get isCaughtUp() {
    return this.batches > 0 && this.#export.left === 0;
  }

  /** Transfers one batch. `inTransit` is called while the batch is in memory. */
  transfer(inTransit = () => {}) {
    const batch = this.#export.next(this.batches);
    inTransit();
    this.#import.apply(batch);
    this.batches++;
    this.bytes += batch.length;
    this.largestBatch = Math.max(this.largestBatch, batch.length);
  }

  /** Stops commands for the slots at the source. */
  hold() {
    this.#source.hold(ALL_SLOTS);
  }

  /** Makes the target an owner. The source also keeps the slots and their keys, so a test can continue with it. */
  commit() {
    this.#target.set({ epoch: 2, nodes: [{ name: "target", slots: ALL_SLOTS }] });
    this.#import.end();
    this.#export.end();
    this.#source.release(ALL_SLOTS);
  }
}
