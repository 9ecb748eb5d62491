// The limits of the file store, apart from its implementation.
import type { Limits } from "../adapter.js";

/** The limits of a directory of files. The server needs them before it opens its directory. */
export const limits: Limits = { object: 2 ** 30, operations: 100_000, bytes: 2 ** 31 };
