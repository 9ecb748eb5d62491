// Where commands run: on the engine in this tab, or on that of the leader tab.
import type { Connection, ConnectionEvents, Role } from "../client/core/endpoint.js";
import type { RespConnection } from "../client/core/resp-connection.js";
import { mayWrite } from "../client/core/traits.js";
import { ClosedError } from "../errors/index.js";
import type { SessionOutput } from "./held-replies.js";
import type { Lease } from "./lease.js";
import type { Generation, Outcome } from "./protocol.js";

export interface PlaceConnection extends Connection {
  /**
   * After the place is lost, answers the exchanges whose effects, up to the one numbered `stored`, are in the store.
   * Returns whether the others certainly left no effect.
   */
  recover(stored: number): boolean;
}

/** {@link PlaceConnection.recover} for a connection that carries bytes. */
export function recoverable(connection: RespConnection, output: SessionOutput): RespConnection & PlaceConnection {
  const recover = (stored: number): boolean => {
    if (!output.recover(stored)) return false;
    const { partlyAnswered } = connection;
    return !partlyAnswered || !mayWrite([partlyAnswered]);
  };
  return Object.assign(connection, { recover });
}

/** The engine that currently runs commands. */
export interface Place {
  /** Names it in the record of the store. */
  readonly id: string;
  /** Whether its leader may acknowledge writes before they are stored. */
  readonly isLossy: boolean;
  /** No request of this tab with a higher number had an effect on the data that this engine loaded. */
  readonly most: number;
  /** Missing in the leader itself, which caches no replies. */
  readonly lease?: Lease | undefined;
  readonly generation: Generation | undefined;
  /** Starts a generation with this ID, after which the member has a new place. */
  wipe(generation: string): void;
  /** Opens a session. It reports a loss only if the engine ends it. The member reports the loss of the whole place. */
  connect(events: ConnectionEvents, role: Role): PlaceConnection;
  durable(): Promise<void>;
  /** What became of this tab's unanswered writes to an earlier place, if that is known. */
  outcome(place: string): Outcome | undefined;
  /** After it is lost: calls back with true once so many messages of its leader have arrived, or with false if they do not. */
  whenHeard(messages: number, callback: (hasAll: boolean) => void): void;
}

/** Whether the engine may reply to such a connection at any time. */
export const waits = (role: Role): boolean => role === "blocking" || role === "subscription";

/** The loss of a session that the engine ended, because of CLIENT KILL or a failing store. */
export const sessionEnded = (events: ConnectionEvents): void => events.lost({ cause: new ClosedError("this session") });
