// Logout as one tab sees it: asking for a wipe, and noticing that the database has been cleared, by whatever means.
//
// Each clearing starts a new generation, which is stored with the data, and a new term, which ends all links. A tab
// compares generations whenever it reaches a leader, so it also learns of what happened while it was frozen or away.
import type { Clears, StringValues } from "../client/core/endpoint.js";
import type { Cleared } from "../database/store/attached.js";
import { ClosedError, InterruptedError, StorageError, StorageTakenError } from "../errors/index.js";
import type { Storage } from "../storage/adapter.js";
import { realTimer, soon } from "../timing/timers.js";
import { unthrottledSleep } from "../timing/unthrottled.js";
import { type Erased, eraseShared } from "./eraser.js";
import type { Member, User } from "./member.js";
import type { Place } from "./place.js";
import { type Generation, type Loss, newId, SILENCE } from "./protocol.js";

/** A wipe that has found no leader in this many checks, about five seconds, erases the store itself. */
const MAX_LEADERLESS_CHECKS = 16;

/** Each tab that is opening the store can interrupt an erasure. */
const MAX_ERASURES = 8;

interface Wipe {
  /** The ID of the generation that it starts, by which this tab recognizes its success under any leader. */
  readonly id: string;
  readonly calledAt: number;
  resolve(): void;
  reject(error: unknown): void;
  /** Once the user has left the page, another attempt could erase a later session. */
  wasLeft?: boolean;
  /** The only generation that it may erase. */
  only: string | undefined;
  readonly seed: StringValues | undefined;
  /** How often this tab has tried to erase the store itself, and whether it is doing so now. */
  erasures: number;
  isErasing?: boolean;
}

export class Clearing implements User, Clears {
  count = 0;
  readonly listeners = new Set<() => void>();
  /** Whether the last leader that was heard is waiting for its engine or its data. */
  #isLeaderStarting = false;
  /** Generations that are known to have ended. Notices from different tabs arrive in any order. */
  readonly #past = new Set<string>();
  readonly #member: Member;
  readonly #storage: Storage;
  readonly #onCleared: ((event: Cleared) => void) | undefined;
  /** Undefined before the first leader, and empty while no leader has named a generation. */
  #known: string | undefined;
  #wipe: Wipe | undefined;
  #wiped: Promise<void> | undefined;
  #isClosed = false;

  /** It must become a user of the member before any endpoint, which would resend commands. */
  constructor(member: Member, storage: Storage, onCleared: ((event: Cleared) => void) | undefined) {
    this.#member = member;
    this.#storage = storage;
    this.#onCleared = onCleared;
    member.users.add(this);
  }

  get isWiping(): boolean {
    return this.#wipe !== undefined;
  }

  /** The ID of the current generation, once a leader has reported it. */
  get generation(): string | undefined {
    return this.#known;
  }

  hasEnded(generation: string): boolean {
    return this.#past.has(generation);
  }

  /** Takes the generation from a preview. Returns false if that is out of date. */
  adopt(generation: Generation | undefined): boolean {
    if (this.#past.has(generation?.id ?? "")) return false;
    this.#isLeaderStarting = true;
    this.#compare(generation);
    return true;
  }

  /** Calls that overlap share one wipe. */
  wipe(only?: string, seed?: StringValues): Promise<void> {
    if (this.#isClosed) return Promise.reject(new ClosedError("this client"));
    if (!this.#wipe) {
      this.#wiped = new Promise(
        (resolve, reject) =>
          (this.#wipe = { id: newId(), calledAt: Date.now(), only, seed, erasures: 0, resolve, reject }),
      );
      void this.#supervise(this.#wipe!);
      this.#member.place?.wipe(this.#wipe!.id);
    } else if (only === undefined) this.#wipe.only = undefined;
    return this.#wiped!;
  }

  wipeKnown(seed?: StringValues): Promise<void> {
    return this.wipe(this.#known, seed);
  }

  /** Erases the store from this tab if no leader is about to. */
  async #supervise(wipe: Wipe): Promise<void> {
    const member = this.#member;
    let checks = 0;
    while (this.#wipe === wipe && !wipe.wasLeft) {
      checks = member.place || member.isLeader ? 0 : checks + 1;
      const limit = member.awaitsEngine || this.#isLeaderStarting ? 0 : MAX_LEADERLESS_CHECKS;
      if (member.isJoined && checks > limit) await this.#erase(wipe);
      await unthrottledSleep(SILENCE);
    }
  }

  async #erase(wipe: Wipe): Promise<void> {
    if (wipe.isErasing) return;
    wipe.isErasing = true;
    const known = this.#known;
    const { id, only, seed } = wipe;
    try {
      const erased = await eraseShared(this.#member, this.#storage, { id, only, seed });
      const { previous, generation } = erased;
      if (this.#known === known || this.#known === previous) this.#compare(generation);
      // A call that has joined meanwhile also wants the later generation erased.
      if (this.#wipe === wipe && (generation.id === id || wipe.only === only)) {
        this.#wipe = undefined;
        wipe.resolve();
      }
      this.#member.erased(erased);
    } catch (error) {
      const mayRepeat = error instanceof StorageTakenError && ++wipe.erasures < MAX_ERASURES;
      if (this.#wipe === wipe && !mayRepeat) this.#reject(error);
    }
    wipe.isErasing = false;
    if (this.#wipe === wipe && this.#member.place) this.moved(this.#member.place);
  }

  /** Resolves when no wipe is running. Its failure is reported to its caller. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#wiped?.catch(() => {});
  }

  moved(place: Place): void {
    this.#isLeaderStarting = false;
    const { generation } = place;
    const { count } = this;
    this.#compare(generation, place.most);
    const wipe = this.#wipe;
    if (!wipe || wipe.isErasing) return;
    // Another tab's wipe serves as well if the database was still empty when this one was called.
    const isCovered = this.count > count && wipe.calledAt < (generation!.emptyUntil ?? 0);
    const isObsolete = wipe.only !== undefined && wipe.only !== this.#known;
    if (generation && (generation.id === wipe.id || isCovered || isObsolete)) {
      if (generation.error !== undefined) return this.#reject(new StorageError(generation.error));
      this.#wipe = undefined;
      wipe.resolve();
    } else if (wipe.wasLeft) this.#reject(new InterruptedError("wipe", new Error("the page was left")));
    else place.wipe(wipe.id);
  }

  #compare(generation: Generation | undefined, most = 0): void {
    const known = this.#known;
    this.#known = generation?.id ?? known ?? "";
    if (!generation || generation.id === known) return;
    const report = () => this.#onCleared?.({ reason: generation.reason });
    if (known !== undefined) {
      this.#past.add(known);
      this.count++;
      for (const listener of Array.from(this.listeners)) listener();
      soon(report);
    } else if (generation.reason === "unreadable" && this.#member.isLeader && most === Infinity) {
      // This tab has just discarded the store. The callback may want the client, which openShared() has yet to return.
      realTimer(report, 0);
    }
  }

  lost(loss: Loss | undefined): void {
    if (this.#wipe && loss?.away) this.#wipe.wasLeft = true;
  }

  erased({ previous, generation }: Erased): void {
    if (previous !== generation.id) this.#past.add(previous);
    // A notice that arrives late must not end a later generation.
    if (previous === this.#known && !this.#member.place) this.#compare(generation);
  }

  failed(error: unknown): void {
    if (this.#wipe?.wasLeft) this.#reject(error);
    else if (this.#wipe) void this.#erase(this.#wipe);
  }

  #reject(error: unknown): void {
    this.#wipe?.reject(error);
    this.#wipe = undefined;
  }
}
