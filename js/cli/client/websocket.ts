// The CLI's transport to a Durable Object, a cluster of them, or the HTTP port of a server.
import type { Handshake } from "../../client/core/websocket-node.js";
import type { Transport } from "./wire.js";

/** Workers limit the size of a WebSocket message. */
export const MAX_MESSAGE_BYTES = 1 << 20;

export const TOKEN_HINT = "Set CACHELET_TOKEN to its token";

export const overWebSocket =
  (url: URL, handshake: Handshake): Transport =>
  async (onData, onEnd) => {
    // Most commands use TCP, and need not load ws.
    const { connectWebSocket } = await import("../../client/core/websocket-node.js");
    let isFull = false;
    let resume = () => {};
    const drained = () => {
      isFull = false;
      resume();
    };
    const closed = (why: string) => {
      onEnd(new Error(why));
      drained();
    };
    const socket = await connectWebSocket(url, handshake, { message: onData, drained, closed }).catch(
      (error: Error) => {
        throw error.message.endsWith("HTTP 401") ? new Error(`${error.message}. ${TOKEN_HINT}`) : error;
      },
    );
    return {
      send(bytes) {
        for (let at = 0; at < bytes.length; at += MAX_MESSAGE_BYTES)
          isFull = !socket.send(bytes.subarray(at, at + MAX_MESSAGE_BYTES));
      },
      drained: () => (isFull ? new Promise<void>((resolve) => (resume = resolve)) : undefined),
      close: () => socket.close(),
    };
  };
