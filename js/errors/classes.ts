// What can go wrong, as the kinds a caller has to tell apart. Programs get these classes from index.ts.

/** An error that a command answered. `code` is its first word: `ERR`, `WRONGTYPE`, `NOAUTH`, ... */
export class ReplyError extends Error {
  override readonly name = "ReplyError";
  readonly code: string;

  /** @param text the whole error text, code included, as Redis writes it */
  constructor(text: string) {
    super(text);
    this.code = text.split(" ", 1)[0] ?? "ERR";
  }
}

/** Appends the message of a cause. */
const because = (cause: unknown): string => (cause instanceof Error ? `: ${cause.message}` : "");

/** The client or its database was closed, or the connection is down. `cause` says why, if that is known. */
export class ClosedError extends Error {
  override readonly name = "ClosedError";

  constructor(what = "the database", cause?: unknown) {
    super(`${what} is closed${because(cause)}`, cause === undefined ? {} : { cause });
  }
}

/**
 * The connection was lost after a command was sent and before its reply arrived. The command may have changed data, so
 * it was not sent again.
 */
export class InterruptedError extends Error {
  override readonly name = "InterruptedError";
  /** The command's name, or `EXEC` for a transaction. For a pipeline, the name of its first command. */
  readonly command: string;
  readonly outcome = "unknown";

  constructor(command: string, cause?: unknown) {
    super(`${command} was interrupted${because(cause)}. It may or may not have run, so check before retrying`, {
      cause,
    });
    this.command = command;
  }
}

/**
 * The engine broke one of its own invariants and was thrown away. What was not in storage is gone with it; open the
 * database again. `cause` has the engine's message: please report it.
 */
export class EngineLostError extends Error {
  override readonly name = "EngineLostError";

  constructor(message: string, cause: unknown) {
    super(`the engine stopped: ${message}`, { cause });
  }
}

/** A store failed: it is full, gone, or answered an error. `cause` has the platform's. */
export class StorageError extends Error {
  override readonly name: string = "StorageError";

  constructor(message: string, cause?: unknown) {
    super(message, { cause });
  }
}

/** Another program has the store, or took it over. */
export class StorageTakenError extends StorageError {
  override readonly name = "StorageTakenError";
}
