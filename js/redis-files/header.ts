// Tells a plain RDB file from an append-only file that starts with RDB data.

/** The auxiliary field with which Redis announces commands after RDB data. It is within the first `HEADER_BYTES`. */
export const PREAMBLE_FIELD = /aof-(?:base|preamble)(?:\xc0\cA|\cA1)/;
export const HEADER_BYTES = 512;

export const headerOf = (start: Uint8Array): string => String.fromCharCode(...start.subarray(0, HEADER_BYTES));

/** Whether a file that starts with these bytes announces no commands, so that each of its keys is final. */
export function isPlainRdb(start: Uint8Array): boolean {
  const header = headerOf(start);
  return /^(?:REDIS|VALKEY)/.test(header) && !PREAMBLE_FIELD.test(header);
}
