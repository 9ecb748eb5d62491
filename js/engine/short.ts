// The arguments that the fast path accepts. Async clients import this without the engine's bindings.

/** Strings of at most {@link SHORT} UTF-16 units, and numbers. */
export type Short = string | number;

/** The smallest request buffer. src/wasm/mod.rs has the same constant. */
export const SMALL_REQUEST = 12 << 10;

/** Three arguments of so many UTF-16 units, at three bytes each, fit into any request buffer. */
const SHORT = SMALL_REQUEST / 9;

/** Whether an argument may take the fast path. */
export const isShort = (given: unknown): given is Short =>
  typeof given === "string" ? given.length <= SHORT : typeof given === "number";
