// Links between the threads of `cachelet serve --workers`: the bus, replication and moves of slots go by MessagePort. The caller makes a
// channel, and the first thread hands its other end to who is called. All other addresses are dialled as ever.
import { MessageChannel, type MessagePort } from "node:worker_threads";
import type { Connection, Instance, Transport } from "../../database/instance.js";

/** Where the workers listen, by their numbers. */
export interface Siblings {
  readonly host: string;
  readonly nodes: readonly { readonly port: number; readonly bus: number }[];
}

/** One worker calls another. */
export interface Call {
  readonly from: number;
  readonly to: number;
  readonly port: number;
  readonly channel: MessagePort;
}

/** Bytes; the question whether all of them were taken, and its answer; the end. */
type Message = Uint8Array | "taken?" | "taken" | "end";

/** Bytes that are sent before the other side has to answer. What waits beyond them waits in the engine, under its limits of output. */
const WINDOW = 1 << 20;

/** A worker's ends of its links. */
export class WorkerLinks {
  readonly #instance: Instance;
  readonly #siblings: Siblings;
  /** What ends each link, and which worker is at its other side. */
  readonly #open = new Map<() => void, number>();

  /** Takes over the links of worker `from` to its siblings; `send` hands a call to the first thread. */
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

  /** Answers a call. The caller needs a password like any other. */
  accept({ from, to, port, channel }: Call): void {
    if (this.#instance.closed) return hangUp(channel);
    const { host, nodes } = this.#siblings;
    const peer = { address: `${host}:0`, local: `${host}:${port}`, node: port === nodes[to]!.bus };
    const connection: Connection = this.#instance.connect(
      this.#transport(channel, from, () => connection),
      peer,
    );
  }

  /** Ends the links to a worker whose thread is gone. */
  lose(worker: number): void {
    for (const [end, other] of this.#open) if (other === worker) end();
  }

  #transport(channel: MessagePort, other: number, connection: () => Connection): Transport {
    const say = (message: Message) => channel.postMessage(message);
    const close = () => {
      if (this.#open.delete(end)) hangUp(channel);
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
        // A view would take its whole buffer along.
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

/** Ends a link, or refuses a call. */
export function hangUp(channel: MessagePort): void {
  channel.postMessage("end" satisfies Message);
  channel.close();
}
