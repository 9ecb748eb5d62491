// Identifies the call that creates a middleware, which cannot see its application.

/** Returns the file, line and column from which a running function was called. */
export function callerOf(running: (...args: never[]) => unknown): string {
  const trace = { stack: "" };
  (Error as { captureStackTrace?(target: object, below: object): void }).captureStackTrace?.(trace, running);
  return /[^\s(]+:\d+:\d+/.exec(String(trace.stack))?.[0] ?? "";
}
