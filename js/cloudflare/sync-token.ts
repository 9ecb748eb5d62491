// Read-your-writes across requests. A sync token is issued after a client's writes have settled, so any copy of the data
// that was requested from the object after that contains them. The read cache and the read replicas both know when they
// requested their copy.
//
//   2.0mywpiww0.k3j9x0a7qe
//     │         └ a random ID, in base 36
//     └ when the last write settled, in milliseconds by the writer's clock
//
// Either of two facts proves that a copy is recent enough:
//
//   - It was requested after the token first arrived in this isolate. This compares no clocks. The ID is unpredictable,
//     so nobody can make a token arrive before its writes.
//   - It was requested more than MAX_CLOCK_SKEW_MS after the token's time. Old tokens therefore cost nothing.
//
// The token names no shard and no log position. Restarts, restores and reshardings cannot invalidate it, and it needs no
// reply from the object.
import { NO_SYNC_TOKEN } from "../http/sync-header.js";

/** How far the clocks of two Workers may differ. Beyond that, reads can be as stale as they are without a token. */
export const MAX_CLOCK_SKEW_MS = 5_000;

/** Tokens come from end users. Forgetting one only makes its next reads go to the object again. */
const MAX_ARRIVALS = 2_048;

/** The widths are fixed, so that a truncated token is not mistaken for an older one. */
const FORMAT = /^2\.([0-9a-z]{9})\.([0-9a-z]{10})$/;
const TIME_DIGITS = 9;
const ID_DIGITS = 10;

/** A moment in this isolate. A Worker's clock stands still between I/O, so `order` tells which of two came first. */
export interface Moment {
  readonly time: number;
  readonly order: number;
}

/** The `order` of a moment in another isolate, which is not known to follow any moment in this one. */
export const FOREIGN_ORDER = 0;

let lastOrder = FOREIGN_ORDER;

export const currentMoment = (): Moment => ({ time: Date.now(), order: ++lastOrder });

/** When recent tokens first arrived, by their ID, oldest first. */
const arrivals = new Map<number, Moment>();

function recordArrival(id: number, arrival: Moment): void {
  arrivals.set(id, arrival);
  if (arrivals.size > MAX_ARRIVALS) arrivals.delete(arrivals.keys().next().value!);
}

function newToken(time: number): string {
  const [high, low] = crypto.getRandomValues(new Uint32Array(2));
  const id = (high! >>> 13) * 2 ** 32 + low!;
  return `2.${time.toString(36).padStart(TIME_DIGITS, "0")}.${id.toString(36).padStart(ID_DIGITS, "0")}`;
}

/** The token that one client received, and the token that it passes on. */
export class SyncState {
  /** When the received token first arrived. Its writes had settled by then. */
  #arrival: Moment = { time: -Infinity, order: -Infinity };
  /** The latest time, by this isolate's clock, at which those writes can have settled. */
  #settledBy = Infinity;
  /** The token, or the time of a write for which none has been issued yet. */
  #next: string | number = NO_SYNC_TOKEN;

  /** Accepts any value. One that is unreadable or from the future counts as a write that has just settled. */
  constructor(token: unknown) {
    if (token === undefined || token === null || token === "" || token === NO_SYNC_TOKEN) return;
    const now = currentMoment();
    const [, timeDigits, idDigits] = (typeof token === "string" && FORMAT.exec(token)) || [];
    const time = timeDigits === undefined ? Infinity : parseInt(timeDigits, 36);
    if (time > now.time + MAX_CLOCK_SKEW_MS) {
      this.#arrival = now;
      this.#next = now.time;
      return;
    }
    const id = parseInt(idDigits!, 36);
    this.#settledBy = time + MAX_CLOCK_SKEW_MS;
    this.#arrival = arrivals.get(id) ?? now;
    if (this.#arrival === now && now.time <= this.#settledBy) recordArrival(id, now);
    this.#next = token as string;
  }

  /** Acts as if a token for all writes so far had just arrived. */
  requireFreshReads(): void {
    this.#arrival = currentMoment();
    this.#settledBy = this.#arrival.time + MAX_CLOCK_SKEW_MS;
  }

  /** Whether any copy can be too old. */
  get restrictsReads(): boolean {
    return this.#arrival.order > FOREIGN_ORDER;
  }

  /** Whether a copy that was requested at `requested` contains the writes of the received token. */
  accepts(requested: Moment): boolean {
    return requested.order > this.#arrival.order || requested.time > this.#settledBy;
  }

  /** The age in milliseconds below which any copy contains those writes. Infinity without a token. */
  get maxAge(): number {
    return Date.now() - Math.min(this.#arrival.time, this.#settledBy);
  }

  /** Records a command that may have written. */
  wrote(): void {
    this.#next = Date.now();
  }

  /** Covers the received token and the writes since. */
  get token(): string {
    if (typeof this.#next === "number") this.#next = newToken(this.#next);
    return this.#next;
  }
}
