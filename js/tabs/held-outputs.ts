// The leader's side of held-replies.ts.
import type { Connection, Transport } from "../database/connection.js";
import type { Instance } from "../database/instance.js";
import type { HeldOutput } from "./held-replies.js";

export const lastEffect = ({ closed, door }: Instance): number =>
  closed ? 0 : door.rarely((engine) => engine.last_effect());

interface Source {
  readonly id: number;
  readonly report: (output: HeldOutput) => void;
  /** The session's last effect that was reported. */
  effect: number;
  /** Positions in its output. */
  sent: number;
  reported: number;
}

/** Finds the held output of the sessions that have written. */
export class HeldOutputs {
  /** Set for good once a write may be acknowledged before it is stored. Nothing is reported then. */
  isLossy = false;
  readonly #instance: Instance;
  readonly #onLossy: () => void;
  readonly #sources = new Set<Source>();
  #effect = 0;

  constructor(instance: Instance, onLossy: () => void) {
    this.#instance = instance;
    this.#onLossy = onLossy;
  }

  /** Opens a session whose held output goes to `report`. */
  connect(transport: Transport, isInternal: boolean, report: Source["report"]): Connection {
    const write = (bytes: Uint8Array): boolean => {
      source.sent += bytes.length;
      return transport.write(bytes);
    };
    const close = (): void => {
      this.#sources.delete(source);
      transport.close();
    };
    const session = this.#instance.connect({ write, close }, isInternal ? { internal: true } : { trusted: true });
    const source: Source = { id: session.id!, report, effect: 0, sent: 0, reported: 0 };
    this.#sources.add(source);
    return {
      receive: (bytes) => session.receive(bytes),
      drained: () => session.drained(),
      close: () => {
        this.#sources.delete(source);
        session.close();
      },
    };
  }

  /** Runs commands that may write. Reporting before and after them keeps their effects apart from all others. */
  write(work: () => void): void {
    this.report();
    work();
    this.report();
  }

  /** Reports the output of every session with new effects. It must be called before each write to the store. */
  report(): void {
    const instance = this.#instance;
    if (this.isLossy || instance.closed) return;
    const { door } = instance;
    this.isLossy = !door.rarely((engine) => engine.logs_before_replying());
    if (this.isLossy) return this.#onLossy();
    const [from, to] = [this.#effect, lastEffect(instance)];
    if (from === to) return;
    this.#effect = to;
    for (const source of this.#sources) {
      // The effects of a script that is still running are not logged yet, and it has no reply.
      const effect = Math.min(
        to,
        door.rarely((engine) => engine.last_effect_of(source.id)),
      );
      if (effect === source.effect) continue;
      const output = door.output(source.id, Infinity);
      const start = Math.max(source.sent, source.reported);
      [source.effect, source.reported] = [effect, source.sent + output.length];
      source.report({ from, to, start, bytes: output.slice(start - source.sent) });
    }
  }
}
