// Handles a write that a full Durable Object has refused. It takes the first of these remedies that applies:
//
// 1. Rewrite the snapshot in place, if the old one, the log and the orphaned values take much more space than a new one.
// 2. Evict stored values.
// 3. Postpone the write, if no client depends on it.
// 4. Rewrite the snapshot in place, whatever that frees. Each rewrite also removes dead records from pages.
// 5. Restart the object.
//
// From then on, the engine refuses the writes that would reach the last step (src/engine/command/space_check.rs).
//
// Data is normally deleted only after its replacement is stored, but a full store has no room for both. Here the deletions
// go first, and one transaction commits them together with the writes.
import type { Door } from "../../engine/door.js";
import { ACTION_NONE, ERASE_NOTHING } from "../../generated/numbers.js";
import type { Reclaimer, Store } from "../../storage/adapter.js";
import { deleteObjects } from "../erase.js";
import { now } from "../steps.js";
import { messageOf } from "./errors.js";

type Write = () => unknown;

class Reclamation {
  readonly #door: Door;
  readonly #store: Store;
  readonly #reclaimer: Reclaimer;
  /** The write in progress. */
  #write: Write | undefined;
  /** The size of the last refused write. */
  #lacking = 0;
  /** The state that must be durable before the transaction ends, once anything has been deleted. */
  #goal: number | undefined;
  #hasRewritten = false;
  #hasFreedSinceRewrite = false;

  constructor(door: Door, store: Store, failed: Write | undefined) {
    this.#door = door;
    this.#store = store;
    this.#reclaimer = store.reclaimer!;
    this.#write = failed;
  }

  run(): void {
    this.#free();
    for (;;) {
      try {
        return this.#finish();
      } catch (error) {
        if (!this.#rewrite(true)) throw error;
      }
    }
  }

  /** Throws if the store is still too full, also if the record of the deletions had to be postponed. */
  #finish(): void {
    const door = this.#door;
    this.#finishWrite();
    while (this.#goal !== undefined && !door.isDurable(this.#goal)) {
      const request = door.nextRequest(0);
      if (request?.kind === "write") this.#write = () => this.#store.write(request.operations, request.durable);
      else if (door.storeAction(false) === ACTION_NONE) throw new Error("storage is full");
      else if (!this.#free()) door.tick();
      this.#finishWrite();
    }
  }

  #finishWrite(): void {
    while (this.#write) {
      try {
        this.#write();
        this.#door.wrote(undefined, false);
      } catch (error) {
        if (this.#free()) continue;
        if (!this.#door.rarely((engine) => engine.postpone_write(messageOf(error)))) throw error;
      }
      this.#write = undefined;
    }
  }

  #free(): boolean {
    if (this.#reclaimer.lacking === 0) return false;
    this.#lacking = this.#reclaimer.lacking;
    if (this.#rewrite(false)) return true;
    this.#reclaimer.lacking = 0;
    if (!this.#door.rarely((engine) => engine.free_storage(this.#lacking))) return false;
    this.#hasFreedSinceRewrite = true;
    this.#goal = this.#door.requestDurable(ERASE_NOTHING);
    return true;
  }

  #rewrite(isLastResort: boolean): boolean {
    if (this.#hasRewritten && !this.#hasFreedSinceRewrite) return false;
    const objectBytes = this.#reclaimer.objectBytes();
    if (!this.#door.rarely((engine) => engine.rewrite_in_place(this.#lacking, objectBytes, isLastResort))) return false;
    this.#hasRewritten = true;
    this.#hasFreedSinceRewrite = false;
    this.#write = undefined;
    this.#reclaimer.lacking = 0;
    now(deleteObjects(this.#store));
    this.#door.rarely((engine) => engine.compact_pages(this.#lacking, objectBytes));
    this.#goal = this.#door.requestDurable(ERASE_NOTHING);
    return true;
  }
}

/** Frees space, and repeats the write in progress if that has `failed`. */
export function reclaimSpace(door: Door, store: Store, failed?: Write): void {
  door.rarely((engine) => engine.watch_space());
  store.reclaimer!.transaction(() => new Reclamation(door, store, failed).run());
}
