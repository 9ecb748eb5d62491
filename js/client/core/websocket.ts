// A WebSocket as a byte stream, on every platform.

/** Servers limit the size of a message, and buffer each one whole. */
const MAX_MESSAGE_BYTES = 64 << 10;

export interface WebSocketEvents {
  /** Takes the next bytes. A text message arrives as UTF-8. */
  message(bytes: Uint8Array): void;
  /** The connection failed or was lost. */
  closed(cause: Error): void;
}

export interface WebSocketStream {
  /** Sends bytes as binary messages, or a string as one text message. */
  send(data: Uint8Array | string): void;
  close(): void;
}

/** Starts connecting. Data waits until the socket is open. No event is reported before this returns, or after `close()`. */
export function openWebSocket(url: string, protocols: string[], events: WebSocketEvents): WebSocketStream {
  let socket: WebSocketStream | undefined;
  let unsent: (Uint8Array | string)[] | undefined = [];
  let isClosed = false;
  const close = () => {
    if (isClosed) return;
    isClosed = true;
    socket?.close();
  };
  const closed = (cause: Error) => {
    if (isClosed) return;
    close();
    events.closed(cause);
  };
  const message = (bytes: Uint8Array) => void (isClosed || events.message(bytes));
  const send = (data: Uint8Array | string) => {
    if (isClosed) return;
    try {
      if (unsent) unsent.push(data);
      else if (typeof data === "string") socket!.send(data);
      else
        for (let at = 0; at < data.length; at += MAX_MESSAGE_BYTES)
          socket!.send(data.subarray(at, at + MAX_MESSAGE_BYTES));
    } catch (error) {
      // Workers throw if the connection is already gone.
      queueMicrotask(() => closed(error as Error));
    }
  };
  const opened = () => {
    const waiting = unsent!;
    unsent = undefined;
    waiting.forEach(send);
  };
  const connect = async () => {
    const open = (prefersOwnClient() && (await import("#websocket")).openInNode) || openGlobal;
    if (!isClosed) socket = open(url, protocols, { message, closed }, opened);
  };
  connect().catch(closed);
  return { send, close };
}

/** Node's WebSocket reports a close frame only when the TCP connection ends, and workerd can leave that open. */
function prefersOwnClient(): boolean {
  return typeof WebSocket !== "function" || globalThis.navigator?.userAgent?.startsWith("Node.js") === true;
}

function openGlobal(url: string, protocols: string[], events: WebSocketEvents, opened: () => void): WebSocketStream {
  if (typeof WebSocket !== "function") throw new Error("this platform has no WebSocket");
  const socket = new WebSocket(url, protocols);
  socket.binaryType = "arraybuffer";
  socket.addEventListener("open", opened);
  socket.addEventListener("message", ({ data }) =>
    events.message(typeof data === "string" ? new TextEncoder().encode(data) : new Uint8Array(data)),
  );
  // Browsers do not reveal the reason.
  socket.addEventListener("error", (event) =>
    events.closed(new Error((event as { message?: string }).message || "the WebSocket connection failed")),
  );
  socket.addEventListener("close", ({ code, reason }) =>
    events.closed(new Error(`closed with ${code}${reason && `: ${reason}`}`)),
  );
  return { send: (data) => socket.send(data as Uint8Array<ArrayBuffer>), close: () => socket.close(1000) };
}
