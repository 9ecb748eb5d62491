// The end of a program that did not close its databases. What can be written without waiting is written at the very end. Stores that
// promise are closed before it, when the program has nothing left to do: that keeps it a moment longer.
import type { Cachelet } from "../client/client.js";
import type { Instance } from "../database/instance.js";
import { warnOnce } from "../errors/options.js";
import { ERASE_NOTHING } from "../generated/numbers.js";

/** How a platform tells that a program ends. */
export interface Ending {
  /** Has `end` called when the program ends, and keeps no program alive. */
  atExit(end: () => void): void;
  /** Has `idle` called when nothing is left to do; where that answers true the program is to go on, and it is called again. */
  atIdle(idle: () => boolean): void;
}

/** Node's process, and what is like it. */
export interface Program {
  on?(event: string, listener: () => void): unknown;
}

/** How such a process ends; never, where there is none. */
export const endingOf = (program: Program | undefined): Ending => ({
  atExit: (end) => void program?.on?.("exit", end),
  // What it begins keeps the program by itself.
  atIdle: (idle) => void program?.on?.("beforeExit", idle),
});

const open = new Set<Instance>();
let isListening = false;

/** Sees to a database's end. */
export function settledAtExit(db: Cachelet, ending: Ending): Cachelet {
  const { instance } = db;
  const { persistence } = instance;
  if (!persistence) return db;
  open.add(instance);
  persistence.onEnd = () => open.delete(instance);
  if (!isListening) {
    isListening = true;
    // One listener, however many databases come and go.
    ending.atExit(() => open.forEach(settleNow));
    ending.atIdle(() => [...open].filter(closeSoon).length > 0);
  }
  return db;
}

/** A new store is not durable until its first snapshot is complete, but loses nothing without a write. */
function hasUnstoredWrites(door: Instance["door"]): boolean {
  const isUnchanged = door.logs() && door.rarely((engine) => engine.last_effect() === engine.recovered_effect());
  return !isUnchanged && !door.isDurable(door.requestDurable(ERASE_NOTHING));
}

function settleNow({ closed, door, persistence }: Instance): void {
  try {
    if (closed || !persistence || !(door.logs() || door.savesAtEnd())) return;
    persistence.flush();
    // Nothing can wait for an asynchronous store any more.
    if (!persistence.store.synchronous && hasUnstoredWrites(door))
      warnOnce(`the process is exiting before ${persistence.store.description} has stored the latest writes. Await db.close() first`);
  } catch {
    // It ends; there is nobody to tell.
  }
}

/** Closes a store that promises; whether there is one to wait for. */
function closeSoon({ closed, persistence }: Instance): boolean {
  if (closed || !persistence || persistence.store.synchronous) return false;
  // What cannot be written is lost with the program, which is told as an error that nobody caught.
  void persistence.close();
  return true;
}
