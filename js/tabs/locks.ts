// One tab's view of the Web Locks that protocol.ts describes, except for the queue in which it waits to lead.
import { FIRST_STALL_MS, withStallTimeout } from "../timing/stalls.js";
import { atMost } from "../timing/timeouts.js";
import { type Names, PROBE } from "./protocol.js";
import { unavailable } from "./unavailable.js";

/** Returns no locks if the query fails, as in a page that is being unloaded, or gets no response. A leader then steps down. */
async function query(): Promise<LockManagerSnapshot> {
  let snapshot: LockManagerSnapshot = {};
  const asking = navigator.locks.query().then(
    (found) => (snapshot = found),
    () => {},
  );
  await atMost(FIRST_STALL_MS, asking);
  return snapshot;
}

export class Locks {
  readonly #names: Names;
  readonly #id: string;
  #presence: AbortController | undefined;

  constructor(names: Names, id: string) {
    this.#names = names;
    this.#id = id;
  }

  /** Takes the lock that shows that this tab is there. Also resolves if {@link leave} comes first. */
  async arrive(): Promise<void> {
    const presence = (this.#presence = new AbortController());
    const { signal } = presence;
    const left = new Promise((resolve) => signal.addEventListener("abort", resolve));
    const granted = new Promise<void>((held, refused) => {
      navigator.locks.request(this.#names.member(this.#id), { signal }, () => (held(), left)).catch(refused);
    });
    try {
      await withStallTimeout("respond to the lock request", granted);
    } catch (error) {
      if (signal.aborted) return;
      presence.abort();
      throw unavailable("Web Locks", error);
    }
  }

  leave(): void {
    this.#presence?.abort();
  }

  /** Whether this tab holds the leader's lock. */
  async hasLead(): Promise<boolean> {
    const { held = [] } = await query();
    const clientOf = (name: string) => held.find((lock) => lock.name === name)?.clientId;
    const own = clientOf(this.#names.member(this.#id));
    return own !== undefined && clientOf(this.#names.lead) === own;
  }

  /** Whether a tab that has just spoken has another set of locks. One that has gone since looks the same. */
  async isForeign(member: string): Promise<boolean> {
    return (await this.members())?.has(member) === false;
  }

  /** Whether other tabs are waiting to lead. */
  async hasRivals(): Promise<boolean> {
    const { pending = [] } = await query();
    return pending.some(({ name }) => name === this.#names.lead);
  }

  /** The IDs of the tabs that are there, or undefined if that is unknown. */
  async members(): Promise<Set<string> | undefined> {
    const prefix = this.#names.member("");
    const names = (await query()).held?.map(({ name }) => name!);
    const own = names?.filter((name) => name.startsWith(prefix) && name !== this.#names.heir);
    return own && new Set(own.map((name) => name.slice(prefix.length)));
  }

  /** Runs `work` as the only tab that is about to replace a silent leader. */
  async asHeir(work: () => Promise<void>): Promise<void> {
    try {
      await navigator.locks.request(this.#names.heir, { signal: AbortSignal.timeout(3 * PROBE) }, work);
    } catch {
      // The previous heir was frozen itself.
      await navigator.locks.request(this.#names.heir, { steal: true }, work).catch(() => {});
    }
  }
}
