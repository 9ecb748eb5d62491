// Pub/sub messages as server-sent events, for `/subscribe` and `/psubscribe`.
import type { Cachelet } from "../client/client.js";
import { ReplyError } from "../errors/index.js";
import type { Connection, Transport } from "../database/instance.js";
import { APART, border, watchFor } from "../database/requests.js";
import { type Arg, Decoder, encodeCommand, type Reply } from "../resp/codec.js";
import { FrameReader } from "../resp/frames.js";
import { soon, timer } from "../timing/timers.js";
import type { Access } from "./backend.js";
import { makeReadOnly, reportBuffered } from "./session-control.js";
import { HIGH_WATER_BYTES } from "./socket-sender.js";

const encoder = new TextEncoder();

/** Clients and proxies drop a silent response: Node's fetch after 300 seconds, and many load balancers after 60. */
const HEARTBEAT_MS = 15_000;

/** A comment, which receivers of server-sent events ignore. */
const HEARTBEAT = ": heartbeat\n\n";

/** The writing end of an event stream. It ignores calls after the stream has ended. */
export interface EventSink {
  /** Whether the stream's queue is below its high-water mark. */
  hasCapacity(): boolean;
  /** The bytes in the stream's queue. */
  queued(): number;
  /** Sends one or more events made by {@link eventOf}. */
  send(events: string | Uint8Array): void;
  /** Ends the stream, after an error event if `error` is given. */
  end(error?: string): void;
}

/** The subscription that feeds an event stream. */
export interface EventFeed {
  /** Called when the stream has capacity again. */
  resume?(): void;
  /** Called once, when the stream ends or its reader cancels it. */
  close(): void;
}

/** Creates a response body from the events that `subscribe` sends, and adds heartbeats. */
export function eventStream(subscribe: (sink: EventSink) => EventFeed): ReadableStream<Uint8Array> {
  let feed: EventFeed | undefined;
  let isOver = false;
  let cancelHeartbeat: (() => void) | undefined;
  const stop = () => {
    if (isOver) return;
    isOver = true;
    cancelHeartbeat?.();
    feed?.close();
  };
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        feed = subscribe({
          hasCapacity: () => (controller.desiredSize ?? 0) > 0,
          queued: () => HIGH_WATER_BYTES - (controller.desiredSize ?? 0),
          send(events) {
            if (!isOver) controller.enqueue(typeof events === "string" ? encoder.encode(events) : events);
          },
          end(error) {
            if (isOver) return;
            stop();
            if (error !== undefined) controller.enqueue(encoder.encode(errorOf(error)));
            controller.close();
          },
        });
        if (isOver) feed.close();
      },
      pull(controller) {
        feed?.resume?.();
        if (isOver) return;
        // Only a pull starts the timer, so a stream that nobody reads any more is left without one.
        cancelHeartbeat ??= timer(
          () => {
            cancelHeartbeat = undefined;
            if (controller.desiredSize === HIGH_WATER_BYTES) controller.enqueue(encoder.encode(HEARTBEAT));
          },
          HEARTBEAT_MS,
          true,
        );
      },
      cancel: stop,
    },
    { highWaterMark: HIGH_WATER_BYTES, size: (bytes) => bytes.length },
  );
}

/**
 * Subscribes on an engine: as the default user if `access` has a password, and otherwise without ACL rules.
 * The engine's output buffer limit disconnects slow readers.
 */
export function engineEvents(
  db: Cachelet,
  { password, reads }: Access,
  command: string,
  channels: readonly Arg[],
): ReadableStream<Uint8Array> {
  const isSameRequest = border();
  const subscribe = (sink: EventSink): EventFeed => {
    let connection: Connection | undefined;
    let isLost = false;
    let isFull = false;
    let stopWatching = () => {};
    let text = "";
    const reader = new FrameReader((bytes, start, end) => {
      // A decoder that is reused would retain the last message.
      const message = new Decoder().reset(bytes, start, end).read();
      if (Array.isArray(message)) text += eventOf(message);
      else if (message instanceof ReplyError) {
        text += errorOf(message.message);
        soon(() => sink.end());
      }
    });
    const transport: Transport = {
      write(bytes) {
        if (!isSameRequest()) {
          // Writing would throw in the publisher's request. The subscriber's request polls this flag instead.
          isLost = true;
          return false;
        }
        reader.write(bytes);
        if (text !== "") sink.send(text);
        text = "";
        isFull = !sink.hasCapacity();
        if (isFull) reportBuffered(db.instance, connection, sink.queued());
        return !isFull;
      },
      close() {
        connection = undefined;
        stopWatching();
        if (isSameRequest()) sink.end();
      },
    };
    // Not an internal session, which would be exempt from output buffer limits.
    connection = db.instance.connect(transport, { trusted: password === undefined, remote: true });
    if (reads) makeReadOnly(db.instance, connection.id!);
    if (password !== undefined) connection.receive(encodeCommand(["AUTH", "default", password]));
    connection.receive(encodeCommand([command, ...channels]));
    if (!db.instance.persistence?.store.hold)
      stopWatching = watchFor(
        () => isLost,
        () => sink.end(`ERR ${APART}`),
      );
    return {
      resume() {
        if (isFull) reportBuffered(db.instance, connection, 0);
        isFull = false;
        connection?.drained();
      },
      close() {
        stopWatching();
        connection?.close();
        connection = undefined;
      },
    };
  };
  return eventStream(subscribe);
}

const errorOf = (message: string) => `event: error\ndata: ${message}\n\n`;

/** The text of a message or a confirmation, such as `message,chat,hello`. */
export const eventText = (parts: readonly Reply[]): string =>
  parts.map((part) => (part === null ? "" : String(part))).join(",");

/** Formats a message as an event. Each of its lines becomes a `data` line, and the receiver joins them again. */
export function eventOf(parts: readonly Reply[]): string {
  return `data: ${eventText(parts).replace(/\r\n|\r|\n/g, "\ndata: ")}\n\n`;
}
