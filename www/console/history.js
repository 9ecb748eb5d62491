// The console's command history. Each target has its own, which is saved in localStorage, if that is available.
import { isSecret } from "./secret.js";

/** Earlier versions saved the lines of all targets under the sandbox's name, so no real database may read it. */
const SANDBOX_NAME = "cachelet-console-history";
/** A password in a URL or in the options of redis-cli. */
const CREDENTIALS = /:\/\/[^\s/@]*@|[?&]_token=|^\s*(?:\S+\s+)?(?:\S*-cli|cachelet\s+cli)\s/i;
const LIMIT = 500;

export class History {
  #lines = [];
  #at;
  /** The text that was at the prompt before the user started browsing the history. */
  #draft = "";
  #isSaveQueued = false;
  #name;
  #secrets;

  /**
   * @param {{ id?: string, secrets: () => string[] }} [target] A real database, or by default the sandbox and lessons.
   *   Without an `id`, nothing is saved. Nor is a line that contains one of the `secrets`.
   */
  constructor(target) {
    this.#name = target ? target.id && `${SANDBOX_NAME}:${target.id}` : SANDBOX_NAME;
    this.#secrets = target?.secrets ?? (() => []);
    try {
      const kept = this.#name ? JSON.parse(localStorage.getItem(this.#name) ?? "[]") : [];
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
    if (!this.#name) return;
    const secrets = this.#secrets().filter(Boolean);
    const isPrivate = (line) => isSecret(line) || CREDENTIALS.test(line) || secrets.some((one) => line.includes(one));
    try {
      localStorage.setItem(this.#name, JSON.stringify(this.#lines.filter((line) => !isPrivate(line))));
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
