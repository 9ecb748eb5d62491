// The console's command history. It is saved in localStorage, if that is available.
import { isSecret } from "./secret.js";

const NAME = "cachelet-console-history";
const LIMIT = 500;

export class History {
  #lines = [];
  #at;
  /** The text that was at the prompt before the user started browsing the history. */
  #draft = "";
  #isSaveQueued = false;

  constructor() {
    try {
      const kept = JSON.parse(localStorage.getItem(NAME) ?? "[]");
      if (Array.isArray(kept)) this.#lines = kept.filter((line) => typeof line === "string");
    } catch {
      // Storage is unavailable or has invalid data, so the history starts empty.
    }
    this.#at = this.#lines.length;
  }

  add(line) {
    if (this.#lines.at(-1) !== line) this.#lines.push(line);
    this.#lines = this.#lines.slice(-LIMIT);
    this.#at = this.#lines.length;
    // A paste adds many lines at once, and they are saved together.
    if (!this.#isSaveQueued) queueMicrotask(() => this.#save());
    this.#isSaveQueued = true;
  }

  #save() {
    this.#isSaveQueued = false;
    try {
      localStorage.setItem(NAME, JSON.stringify(this.#lines.filter((kept) => !isSecret(kept))));
    } catch {
      // Storage is full or forbidden, so the history lasts only as long as the page.
    }
  }

  /** Moves `step` lines through the history and returns that line. The draft follows the newest one. */
  walk(step, current) {
    if (this.#at === this.#lines.length) this.#draft = current;
    this.#at = Math.min(Math.max(this.#at + step, 0), this.#lines.length);
    return this.#at === this.#lines.length ? this.#draft : this.#lines[this.#at];
  }
}
