// A connection to the server that served this page. It uses RESP over WebSocket, and returns a promise for each reply.
import { nodeReader } from "../../dist/resp/nodes.js";
import { ReplyQueue } from "../../dist/resp/reply-queue.js";
import { encodeCommand } from "../../dist/resp/codec.js";

const encoder = new TextEncoder();

export class Link {
  #queue = new ReplyQueue();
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

  static open() {
    const socket = new WebSocket(location.origin.replace(/^http/, "ws"), "resp");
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
      this.socket.send(encodeCommand(words));
    });
  }

  close() {
    this.socket.close();
  }
}
