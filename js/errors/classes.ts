// The error classes. Import them from index.ts, which shares them between copies of the package.

/** An error reply to a command. `code` is its first word, such as `ERR`, `WRONGTYPE` or `NOAUTH`. */
export class ReplyError extends Error {
  override readonly name = "ReplyError";
  readonly code: string;

  /** @param text the whole error message, including the code */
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
 * The connection was lost or closed after a command was sent and before its reply arrived. The command may have changed
 * data, so it was not sent again.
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
 * The engine violated one of its invariants and was discarded. Data that was not persisted is lost. Open the database
 * again, and please report the engine's message, which is in `cause`.
 */
export class EngineLostError extends Error {
  override readonly name = "EngineLostError";

  constructor(message: string, cause: unknown) {
    super(`the engine stopped: ${message}`, { cause });
  }
}

/** A store is full or missing, or returned an error. `cause` holds the platform's error. */
export class StorageError extends Error {
  override readonly name: string = "StorageError";

  constructor(message: string, cause?: unknown) {
    super(message, { cause });
  }
}

/** Another process or tab owns the store, or has taken it over. */
export class StorageTakenError extends StorageError {
  override readonly name = "StorageTakenError";
}
