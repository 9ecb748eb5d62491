// Follows the life of the page: a tab gives leadership away when it is frozen, and leaves when the user does.
//
// Applications save their state in `pagehide` and `visibilitychange` listeners, which may run after ours. So `pagehide`
// only hands over the other tabs, and this one can write until the last of these events. It must leave then, because a
// page that holds a Web Lock cannot enter the back/forward cache.
import type { Visits } from "../client/core/endpoint.js";
import { whenLeft } from "../platform/hidden.js";
import { realTimer } from "../timing/timers.js";
import type { Member } from "./member.js";

export class Lifecycle implements Visits {
  count = 0;
  isAway = false;
  readonly #member: Member;
  readonly #listening = new AbortController();
  /** Set from `pagehide` until the tab has left. */
  #leaving: AbortController | undefined;

  constructor(member: Member) {
    this.#member = member;
    if (typeof document === "undefined") return;
    const { signal } = this;
    whenLeft(() => member.flush(), signal);
    addEventListener("pagehide", () => this.#beginLeaving(), { signal });
    document.addEventListener("freeze", () => (this.#leaving ? this.#leave() : member.rest()), { signal });
    // Capturing comes before the application's listeners, which may write.
    const first = { signal, capture: true };
    addEventListener("resume", () => this.#return(), first);
    addEventListener("pageshow", (event) => event.persisted && this.#return(), first);
    addEventListener("visibilitychange", () => this.isAway && !document.hidden && this.#return(), first);
  }

  /** Aborted by {@link close}. */
  get signal(): AbortSignal {
    return this.#listening.signal;
  }

  close(): void {
    this.#listening.abort();
    this.#leaving?.abort();
  }

  #beginLeaving(): void {
    if (this.#leaving || this.isAway) return;
    const { signal } = (this.#leaving = new AbortController());
    this.#member.beginLeaving();
    // A page that is already hidden gets no such event. It is frozen next, or destroyed together with its locks.
    addEventListener("visibilitychange", () => this.#leave(), { signal });
    realTimer(() => signal.aborted || this.#leave(), 0);
  }

  #leave(): void {
    this.#leaving?.abort();
    this.#leaving = undefined;
    this.count++;
    this.isAway = true;
    this.#member.leave();
  }

  #return(): void {
    if (this.#leaving) this.#leave();
    this.isAway = false;
    this.#member.wake();
  }
}
