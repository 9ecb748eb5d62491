// @ts-check
// Connects Cachelet's async client, inside the worker, to the servers in the page. Commands travel as console lines.
import { ReplyError } from "../../dist/errors/index.js";
import { quote } from "../../dist/resp/print.js";
import { textOf } from "../learn/replies.js";

/** @import { Subscriber } from "../../dist/client/backend.js" */
/** @import { Arg, Reply } from "../../dist/resp/codec.js" */
/** @import { Node } from "../../dist/resp/nodes.js" */
/** @import { Output } from "./protocol.js" */

const encoder = new TextEncoder();
let lastId = 0;

/** @type {Map<number, PageBackend>} The connections that wait for a reply or have a subscription. */
export const waitingConnections = new Map();

/** @param {Arg} arg */
function toWord(arg) {
  if (arg instanceof Uint8Array) return quote(arg);
  return /^[^\s"'\\\p{C}]+$/u.test(String(arg)) ? String(arg) : quote(encoder.encode(String(arg)));
}

/**
 * @param {Node} node
 * @param {boolean} binary
 * @returns {Reply}
 */
function toValue(node, binary) {
  if (node.type === "null") return null;
  if (node.type === "error") return new ReplyError(textOf(node));
  if ("text" in node) return binary && node.type !== "status" ? node.text : textOf(node);
  if ("items" in node) return node.items.map((item) => toValue(item, binary));
  if ("pairs" in node)
    return Object.fromEntries(node.pairs.map(([key, value]) => [textOf(key), toValue(value, binary)]));
  if (node.type === "boolean") return node.value === "true";
  const number = Number(node.value.replace("inf", "Infinity"));
  return node.type === "double" || Number.isSafeInteger(number) ? number : BigInt(node.value);
}

/** One connection. It implements the `Backend` interface of js/client/backend.ts. */
export class PageBackend {
  database = 0;
  /** The transcript shows a script's source rather than its hash. */
  sendsSource = true;
  #id = ++lastId;
  /** @type {{ resolve: (node: Node) => void, reject: (error: unknown) => void }[]} */
  #pending = [];
  /** @type {((node: Node) => void) | undefined} */
  #onPush;
  #post;
  #address;

  /**
   * @param {(output: Output) => void} post
   * @param {{ task: number, server?: string }} address
   */
  constructor(post, address) {
    this.#post = post;
    this.#address = address;
  }

  /** @param {Node} node */
  receive(node) {
    if (node.type === "push") this.#onPush?.(node);
    // A push also confirms a subscription.
    if (node.type !== "push" || this.#onPush) this.#pending.shift()?.resolve(node);
    if (this.#pending.length === 0 && !this.#onPush) waitingConnections.delete(this.#id);
  }

  /** @param {unknown} error */
  fail(error) {
    waitingConnections.delete(this.#id);
    for (const { reject } of this.#pending.splice(0)) reject(error);
  }

  /** @type {(commands: readonly (readonly Arg[])[], binary: boolean) => Promise<Reply[]>} */
  #send = async (commands, binary) => {
    if (commands.length === 0) return [];
    const lines = commands.map((args) => args.map(toWord).join(" "));
    this.#post({ type: "send", ...this.#address, connection: this.#id, lines });
    waitingConnections.set(this.#id, this);
    const nodes = await Promise.all(
      lines.map(() => new Promise((resolve, reject) => this.#pending.push({ resolve, reject }))),
    );
    for (const [index, [name, database]] of commands.entries())
      if (/^select$/i.test(String(name)) && nodes[index].type === "status") this.database = Number(database);
    return nodes.map((node) => toValue(node, binary));
  };

  /** @type {(args: readonly Arg[], binary: boolean) => Promise<Reply>} */
  run = async (args, binary) => {
    const { stack } = new Error();
    const [reply] = await this.#send([args], binary);
    // Only the stack from before the reply is sure to include the learner's line.
    if (reply instanceof ReplyError) throw Object.assign(reply, { stack });
    return reply;
  };

  /** @type {(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean) => Promise<Reply[] | null>} */
  batch = async (commands, atomic, binary) => {
    if (!atomic) return this.#send(commands, binary);
    const { stack } = new Error();
    const result = (await this.#send([["MULTI"], ...commands, ["EXEC"]], binary)).at(-1);
    if (result instanceof ReplyError) throw Object.assign(result, { stack });
    return /** @type {Reply[] | null} */ (result);
  };

  /** @type {(args: readonly Arg[], binary: boolean, signal?: AbortSignal) => Promise<Reply>} */
  wait = async (args, binary, signal) => {
    const connection = this.client();
    if (this.database !== 0) await connection.run(["SELECT", this.database], false);
    signal?.addEventListener("abort", () => connection.fail(signal.reason));
    return connection.run(args, binary).finally(() => connection.close());
  };

  /**
   * @param {readonly Arg[]} args
   * @param {boolean} binary
   * @param {Subscriber} subscriber
   */
  listen(args, binary, subscriber) {
    const connection = this.client();
    connection.#onPush = (node) => subscriber.push(/** @type {Reply[]} */ (toValue(node, binary)), textOf(node).length);
    return {
      confirmed: connection.run(args, binary).then(() => subscriber.subscribed()),
      close: () => void connection.close(),
    };
  }

  client() {
    return new PageBackend(this.#post, this.#address);
  }

  async durable() {
    await this.run(["WAITAOF", 1, 0, 0], false);
  }

  async close() {
    waitingConnections.delete(this.#id);
    this.#post({ type: "close", connection: this.#id });
  }
}
