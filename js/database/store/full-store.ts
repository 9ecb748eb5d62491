// Handles a write that a full Durable Object has refused: it evicts stored values, or else postpones the write if no
// client depends on it, or else restarts the object.
//
// A value is normally deleted only after the log says that its key is gone, but a full store has no room for that record.
// Here the values go first, and one transaction commits their deletion together with the log.
import type { Door } from "../../engine/door.js";
import { ACTION_NONE, ERASE_NOTHING } from "../../generated/numbers.js";
import type { Store } from "../../storage/adapter.js";
import { messageOf } from "./errors.js";

/** Frees space, and repeats the write in progress if that has `failed`. */
export function reclaimSpace(door: Door, store: Store, failed?: () => unknown): void {
  const reclaimer = store.reclaimer!;
  let goal: number | undefined;
  const free = (): boolean => {
    const { lacking } = reclaimer;
    reclaimer.lacking = 0;
    const hasFreed = lacking > 0 && door.rarely((engine) => engine.free_storage(lacking));
    if (hasFreed) goal = door.requestDurable(ERASE_NOTHING);
    return hasFreed;
  };
  const write = (attempt: () => unknown): void => {
    for (;;) {
      try {
        attempt();
        return door.wrote(undefined, false);
      } catch (error) {
        if (free()) continue;
        if (door.rarely((engine) => engine.postpone_write(messageOf(error)))) return;
        throw error;
      }
    }
  };
  reclaimer.transaction(() => {
    free();
    if (failed) write(failed);
    // This throws if the record of the deletions had to be postponed.
    while (goal !== undefined && !door.isDurable(goal)) {
      const request = door.nextRequest(0);
      if (request?.kind === "write") write(() => store.write(request.operations, request.durable));
      else if (door.storeAction(false) === ACTION_NONE) throw new Error("storage is full");
      else if (!free()) door.tick();
    }
  });
}
