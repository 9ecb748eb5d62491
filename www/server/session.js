// @ts-check
// Follows the selected database and the transaction of a console's connection, for its prompt and its questions.
import { word } from "../../dist/client/names.js";
import { itemsOf, textOf } from "../learn/replies.js";

/** @typedef {import("./inspector.js").Reply} Reply */

export class SessionState {
  db = 0;
  tx = false;
  /** The number of commands that wait for a reply. They may still change `db`. */
  unanswered = 0;
  /** The commands of the open transaction. @type {Uint8Array[][]} */
  #queued = [];

  /** @param {string} name The text of the prompt. */
  constructor(name) {
    this.name = name;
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
