// The interface between an engine's RESP sessions and the transports that carry their bytes.

/** The destination of a session's output. */
export interface Transport {
  /** Sends bytes. Returns false to pause the output until {@link Connection.drained} is called. */
  write(bytes: Uint8Array): boolean;
  /**
   * Whether paused output may continue now, in which case {@link Connection.drained} is not called. A transport that polls
   * has it, because its timer would fall behind a burst.
   */
  hasDrained?(): boolean;
  /**
   * Sends as many bytes as it can at once, and returns their number. A copy of the rest goes to {@link write}. The bytes are in
   * the engine's memory, so it must neither retain them nor call the engine.
   */
  tryWrite?(bytes: Uint8Array): number;
  /**
   * Whether the transport is batching output, and will call {@link Connection.drained} soon by itself. Messages that
   * other clients cause for this one, such as a replica's or a subscriber's, are then sent together.
   */
  gathers?(): boolean;
  /** The engine has ended the session. Close after sending the remaining output. */
  close(): void;
}

/** A session whose client speaks RESP. */
export interface Connection {
  /** Passes the client's input to the engine. */
  receive(bytes: Uint8Array): void;
  /** Resumes the output. */
  drained(): void;
  /** The session's ID, if the engine is in this process. */
  readonly id?: number;
  /** Ends the session, because the client has disconnected. */
  close(): void;
}

/** Describes a connection's client. */
export interface Peer {
  /** The client's address, `ip:port`. */
  address?: string;
  /** The address it connected to. */
  local?: string;
  /** An in-process client, which need not authenticate. */
  internal?: boolean;
  /** Another cluster node, which connected to the bus port. */
  node?: boolean;
  /**
   * The transport has authenticated the client, which may run every command. The limits for connections still apply.
   */
  trusted?: boolean;
  /**
   * @internal The output leaves the process, so it waits for the application's storage transactions. Other sessions cannot,
   * because a transaction may await their replies.
   */
  remote?: boolean;
}
