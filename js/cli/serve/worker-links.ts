// Connections between the threads of `cachelet serve --workers`. The cluster bus, replication and slot migration use a
// MessagePort. The connecting worker creates the channel, and the main thread passes its other end to the target.
// Connections to all other addresses use sockets.
import { MessageChannel, type MessagePort } from "node:worker_threads";
import type { Connection, Instance, Transport } from "../../database/instance.js";

/** The addresses of the workers, by index. */
export interface Siblings {
  readonly host: string;
  readonly nodes: readonly { readonly port: number; readonly bus: number }[];
}

/** A request from one worker to connect to another. */
export interface Call {
  readonly from: number;
  readonly to: number;
  readonly port: number;
  readonly channel: MessagePort;
}

/** Data, a request to acknowledge all data so far, that acknowledgement, or the end of the connection. */
type Message = Uint8Array | "taken?" | "taken" | "end";

/**
 * The bytes that are sent before waiting for an acknowledgement. Further output stays in the engine, under its output
 * buffer limits.
 */
const WINDOW = 1 << 20;

/** One worker's connections to the other workers. */
export class WorkerLinks {
  readonly #instance: Instance;
  readonly #siblings: Siblings;
  /** Maps the function that closes each connection to the index of the worker at its other end. */
  readonly #open = new Map<() => void, number>();

  /** Intercepts the connections of worker `from` to the other workers. `send` passes a request to the main thread. */
  constructor(instance: Instance, siblings: Siblings, from: number, send: (call: Call) => void) {
    this.#instance = instance;
    this.#siblings = siblings;
    const dial = instance.join;
    instance.join = (host, port, connection, connected) => {
      const to =
        host === siblings.host ? siblings.nodes.findIndex((node) => node.port === port || node.bus === port) : -1;
      if (to < 0) return dial(host, port, connection, connected);
      const { port1, port2 } = new MessageChannel();
      send({ from, to, port, channel: port2 });
      queueMicrotask(() => connected(`${host}:${port}`, `${host}:0`));
      return this.#transport(port1, to, () => connection);
    };
  }

  /** Accepts a connection. The other worker must authenticate like any client. */
  accept({ from, to, port, channel }: Call): void {
    if (this.#instance.closed) return closeChannel(channel);
    const { host, nodes } = this.#siblings;
    const peer = { address: `${host}:0`, local: `${host}:${port}`, node: port === nodes[to]!.bus };
    const connection: Connection = this.#instance.connect(
      this.#transport(channel, from, () => connection),
      peer,
    );
  }

  /** Closes the connections to a worker whose thread has exited. */
  lose(worker: number): void {
    for (const [end, other] of this.#open) if (other === worker) end();
  }

  #transport(channel: MessagePort, other: number, connection: () => Connection): Transport {
    const say = (message: Message) => channel.postMessage(message);
    const close = () => {
      if (this.#open.delete(end)) closeChannel(channel);
    };
    const end = () => {
      close();
      connection().close();
    };
    this.#open.set(end, other);
    channel.on("message", (message: Message) => {
      if (message === "end") end();
      else if (message === "taken?") say("taken");
      else if (message === "taken") connection().drained();
      else connection().receive(message);
    });
    let sent = 0;
    return {
      write(bytes) {
        // Posting a view would copy its whole buffer.
        const own = bytes.slice();
        channel.postMessage(own, [own.buffer]);
        sent += bytes.length;
        if (sent < WINDOW) return true;
        sent = 0;
        say("taken?");
        return false;
      },
      close,
    };
  }
}

/** Closes or refuses a connection. */
export function closeChannel(channel: MessagePort): void {
  channel.postMessage("end" satisfies Message);
  channel.close();
}
