// The header with which @upstash/redis asks to read its own writes.
import type { Step } from "./backend.js";

export const SYNC_HEADER = "upstash-sync-token";

/** The token that requires nothing. A database that has only one copy of its data always returns it. */
export const NO_SYNC_TOKEN = "1";

/** For writes whose time is not known yet. Like any unreadable token, it counts as a write at the time of its next use. */
export const UNSETTLED_SYNC_TOKEN = "unsettled";

/** Provides the sync token of one response, for a database whose reads can come from copies. */
export interface CallSync {
  willRun(steps: readonly Step[]): void;
  /** Called after the steps have run or failed. */
  token(): string;
}
