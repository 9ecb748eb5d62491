// The memory that all scoped connections of a database may hold in JavaScript, which `memoryLimit` does not cover.
// The costs are upper estimates for V8. tests/scoped/budget.test.mjs compares them with workerd's heap.
import type { MemoryAccount } from "../isolate-memory.js";
import type { Claims } from "./token.js";

const CONNECTION_BYTES = 2_300;
const GRANT_BYTES = 48;
/** A key or channel: its entries in the connection, in the index of listeners, and among the pending changes. */
const NAME_BYTES = 250;
const READ_BYTES = 48;
const BYTE_ARRAY_BYTES = 160;
const REFERENCE_BYTES = 8;

/** Connections and names cannot fill the whole budget, so that waiting requests and messages still have room. */
const LASTING_SHARE = 7 / 8;

const textCost = (text: string): number => (/[\u0100-\uffff]/.test(text) ? 2 : 1) * text.length;

export const nameCost = (name: string): number => NAME_BYTES + textCost(name);

export const readsCost = (ids: readonly string[]): number =>
  ids.reduce((sum, id) => sum + READ_BYTES + textCost(id), 0);

export const inputCost = (args: readonly Uint8Array[]): number =>
  args.reduce((sum, arg) => sum + BYTE_ARRAY_BYTES + arg.length, 0);

/** Each name of a token is held twice. */
export const connectionCost = ({ user = "", read, subscribe }: Claims): number =>
  [...read, ...subscribe].reduce(
    (sum, [name]) => sum + GRANT_BYTES + 2 * textCost(name),
    CONNECTION_BYTES + 2 * textCost(user),
  );

export class Budget {
  readonly #maxBytes: number;
  readonly #account: MemoryAccount | undefined;
  #lastingBytes = 0;
  #waitingBytes = 0;
  /** For each waiting message, the number of connections that share it. */
  readonly #messages = new Map<Uint8Array, number>();

  constructor(maxBytes: number, account?: MemoryAccount) {
    this.#maxBytes = maxBytes;
    this.#account = account;
  }

  get #limit(): number {
    return Math.min(this.#maxBytes, this.#account?.socketLimit ?? Infinity);
  }

  /** The error for whatever does not fit. */
  get refusal(): string {
    return `LIMIT the scoped connections of this database have used their ${this.#limit} bytes of memory`;
  }

  get isExceeded(): boolean {
    return this.#lastingBytes + this.#waitingBytes > this.#limit;
  }

  /** Whether a connection, name or read of this cost may be added. */
  fits(bytes: number): boolean {
    return this.#lastingBytes + bytes <= this.#limit * LASTING_SHARE;
  }

  /** Counts connections, names and reads. A negative number releases them. */
  addLasting(bytes: number): void {
    this.#lastingBytes += bytes;
    if (this.#account) this.#account.socketBytes += bytes;
  }

  /** The same for input that is waiting. */
  addWaiting(bytes: number): void {
    this.#waitingBytes += bytes;
    if (this.#account) this.#account.socketBytes += bytes;
  }

  retainMessage(push: Uint8Array): void {
    const holders = this.#messages.get(push) ?? 0;
    this.#messages.set(push, holders + 1);
    this.addWaiting(REFERENCE_BYTES + (holders === 0 ? BYTE_ARRAY_BYTES + push.length : 0));
  }

  releaseMessage(push: Uint8Array): void {
    const holders = this.#messages.get(push)! - 1;
    if (holders === 0) this.#messages.delete(push);
    else this.#messages.set(push, holders);
    this.addWaiting(-REFERENCE_BYTES - (holders === 0 ? BYTE_ARRAY_BYTES + push.length : 0));
  }
}
