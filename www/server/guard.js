// @ts-check
// Holds back the consoles' input until it is known to be harmless or the user has confirmed it.
import { assess, needsConfirmation } from "./risk.js";

/** @typedef {{ commands: import("./risk.js").Assessment[], console: string, isPaste: boolean }} Question */
/** @typedef {(question: Question, signal: AbortSignal) => Promise<boolean>} Ask */

export class Guard {
  #lookupFor;
  #ask;
  /** Resolves when all earlier input is decided, so that commands keep their order. @type {Promise<unknown>} */
  #turn = Promise.resolve();
  /** For each console, cancels the input that is still undecided. @type {Map<string, AbortController>} */
  #undecided = new Map();

  /** @param {(console: string) => import("./risk.js").Lookup} lookupFor @param {Ask} ask */
  constructor(lookupFor, ask) {
    this.#lookupFor = lookupFor;
    this.#ask = ask;
  }

  /** Resolves with whether the lines may run. @param {string[]} lines @param {string} console @param {boolean} isPaste */
  allows(lines, console, isPaste) {
    const controller = this.#undecided.get(console) ?? new AbortController();
    this.#undecided.set(console, controller);
    const decision = this.#turn.then(async () => {
      const { signal } = controller;
      if (signal.aborted) return false;
      const commands = await assess(lines, this.#lookupFor(console));
      if (signal.aborted) return false;
      if (!needsConfirmation(commands, isPaste)) return true;
      if (await this.#ask({ commands, console, isPaste }, signal)) return !signal.aborted;
      // Lines that were typed ahead may depend on this one, as an EXEC does.
      if (!signal.aborted) this.cancel(console);
      return false;
    });
    this.#turn = decision.catch(() => {});
    return decision;
  }

  /** Refuses a console's undecided input, and closes its question. @param {string} console */
  cancel(console) {
    this.#undecided.get(console)?.abort();
    this.#undecided.delete(console);
  }
}
