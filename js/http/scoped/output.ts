// The output of a scoped connection, with flow control. Workers do not report how much a WebSocket has buffered, so the
// client must prove that it reads, by returning a random nonce.
import type { Transport } from "../../database/connection.js";
import { concat } from "../../resp/codec.js";
import { encodePush } from "../../resp/encode-reply.js";
import { encode } from "../../resp/text.js";
import { hasStalled } from "../stall.js";

/** Unconfirmed bytes at which the client is asked, and at which further output waits. */
const ASK_BYTES = 256 << 10;
const WINDOW_BYTES = 1 << 20;

export class Output {
  readonly #transport: Transport;
  #parts: Uint8Array[] = [];
  #unconfirmed = 0;
  #question: { nonce: string; bytes: number; askedAt: number } | undefined;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  get isFull(): boolean {
    return this.#unconfirmed >= WINDOW_BYTES;
  }

  /** Whether even short control messages have piled up. One reply or message can exceed the window, but not by this much. */
  get isOverrun(): boolean {
    return this.#unconfirmed >= 4 * WINDOW_BYTES;
  }

  get isUnresponsive(): boolean {
    return this.#question !== undefined && hasStalled(this.#question.askedAt, true);
  }

  add(bytes: Uint8Array): void {
    this.#parts.push(bytes);
    this.#unconfirmed += bytes.length;
  }

  push(...items: string[]): void {
    this.add(concat(encodePush(items.map(encode))));
  }

  /** Asks the client to confirm the output so far. */
  ask(): void {
    if (this.#question) return;
    this.#question = { nonce: crypto.randomUUID(), bytes: this.#unconfirmed, askedAt: Date.now() };
    this.push("ack", this.#question.nonce);
  }

  confirm(nonce: string): void {
    if (this.#question?.nonce !== nonce) return;
    this.#unconfirmed -= this.#question.bytes;
    this.#question = undefined;
  }

  /** Sends everything as one message, so that a heartbeat's reply never arrives inside a frame. */
  flush(): void {
    if (this.#unconfirmed >= ASK_BYTES) this.ask();
    const parts = this.#parts;
    if (parts.length === 0) return;
    this.#parts = [];
    this.#transport.write(parts.length === 1 ? parts[0]! : concat(parts));
  }
}
