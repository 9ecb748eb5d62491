// Backpressure for the server WebSockets of Workers and Deno, whose send() accepts any amount of data.
import type { Transport } from "../database/connection.js";
import { backoff } from "../timing/backoff.js";
import { realTimer } from "../timing/timers.js";

/**
 * A socket or event stream that buffers more is full. Closing it does not release its buffer, and no limit covers the sum
 * of those, so the rest of a slow client's output waits where it can be dropped.
 */
export const HIGH_WATER_BYTES = 16 << 10;

/** No event reports that a buffer has shrunk, so it is polled. The interval doubles every few polls, up to a maximum. */
const POLLS_PER_DOUBLING = 4;
const MAX_POLL_MS = 500;

/** The sending end of a WebSocket. */
export interface BufferingSocket {
  /** Missing in workerd before 1.20261217. */
  readonly bufferedAmount?: number;
  send(bytes: Uint8Array): void;
}

export interface SocketSender extends Required<Pick<Transport, "write" | "hasDrained">> {
  /** Stops polling. Call it when the connection ends. */
  stop(): void;
}

/**
 * `report` receives the size of the buffer when the socket becomes full, and 0 when it has room again. If a poll has found
 * that, `drained` is called next.
 */
export function socketSender(
  socket: BufferingSocket,
  drained: () => void,
  report?: (bytes: number) => void,
): SocketSender {
  let cancelPoll: (() => void) | undefined;
  const isFull = () => (socket.bufferedAmount ?? 0) > HIGH_WATER_BYTES;
  const stop = () => {
    cancelPoll?.();
    cancelPoll = undefined;
  };
  const hasDrained = () => {
    if (!cancelPoll || isFull()) return false;
    stop();
    report?.(0);
    return true;
  };
  const poll = (count: number) => {
    const delay = backoff(1 + count / POLLS_PER_DOUBLING, 1, MAX_POLL_MS);
    cancelPoll = realTimer(() => (hasDrained() ? drained() : poll(count + 1)), delay);
  };
  const write = (bytes: Uint8Array) => {
    socket.send(bytes);
    if (!isFull()) return true;
    if (!cancelPoll) poll(0);
    report?.(socket.bufferedAmount!);
    return false;
  };
  return { write, hasDrained, stop };
}
