// A connection to the server that this page came from: RESP over WebSocket, a promise for each reply.
import { NodeReader } from "../../dist/resp/print.js";
import { encodeCommand } from "../../dist/resp/codec.js";

const encoder = new TextEncoder();

export class Link {
  #reader = new NodeReader();
  #waiting = [];
  /** Told of replies that answer nothing: pushes, messages. */
  onMessage = () => {};
  onClose = () => {};

  constructor(socket) {
    this.socket = socket;
    socket.binaryType = "arraybuffer";
    socket.addEventListener("message", ({ data }) => {
      this.#reader.add(typeof data === "string" ? encoder.encode(data) : new Uint8Array(data));
      for (let node = this.#reader.next(); node !== undefined; node = this.#reader.next()) {
        if (node.type === "push" || this.#waiting.length === 0) this.onMessage(node);
        else this.#waiting.shift().resolve(node);
      }
    });
    socket.addEventListener("close", () => {
      for (const { reject } of this.#waiting.splice(0)) reject(new Error("the connection was closed"));
      this.onClose();
    });
  }

  static open() {
    const socket = new WebSocket(location.origin.replace(/^http/, "ws"), "resp");
    return new Promise((resolve, reject) => {
      socket.addEventListener("open", () => resolve(new Link(socket)));
      socket.addEventListener("error", () => reject(new Error("the server refused the connection from this page")));
    });
  }

  /** @param {(string | Uint8Array)[]} words */
  call(words) {
    return new Promise((resolve, reject) => {
      if (this.socket.readyState !== WebSocket.OPEN) return reject(new Error("the connection was closed"));
      this.#waiting.push({ resolve, reject });
      this.socket.send(encodeCommand(words));
    });
  }

  close() {
    this.socket.close();
  }
}
