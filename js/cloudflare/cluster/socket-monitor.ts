// MONITOR for a whole cluster: a session on each shard, whose lines are passed on as they arrive.
import { encodeCommand } from "../../resp/codec.js";
import { FrameReader } from "../../resp/frames.js";
import { encode, readText } from "../../resp/text.js";
import type { SessionStub } from "../endpoint.js";
import type { View } from "./view.js";

/** The connection that monitors. */
export interface MonitorOutput {
  send(frame: Uint8Array): void;
  /** Ends the connection. */
  readonly fail: (error: Error) => void;
}

const ERROR = 0x2d;

export class ClusterMonitor {
  readonly #output: MonitorOutput;
  readonly #sessions: SessionStub[] = [];
  /** The lines that arrive before every shard has confirmed. */
  #early: Uint8Array[] | undefined = [];
  #isClosed = false;

  constructor(output: MonitorOutput) {
    this.#output = output;
  }

  /** Sends the reply to MONITOR once all shards are monitored. */
  async start(view: View): Promise<undefined> {
    await view.refresh();
    if (this.#isClosed) return;
    const { shards, changes } = view.known;
    await Promise.all(shards.map((shard) => this.#attach(view, shard)));
    if (view.known.changes !== changes) throw new Error("MONITOR failed, because hash slots have moved");
    for (const frame of [encode("+OK\r\n"), ...this.#early!]) this.#output.send(frame);
    this.#early = undefined;
  }

  close(): void {
    this.#isClosed = true;
    for (const session of this.#sessions.splice(0)) {
      session.close().catch(() => {});
      session[Symbol.dispose]?.();
    }
  }

  #attach(view: View, shard: number): Promise<void> {
    return new Promise((resolve, reject) => {
      let isConfirmed = false;
      const reader = new FrameReader((bytes, start, end) => {
        if (bytes[start] === ERROR) return reject(new Error(readText(bytes, start + 1, end - 2)));
        if (!isConfirmed) resolve();
        else if (this.#early) this.#early.push(bytes.slice(start, end));
        else this.#output.send(bytes.slice(start, end));
        isConfirmed = true;
      });
      const ended = () => {
        const error = new Error(`MONITOR has stopped, because shard ${shard} restarted or its hash slots moved`);
        if (isConfirmed) this.#output.fail(error);
        // The failure of the call explains more, if there is one.
        else void sent.then(() => reject(error));
      };
      // The runtime disposes of the callback if the shard restarts, which is the only sign of that.
      const onEnd = Object.assign(ended, { [Symbol.dispose]: ended });
      const session = view.attach(shard, (bytes) => reader.write(bytes), onEnd) as SessionStub;
      this.#sessions.push(session);
      const sent = session.receive(encodeCommand(["MONITOR"])).catch(reject);
    });
  }
}
