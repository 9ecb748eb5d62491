// A session of redis-cli's kind on an engine in this page: replies as nodes, and what the prompt tells.
import { nodeReader } from "../../dist/resp/nodes.js";
import { answersText } from "../../dist/resp/print.js";
import { encodeCommand } from "../../dist/resp/codec.js";
import { textOf } from "./replies.js";

const decoder = new TextDecoder();

export class Session {
  /** Its database, and whether a transaction is open. */
  state = { db: 0, tx: false };
  /** The server has not ended it. */
  isOpen = true;
  #connection;
  #sent = [];

  /**
   * @param {import("../../dist/index.js").Instance} instance
   * @param {(node: import("../../dist/resp/nodes.js").Node, isText: boolean) => void} take
   */
  constructor(instance, take) {
    const reader = nodeReader((node) => {
      this.#watch(node);
      take(node, answersText(this.#sent));
    });
    const write = (bytes) => {
      reader.write(bytes);
      return true;
    };
    this.#connection = instance.connect(
      { write, close: () => (this.isOpen = false) },
      { internal: false, address: "console", local: "page" },
    );
  }

  /** @param {Uint8Array[]} words */
  send(words) {
    this.#sent = words.map((word) => decoder.decode(word).toLowerCase());
    this.#connection.receive(encodeCommand(words));
  }

  close() {
    this.#connection.close();
  }

  #watch(node) {
    const [name = "", argument = ""] = this.#sent;
    const status = node.type === "status" ? textOf(node) : "";
    if (name === "multi" && status === "OK") this.state.tx = true;
    else if (name === "exec" || name === "discard") this.state.tx = false;
    else if (name === "select" && status === "OK") this.state.db = Number(argument);
    else if (name === "reset" && status === "RESET") this.state = { db: 0, tx: false };
  }
}
