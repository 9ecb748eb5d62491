// The keys that describe the session.
//
//   session:current      the record. It is created only in a database that was just wiped, and only if it is missing
//   session:active-at    the time of the last activity, in milliseconds since the epoch
//   session:end-reason   why the last session ended. It is written after the wipe
//   session:tab:ID:NAME  the application's keys for one tab
//   session:live…        the offline values of live clients: see remote/scoped/session-values.ts
//
// None has a TTL. An expired record must remain, so that the next tab to open knows that there is data to erase.
import { decodeValue } from "../serializer/readable.js";
import type { Lifetime } from "./options.js";
import type { SessionWarning } from "./types.js";

export const RECORD_KEY = "session:current";
export const ACTIVITY_KEY = "session:active-at";
export const REASON_KEY = "session:end-reason";
export const STATE_KEYS = [RECORD_KEY, ACTIVITY_KEY, REASON_KEY];
export const TAB_PREFIX = "session:tab:";

export interface SessionRecord extends Lifetime {
  readonly id: string;
  readonly user: string;
  readonly startedAt: number;
  readonly data?: unknown;
}

/** A session as it is stored. */
export interface Stored {
  readonly record: SessionRecord;
  /** The encoded record, for compare-and-set. */
  readonly text: string;
  readonly activeAt: number;
  /** The time of activity that may not be in the database yet: see activity.ts. */
  readonly pendingAt?: number;
}

export interface Contents {
  readonly stored: Stored | undefined;
  /** Whether the keys of a session are incomplete or corrupt, as after an eviction. */
  readonly isCorrupt: boolean;
  readonly endReason: string | undefined;
}

/** Decodes the values of {@link STATE_KEYS}. */
export function contentsOf([text = null, activeAt = null, endReason]: readonly (
  string | null | undefined
)[]): Contents {
  const record = text && /^\d+$/.test(activeAt ?? "") ? decodeRecord(text) : undefined;
  return {
    stored: record && { record, text: text!, activeAt: Number(activeAt) },
    isCorrupt: !record && (text !== null || activeAt !== null),
    endReason: endReason ?? undefined,
  };
}

function decodeRecord(text: string): SessionRecord | undefined {
  try {
    const record = decodeValue(text) as SessionRecord;
    const hasTimes = record.startedAt >= 0 && record.idleMs > 0 && record.absoluteMs > 0;
    return hasTimes && typeof record.id === "string" && typeof record.user === "string" ? record : undefined;
  } catch {
    return undefined;
  }
}

/** When and why the session expires without further activity. */
export function expiryOf({ record, activeAt, pendingAt = 0 }: Stored): SessionWarning {
  const [idle, absolute] = [Math.max(activeAt, pendingAt) + record.idleMs, record.startedAt + record.absoluteMs];
  return idle < absolute ? { reason: "idle", expiresAt: idle } : { reason: "absolute", expiresAt: absolute };
}
