// The error classes of this program. `import` and `require` load two copies of the package, and bundlers may make more: the copy that
// comes first gives its classes to the others, so that `instanceof` holds across them.
import * as own from "./classes.js";

const KEY = Symbol.for("cachelet.errors");

const shared = ((globalThis as { [KEY]?: typeof own })[KEY] ??= own);

export const ReplyError = shared.ReplyError;
export type ReplyError = own.ReplyError;
export const ClosedError = shared.ClosedError;
export type ClosedError = own.ClosedError;
export const InterruptedError = shared.InterruptedError;
export type InterruptedError = own.InterruptedError;
export const EngineLostError = shared.EngineLostError;
export type EngineLostError = own.EngineLostError;
export const StorageError = shared.StorageError;
export type StorageError = own.StorageError;
export const StorageTakenError = shared.StorageTakenError;
export type StorageTakenError = own.StorageTakenError;
