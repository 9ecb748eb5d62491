// A simulated network for the playground's lessons and for tests of replication, Sentinel and clusters. Packets arrive
// in order and without delay, machines can be cut off, and the clock is manual, so the same steps always have the same
// result.
import { TICK_END, TICK_NEVER } from "../generated/numbers.js";
import type { Connection, Transport } from "./connection.js";
import type { Instance } from "./instance.js";

/** The distance from a node's client port to its cluster bus port. */
const BUS_PORT_OFFSET = 10_000;

/**
 * The shortest interval between two ticks, and the longest for a server that is always busy, as with an endless script.
 */
const MIN_TICK_MS = 10;
const MAX_PAUSE_MS = 1000;

/** The source port of all connections. No server listens on it. */
const CLIENT_PORT = 50_000;

interface Server {
  ip: string;
  instance: Instance;
  /** It has joined its cluster. */
  isReady: boolean;
  /** The pause after a tick, and its end. It doubles whenever the server wants the next tick at once. */
  pause: number;
  pausedUntil: number;
}

interface Packet {
  from: string;
  to: string;
  arrive(): void;
}

/** The simulated machines, identified by IP address. */
export class Network {
  readonly #servers = new Map<string, Server>();
  readonly #cut = new Set<string>();
  /** The packets in transit, and those held back by a partition. As with TCP, they arrive once the partition ends. */
  #sent: Packet[] = [];
  #held: Packet[] = [];

  /** @param now the clock of all machines, in milliseconds since 1970 */
  constructor(public now: number) {}

  /** The options for `open` or `openSync` that put a server at this address, replacing any earlier one. */
  place(ip: string, port: number): { now: () => number; prepared: (instance: Instance) => void } {
    const prepared = (instance: Instance) => {
      this.#servers.set(`${ip}:${port}`, { ip, instance, isReady: false, pause: 0, pausedUntil: 0 });
      instance.door.setHostParameter("port", String(port));
      instance.onSchedule = () => {};
      instance.join = (host, to, connection, connected) => this.#call(ip, host, to, connection, connected);
    };
    return { now: () => this.now, prepared };
  }

  /** Partitions a machine from all others, or reconnects it. Its connections stay open but silent. */
  cut(ip: string, is = true): void {
    if (is) this.#cut.add(ip);
    else if (this.#cut.delete(ip)) this.#sent.unshift(...this.#held.splice(0));
  }

  isCut(ip: string): boolean {
    return this.#cut.has(ip);
  }

  /** Advances the clock by `ms`, or until `shouldStop` returns true. It is called between messages. */
  pass(ms: number, shouldStop?: () => boolean): void {
    for (const until = this.now + ms; ;) {
      this.settle(shouldStop);
      if (shouldStop?.()) return;
      const next = Math.max(Math.min(...this.#running().map(nextTickOf)), this.now + MIN_TICK_MS);
      this.now = Math.min(next, until);
      for (const server of this.#running()) if (nextTickOf(server) <= this.now) this.#tick(server);
      if (next >= until) break;
    }
    this.settle(shouldStop);
  }

  /** Delivers all queued messages and their replies. If `shouldStop` returns true, the rest stay queued. */
  settle(shouldStop?: () => boolean): void {
    for (const server of this.#running()) {
      if (server.isReady) continue;
      server.isReady = true;
      server.instance.work(() => server.instance.door.rarely((engine) => engine.join_cluster(this.now)));
    }
    while (!shouldStop?.()) {
      const packet = this.#sent.shift();
      if (!packet) break;
      const { from, to } = packet;
      if (from !== to && (this.#cut.has(from) || this.#cut.has(to))) this.#held.push(packet);
      else packet.arrive();
    }
    // Stop the servers that have received SHUTDOWN.
    for (const { instance } of this.#running()) if (instance.door.nextTick() === TICK_END) instance.close();
  }

  #tick(server: Server): void {
    server.instance.tick();
    server.pausedUntil = 0;
    server.pause = nextTickOf(server) <= this.now ? Math.min(2 * server.pause + MIN_TICK_MS, MAX_PAUSE_MS) : 0;
    server.pausedUntil = this.now + server.pause;
  }

  #running(): Server[] {
    return [...this.#servers.values()].filter(({ instance }) => !instance.closed);
  }

  #call(
    from: string,
    to: string,
    port: number,
    caller: Connection,
    connected: (other: string, own: string) => void,
  ): Transport {
    const send = (arrive: () => void) => void this.#sent.push({ from, to, arrive });
    const answer = (arrive: () => void) => void this.#sent.push({ from: to, to: from, arrive });
    let called: Connection | undefined;
    send(() => {
      const node = !this.#servers.has(`${to}:${port}`);
      const server = this.#servers.get(`${to}:${node ? port - BUS_PORT_OFFSET : port}`);
      if (!server || server.instance.closed) return answer(() => caller.close());
      const addresses = [`${to}:${port}`, `${from}:${CLIENT_PORT}`] as const;
      answer(() => connected(...addresses));
      const transport = transportBy(answer, () => caller);
      called = server.instance.connect(transport, { address: addresses[1], local: addresses[0], node });
    });
    return transportBy(send, () => called);
  }
}

/** A transport that delivers to the other end of the connection. */
function transportBy(send: (arrive: () => void) => void, other: () => Connection | undefined): Transport {
  return {
    write(bytes) {
      send(() => other()?.receive(bytes));
      return true;
    },
    close: () => send(() => other()?.close()),
  };
}

/** The time of a server's next tick. */
function nextTickOf({ instance, pausedUntil }: Server): number {
  if (instance.closed) return Infinity;
  const next = instance.door.nextTick();
  return next === TICK_NEVER || next === TICK_END ? Infinity : Math.max(next, pausedUntil);
}
