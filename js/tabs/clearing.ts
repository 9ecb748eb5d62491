// Logout as one tab sees it: asking for a wipe, and noticing that the database has been cleared, by whatever means.
//
// Each clearing starts a new generation, which is stored with the data, and a new term, which ends all links. A tab
// compares generations whenever it reaches a leader, so it also learns of what happened while it was frozen or away.
import type { Clears } from "../client/core/endpoint.js";
import type { Cleared } from "../database/store/attached.js";
import { later, soon } from "../engine/timers.js";
import { ClosedError, InterruptedError, StorageError } from "../errors/index.js";
import type { Member, User } from "./member.js";
import type { Place } from "./place.js";
import { type Generation, type Loss, newId } from "./protocol.js";

interface Wipe {
  /** The ID of the generation that it starts, by which this tab recognizes its success under any leader. */
  readonly id: string;
  readonly calledAt: number;
  resolve(): void;
  reject(error: unknown): void;
  /** Once the user has left the page, another attempt could erase a later session. */
  wasLeft?: boolean;
}

export class Clearing implements User, Clears {
  count = 0;
  readonly listeners = new Set<() => void>();
  readonly #member: Member;
  readonly #onCleared: ((event: Cleared) => void) | undefined;
  /** Undefined before the first leader, and empty while no leader has named a generation. */
  #known: string | undefined;
  #wipe: Wipe | undefined;
  #wiped: Promise<void> | undefined;
  #isClosed = false;

  /** It must become a user of the member before any endpoint, which would resend commands. */
  constructor(member: Member, onCleared: ((event: Cleared) => void) | undefined) {
    this.#member = member;
    this.#onCleared = onCleared;
    member.users.add(this);
  }

  /** Calls that overlap share one wipe. */
  wipe(): Promise<void> {
    if (this.#isClosed) return Promise.reject(new ClosedError("this client"));
    if (!this.#wipe) {
      this.#wiped = new Promise(
        (resolve, reject) => (this.#wipe = { id: newId(), calledAt: Date.now(), resolve, reject }),
      );
      if (this.#member.place) this.#ask(this.#member.place, this.#wipe!);
    }
    return this.#wiped!;
  }

  /** Resolves when no wipe is running. Its failure is reported to its caller. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#wiped?.catch(() => {});
  }

  #ask(place: Place, { id }: Wipe): void {
    if (place.wipe) place.wipe(id);
    else this.#member.takeOver().catch((error: unknown) => this.failed(error));
  }

  moved(place: Place): void {
    const { generation } = place;
    const { count } = this;
    this.#compare(generation, place);
    const wipe = this.#wipe;
    if (!wipe) return;
    // Another tab's wipe serves as well if the database was still empty when this one was called.
    const isCovered = this.count > count && wipe.calledAt < (generation!.emptyUntil ?? 0);
    if (generation && (generation.id === wipe.id || isCovered)) {
      if (generation.error !== undefined) return this.failed(new StorageError(generation.error));
      this.#wipe = undefined;
      wipe.resolve();
    } else if (wipe.wasLeft) this.failed(new InterruptedError("wipe", new Error("the page was left")));
    else this.#ask(place, wipe);
  }

  #compare(generation: Generation | undefined, { most }: Place): void {
    const known = this.#known;
    this.#known = generation?.id ?? known ?? "";
    if (!generation || generation.id === known) return;
    const report = () => this.#onCleared?.({ reason: generation.reason });
    if (known !== undefined) {
      this.count++;
      for (const listener of Array.from(this.listeners)) listener();
      soon(report);
    } else if (generation.reason === "unreadable" && this.#member.isLeader && most === Infinity) {
      // This tab has just discarded the store. The callback may want the client, which openShared() has yet to return.
      later(report, 0);
    }
  }

  lost(loss: Loss | undefined): void {
    if (this.#wipe && loss?.away) this.#wipe.wasLeft = true;
  }

  failed(error: unknown): void {
    this.#wipe?.reject(error);
    this.#wipe = undefined;
  }
}
