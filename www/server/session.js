// @ts-check
// Follows the selected database and the transaction of a console's connection, for its prompt and its questions.
import { word } from "../../dist/client/names.js";
import { itemsOf, textOf } from "../learn/replies.js";

/** @typedef {import("./inspector.js").Reply} Reply */

/** Whether later commands may go to another database. @param {string} command In lower case. */
export const switchesDatabase = (command) => command === "select" || command === "reset";

export class SessionState {
  db = 0;
  tx = false;
  /** The commands that wait for a reply. They may still change `db`. @type {Set<Uint8Array[]>} */
  unanswered = new Set();
  /** The commands of the open transaction. @type {Uint8Array[][]} */
  #queued = [];

  /** @param {string} name The text of the prompt. */
  constructor(name) {
    this.name = name;
  }

  /** The database of the next command, unless that depends on a command that has not run yet. */
  get nextDb() {
    const pending = [...this.unanswered, ...this.#queued];
    return pending.some(([name]) => switchesDatabase(word(name))) ? undefined : this.db;
  }

  /** @param {Uint8Array[]} words @param {Reply} reply */
  update(words, reply) {
    const command = word(words[0]);
    const status = reply.type === "status" ? textOf(reply) : "";
    if (status === "QUEUED" && this.tx) this.#queued.push(words);
    else if (command === "multi" && status) this.tx = true;
    else if (command === "select" && status) this.db = Number(word(words[1]));
    else if (command === "exec" || (status && (command === "discard" || command === "reset"))) {
      const queued = this.#queued.splice(0);
      this.tx = false;
      if (command === "reset") this.db = 0;
      for (const [at, result] of itemsOf(reply).entries()) this.update(queued[at] ?? [], result);
    }
  }
}
