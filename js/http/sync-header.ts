// The header with which @upstash/redis asks to read its own writes.
import type { Step } from "./backend.js";

export const SYNC_HEADER = "upstash-sync-token";

/** The token that requires nothing. A database that has only one copy of its data always returns it. */
export const NO_SYNC_TOKEN = "1";

/** Provides the sync token of one response, for a database whose reads can come from copies. */
export interface CallSync {
  willRun(steps: readonly Step[]): void;
  /** These steps run only after the headers have been sent. */
  willRunLater(steps: readonly Step[]): void;
  /** Called after the other steps have run or failed. */
  token(): string;
}
