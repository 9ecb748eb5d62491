// A connection to a server or deployment. It uses RESP over WebSocket, and returns a promise for each reply.
import { nodeReader } from "../../dist/resp/nodes.js";
import { ReplyQueue } from "../../dist/resp/reply-queue.js";
import { encodeCommands } from "../../dist/resp/codec.js";

const encoder = new TextEncoder();

export class Link {
  #queue = new ReplyQueue();
  #unsent = [];
  #reader = nodeReader((node) => {
    if (node.type === "push" || !this.#queue.accept(node)) this.onMessage(node);
  });
  /** Called with replies that belong to no command, such as pushes and pub/sub messages. */
  onMessage = () => {};
  onClose = () => {};

  constructor(socket) {
    this.socket = socket;
    socket.binaryType = "arraybuffer";
    socket.addEventListener("message", ({ data }) => {
      this.#reader.write(typeof data === "string" ? encoder.encode(data) : new Uint8Array(data));
    });
    socket.addEventListener("close", () => {
      this.#queue.rejectAll(new Error("the connection was closed"));
      this.onClose();
    });
  }

  static open(url, protocol) {
    const socket = new WebSocket(url, protocol);
    return new Promise((resolve, reject) => {
      socket.addEventListener("open", () => resolve(new Link(socket)));
      socket.addEventListener("error", () =>
        reject(new Error("the server is down or refused the connection from this page")),
      );
    });
  }

  /** @param {(string | Uint8Array)[]} words */
  call(words) {
    return new Promise((resolve, reject) => {
      if (this.socket.readyState !== WebSocket.OPEN) return reject(new Error("the connection was closed"));
      this.#queue.expect(1, { resolve: ([node]) => resolve(node), reject });
      // A Durable Object is billed by the message, so the commands of one tick share one.
      if (this.#unsent.push(words) === 1)
        queueMicrotask(() => this.socket.send(encodeCommands(this.#unsent.splice(0))));
    });
  }

  close() {
    this.socket.close();
  }
}
