// A connection to an engine in this page. Like redis-cli, it parses replies and tracks the state that the prompt shows.
import { nodeReader } from "../../dist/resp/nodes.js";
import { answersText } from "../../dist/resp/print.js";
import { encodeCommand } from "../../dist/resp/codec.js";
import { textOf } from "./replies.js";

const decoder = new TextDecoder();

/** @returns {{ db: number, tx: boolean, pending: string[], subscriptions: number }} */
const initialState = () => ({ db: 0, tx: false, pending: [], subscriptions: 0 });

export class Session {
  /** Its database, whether a transaction is open, the commands that await a reply, and its number of subscriptions. */
  state = initialState();
  /** False once the connection is closed. */
  isOpen = true;
  #connection;
  #sent = [];
  /** The mode of CLIENT REPLY. Unless it is "on", a command without a reply is not waiting for one. */
  #replyMode = "on";
  /** The server counts shard channels separately from channels and patterns. */
  #subscriptions = { shard: 0, other: 0 };

  /**
   * @param {import("../../dist/index.js").Instance} instance
   * @param {(node: import("../../dist/resp/nodes.js").Node, isText: boolean) => void} take
   * @param {boolean} [isResp3] The JavaScript client needs the reply types of RESP3.
   */
  constructor(instance, take, isResp3 = false) {
    let isHandshake = isResp3;
    const reader = nodeReader((node) => {
      if (isHandshake) return void (isHandshake = false);
      this.#trackWaiting(node);
      this.#watch(node);
      take(node, answersText(this.#sent));
    });
    const write = (bytes) => {
      reader.write(bytes);
      return true;
    };
    const close = () => {
      this.isOpen = false;
      this.state = initialState();
    };
    this.#connection = instance.connect({ write, close }, { internal: false, address: "console", local: "page" });
    if (isResp3) this.#connection.receive(encodeCommand(["HELLO", 3]));
  }

  /** @param {Uint8Array[]} words */
  send(words) {
    this.#sent = words.map((word) => decoder.decode(word).toLowerCase());
    const [name, subcommand, mode] = this.#sent;
    const isSkipped = this.#replyMode === "skip";
    if (isSkipped || name === "reset") this.#replyMode = "on";
    if (name === "client" && subcommand === "reply" && ["on", "off", "skip"].includes(mode)) this.#replyMode = mode;
    if (this.#replyMode === "on" && !isSkipped) this.state.pending.push(name.toUpperCase());
    this.#connection.receive(encodeCommand(words));
  }

  close() {
    this.#connection.close();
  }

  /** @param {import("../../dist/resp/nodes.js").Node} node */
  #trackWaiting(node) {
    const { state } = this;
    // An ordinary reply can look like a subscription's, for example a list that starts with "subscribe".
    const isEvent = node.type === "push" || state.subscriptions > 0 || /^[ps]?subscribe$/i.test(state.pending[0] ?? "");
    const [kind, , count] = isEvent && "items" in node ? node.items.map(textOf) : [];
    const isConfirmation = /^[ps]?(?:un)?subscribe$/.test(kind ?? "");
    if (isConfirmation) {
      this.#subscriptions[/^s(?:un)?subscribe$/.test(kind) ? "shard" : "other"] = Number(count);
      state.subscriptions = this.#subscriptions.shard + this.#subscriptions.other;
    }
    if (isConfirmation || node.type !== "push") state.pending.shift();
  }

  #watch(node) {
    const [name = "", argument = ""] = this.#sent;
    const status = node.type === "status" ? textOf(node) : "";
    if (name === "multi" && status === "OK") this.state.tx = true;
    else if (name === "exec" || name === "discard") this.state.tx = false;
    else if (name === "select" && status === "OK") this.state.db = Number(argument);
    else if (name === "reset" && status === "RESET") {
      this.state = initialState();
      this.#subscriptions = { shard: 0, other: 0 };
    }
  }
}
