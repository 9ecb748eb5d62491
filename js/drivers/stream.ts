// A stand-in for a client's TCP socket, connected to an engine in the same process.
import { Duplex } from "node:stream";
import { setImmediate as immediate, setInterval as interval } from "node:timers";
import type { Connection, Instance } from "../database/instance.js";
import { MAX_TIMER_MS } from "../timing/timers.js";

// Captured at load time, because some test runners also replace the exports of node:timers with fake timers.
const [nextTurn, repeat] = [immediate, interval];

let connections = 0;

/**
 * A client's connection to an engine. It keeps the process alive only while a command is blocked, until the reply
 * arrives or the client disconnects.
 */
export class EngineSocket extends Duplex {
  connecting = true;
  readonly remoteAddress = "127.0.0.1";
  readonly remotePort = 6379;
  #connection: Connection | undefined;
  #isFull = false;
  /** Whether the engine has replied since the last write. */
  #isAnswered = false;
  #hold: ReturnType<typeof setInterval> | undefined;

  /** @param event the event that the client waits for: `connect`, or `secureConnect` with TLS */
  constructor(instance: Instance, event: string) {
    super({ allowHalfOpen: false });
    nextTurn(() => {
      if (this.destroyed) return;
      try {
        this.#connect(instance);
        this.connecting = false;
        this.emit(event);
      } catch (error) {
        this.destroy(error as Error);
      }
    });
  }

  #connect(instance: Instance): void {
    const write = (bytes: Uint8Array) => {
      this.#isAnswered = true;
      this.#letGo();
      this.#isFull = !this.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
      return !this.#isFull;
    };
    const close = () => {
      this.#connection = undefined;
      this.push(null);
      this.#letGo();
    };
    // Each client gets its own port, which distinguishes it in CLIENT LIST.
    const port = 1024 + (connections++ % 64_512);
    this.#connection = instance.connect({ write, close }, { address: `127.0.0.1:${port}`, local: "127.0.0.1:6379" });
  }

  // Clients call these on every socket. Without a network, they have no effect.
  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  setTimeout(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  // Deferred, because a client records a command only after writing it, and so that timers can run between commands.
  override _write(chunk: Buffer, _: string, done: (error?: Error | null) => void): void {
    nextTurn(() => this.#send([chunk], done));
  }

  override _writev(chunks: { chunk: Buffer }[], done: (error?: Error | null) => void): void {
    nextTurn(() =>
      this.#send(
        chunks.map(({ chunk }) => chunk),
        done,
      ),
    );
  }

  #send(chunks: Buffer[], done: (error?: Error | null) => void): void {
    try {
      const last = chunks.pop()!;
      if (chunks.length > 0) this.#connection?.receive(chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks));
      this.#isAnswered = false;
      this.#connection?.receive(last);
      if (!this.#isAnswered && this.#connection) this.#hold ??= repeat(() => {}, MAX_TIMER_MS);
      done();
    } catch (error) {
      done(error as Error);
    }
  }

  override _read(): void {
    if (!this.#isFull) return;
    this.#isFull = false;
    nextTurn(() => this.#connection?.drained());
  }

  override _final(done: () => void): void {
    this.#leave();
    this.push(null);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#leave();
    done(error);
  }

  #leave(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#letGo();
    connection?.close();
  }

  #letGo(): void {
    clearInterval(this.#hold);
    this.#hold = undefined;
  }
}
