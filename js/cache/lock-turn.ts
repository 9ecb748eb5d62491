// Fairness for `withLock()`. It is advisory: only the lock's own key excludes, so a failure here costs at most a turn.
//
// A second key names one waiter, the next in line. A waiter writes it if it is empty or names a younger waiter:
//
//   value   <token> <latency in ms> <ms waited when it was written>
//   TTL     ENTRY_TTL_MS, so that the database's clock gives its age, and no two clocks are ever compared
//
// A holder reads it with its release, and sets the lock's key to a short reservation, which only that waiter can
// claim. The entry expires with the reservation. There is no queue, so any number of dead waiters cost one reservation.
import { warnOnce } from "../errors/options.js";
import { isBytes } from "../resp/bytes.js";
import type { Reply } from "../resp/codec.js";
import { checked, type Command, isErrorReply, isUnsupported, type Requests, type Step, type Swap } from "./requests.js";

export const FIRST_RETRY_MS = 10;
export const MAX_RETRY_MS = 125;

const ENTRY_TTL_MS = 60_000;

/** Limits the delay that a dead waiter causes. */
const MAX_LATENCY_MS = 1_000;

/** Waiters whose ages differ by less are equals, so that rounding cannot make them replace each other for ever. */
const AGE_MARGIN_MS = 20;

/** An entry expires this much earlier than its reservation, so that the next release cannot find it again. */
const ENTRY_LEAD_MS = 50;

const MIN_SLICE_MS = 50;
const MAX_SLICE_MS = 500;

/** Only a first attempt to release proves a loss. A repetition may find the key changed by that attempt. */
const ONCE = { isRequired: true, isOnce: true };

/** Covers the longest pause between polls with a margin, a poll, and a claim, which takes four round trips with WATCH. */
const reservationMs = (latencyMs: number): number => 2 * MAX_RETRY_MS + 150 + 5 * latencyMs;

/** A handover leaves the lock idle for some round trips, so short jobs may go on for this long before the next one. */
const sliceMs = (latencyMs: number): number => Math.min(MIN_SLICE_MS + 4 * latencyMs, MAX_SLICE_MS);

const reservationFor = (token: string): string => `reserved:${token}`;

/** A binary client replies with bytes. */
export const textOf = (reply: Reply | undefined): Reply =>
  isBytes(reply) ? new TextDecoder().decode(reply) : (reply ?? null);

/**
 * The key of the entry. It is in the lock's hash slot, unless the lock's key has braces that form no hash tag. The final
 * NUL keeps it apart from the names of locks.
 */
const entryKeyOf = (key: string): string => (/[{}]/.test(key) ? `${key}:next\0` : `${key}:next{${key}}\0`);

interface Entry {
  readonly value: string;
  readonly token: string;
  readonly latencyMs: number;
  /** The time since it was written. */
  readonly ageMs: number;
  /** How long its waiter has been waiting. */
  readonly waitedMs: number;
}

function entryOf([reply, ttl]: readonly Reply[]): Entry | undefined {
  const [value, token, latency, waited] = /^(\S+) (\d+) (\d+)$/.exec(String(textOf(reply))) ?? [];
  if (!value || !token || typeof ttl !== "number") return undefined;
  const ageMs = ENTRY_TTL_MS - ttl;
  return { value, token, latencyMs: Number(latency), ageMs, waitedMs: Number(waited) + ageMs };
}

/** One caller's part in the order of a lock: first as a waiter, then as the holder. */
export class Turn {
  /** The commands that read the entry. `request()` takes their replies, or none to assume that there is no entry. */
  readonly reads: readonly Command[];
  /** The value of the lock's key while it is reserved for this caller. */
  readonly reservation: string;
  readonly #requests: Requests;
  readonly #lockKey: string;
  readonly #key: string;
  readonly #token: string;
  /** The last entry that this caller tried to write. */
  #written: string | undefined;
  /** When a handover becomes due, if this caller is the next in line. */
  #dueAt: number | undefined;
  #hasLostRace = false;
  #hasWaited = false;

  constructor(requests: Requests, lockKey: string, token: string) {
    this.#requests = requests;
    this.#lockKey = lockKey;
    this.#key = entryKeyOf(lockKey);
    this.#token = token;
    this.reads = [
      ["GET", this.#key],
      ["PTTL", this.#key],
    ];
    this.reservation = reservationFor(token);
  }

  /** The longest pause before the next poll. The next in line polls most often when its turn is due. */
  get maxPauseMs(): number {
    return this.#dueAt === undefined ? Infinity : Math.max(Math.abs(Date.now() - this.#dueAt), FIRST_RETRY_MS);
  }

  /** Becomes the next in line, unless an older waiter is. `waitedMs` ends, and `latencyMs` starts, when the poll was due. */
  async request(replies: readonly Reply[], waitedMs: number, latencyMs: number): Promise<void> {
    this.#hasWaited = true;
    const refusal = replies.find(isUnsupported);
    if (refusal) return warnOnce(`withLock() cannot serve waiters in order: ${(refusal as Error).message}`);
    const entry = entryOf(replies);
    const hasLostRace = this.#hasLostRace;
    this.#hasLostRace = false;
    if (entry?.token === this.#token) return;
    this.#dueAt = undefined;
    if (entry && entry.waitedMs + AGE_MARGIN_MS >= waitedMs) return;

    const latency = Math.min(Math.max(latencyMs, 0), MAX_LATENCY_MS);
    // The age is that at the write's arrival. Too low a figure would let a younger waiter replace the entry.
    const value = `${this.#token} ${Math.ceil(latency)} ${Math.ceil(Math.max(waitedMs, 0) + 2 * latency)}`;
    const overwrite: Command = ["SET", this.#key, value, "PX", ENTRY_TTL_MS];
    const conditional: Step = entry
      ? { key: this.#key, expected: entry.value, value, px: ENTRY_TTL_MS }
      : [...overwrite, "NX"];
    // A condition lets only one of many waiters write. But over a slow link, it would fail whenever nearer callers take turns.
    const isOvertaken = hasLostRace && waitedMs > 2 * (entry?.waitedMs ?? 0);
    this.#written = value;
    const [reply] = await this.#send([isOvertaken ? overwrite : conditional]);
    this.#hasLostRace = !reply;
    if (reply && !isErrorReply(reply)) this.#dueAt = Date.now() + sliceMs(latency);
  }

  /** Removes this caller's entry, and then any reservation that it has caused. Never rejects. */
  async leave(isHolder = false): Promise<void> {
    if (this.#written === undefined) return;
    const steps: Step[] = [{ key: this.#key, expected: this.#written }];
    if (!isHolder) steps.push({ key: this.#lockKey, expected: this.reservation });
    this.#written = this.#dueAt = undefined;
    await this.#send(steps);
  }

  /** Deletes the lock's key, or reserves it for the next in line. Returns whether it held this caller's token. */
  async release(heldMs: number): Promise<boolean> {
    const deletion = { key: this.#lockKey, expected: this.#token };
    // Among many waiters, another would take the lock between its deletion and the reservation. Looking first costs a
    // round trip, which is worth it after a long job that had to wait.
    if (this.#hasWaited && heldMs >= MIN_SLICE_MS) {
      const next = this.#nextOf(await this.#requests.send(this.reads, ONCE), heldMs);
      const reply = next && (await this.#reserve(next, deletion));
      if (next && !isErrorReply(reply)) return Boolean(reply);
    }
    const [reply, ...replies] = await this.#requests.sendWithReads([deletion], this.reads, ONCE);
    if (!checked([reply!])[0]) return false;
    const next = this.#nextOf(replies, heldMs);
    if (next) await this.#reserve(next).catch(() => {});
    return true;
  }

  /** Returns the entry of another waiter, if a handover is due. */
  #nextOf(replies: readonly Reply[], heldMs: number): Entry | undefined {
    const entry = entryOf(replies);
    if (!entry || entry.token === this.#token) return undefined;
    return Math.max(heldMs, entry.ageMs) >= sliceMs(entry.latencyMs) ? entry : undefined;
  }

  /** Writes a reservation in place of the `held` token, or else to the free key. Returns the reply to that write. */
  async #reserve(next: Entry, held?: Swap): Promise<Reply> {
    const value = reservationFor(next.token);
    const px = reservationMs(next.latencyMs);
    const write: Step = held ? { ...held, value, px } : ["SET", this.#lockKey, value, "NX", "PX", px];
    const shorten: Command = ["PEXPIRE", this.#key, px - ENTRY_LEAD_MS];
    const [reply, , current] = await this.#requests.send([write, shorten, ["GET", this.#key]], ONCE);
    // A waiter that left in between did not find the reservation.
    if (reply && textOf(current) !== next.value) await this.#send([{ key: this.#lockKey, expected: value }]);
    return reply ?? null;
  }

  /** If the database is unreachable, the next request for the lock itself reports it. */
  #send(steps: readonly Step[]): Promise<Reply[]> {
    return this.#requests.send(steps, { isRequired: true }).catch(() => []);
  }
}
