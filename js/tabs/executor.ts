// The main session of a shared client. In a follower it caches replies, which CLIENT TRACKING and a lease keep current.
import type { ClientTraits } from "../client/backend.js";
import type { Args, Visits } from "../client/core/endpoint.js";
import { SessionExecutor } from "../client/core/executor.js";
import { Pool } from "../client/core/pool.js";
import { cacheId, ReplyCache } from "../client/core/reply-cache.js";
import type { Limits } from "../client/core/reply-store.js";
import { copyOf } from "../client/core/cacheable.js";
import { Session } from "../client/core/session.js";
import { word } from "../client/marks.js";
import type { Reply } from "../resp/codec.js";
import { TabEndpoint } from "./endpoint.js";
import type { Lease } from "./lease.js";
import type { Member } from "./member.js";
import { rethrow } from "../client/caller-stack.js";

/** Maps have no prototype, as in an uncached reply. */
const copy = (reply: Reply): Reply => copyOf(reply, null);

interface Tracking {
  /** False once the application has taken over the session's tracking. */
  isWanted: boolean;
  /** Set while the leader reports changes on the current connection. */
  lease?: Lease | undefined;
}

/** The parts of a tab that its client builds on. */
export interface Tab {
  readonly member: Member;
  readonly traits: TabEndpoint["traits"];
  readonly visits: Visits;
  readonly limits: Required<Limits>;
  close(): Promise<void>;
}

export const openExecutor = ({ member, traits, visits, limits, close }: Tab): TabExecutor =>
  new TabExecutor(new Pool(new TabEndpoint(member, traits, visits)), member, new ReplyCache(limits), close);

export class TabExecutor extends SessionExecutor {
  protected override readonly closesEndpoint = true;
  readonly #cache: ReplyCache;
  readonly #tracking: Tracking;

  constructor(pool: Pool, member: Member, cache: ReplyCache, onClose: () => Promise<void>) {
    const tracking: Tracking = { isWanted: cache.limits.maxEntries > 0 };
    const session = new Session(pool.endpoint, "shared", undefined, {
      // A write in `pagehide` cannot wait for a handshake.
      staysConnected: true,
      get setup() {
        return tracking.isWanted && member.place?.lease ? ["CLIENT", "TRACKING", "ON"] : undefined;
      },
      acceptSetup(reply) {
        if (reply === "OK" && tracking.isWanted) tracking.lease = member.place?.lease;
        return true;
      },
      disconnected() {
        tracking.lease = undefined;
        cache.clear();
      },
      push: (items) => cache.applyPush(items),
    });
    super(pool, session, () => (session.close(), onClose()));
    this.#cache = cache;
    this.#tracking = tracking;
  }

  /** `isCached` is missing where nothing is cached, because its presence makes other layers send more requests. */
  override get traits(): ClientTraits {
    return Object.defineProperty({ ...super.traits }, "isCached", {
      get: () => this.#tracking.lease && ((key: string) => this.#cache.hasString(key)),
    });
  }

  override run(args: Args, binary: boolean): Promise<Reply> {
    const { lease } = this.#tracking;
    const id = lease && this.isSettled ? cacheId(args, binary) : undefined;
    if (id === undefined) return super.run(args, binary);
    const cached = this.#cache.find(id);
    if (cached && this.#isCurrent(lease!)) return cached.then(copy, rethrow);
    // A lease delays other tabs' writes, so it is requested only for a read that has proved to repeat.
    const confirm = cached && lease!.renew();
    const send = (commands: Args[]) => {
      const replies = super.request(commands, false, binary);
      return confirm ? replies.then((result) => (confirm(), result)) : replies;
    };
    return this.#cache.fetch(id, args, send).then(copy, rethrow);
  }

  /** A write that this tab made earlier in this tick ends the lease when it is sent. */
  #isCurrent(lease: Lease): boolean {
    if (lease.isValid) this.pool.flush();
    return lease.isValid;
  }

  override request(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[]> {
    for (const args of commands) {
      const name = word(args[0]);
      if (name === "reset" || (name === "client" && word(args[1]) === "tracking")) this.#stopTracking();
      // Cached replies belong to one database and one user.
      else if (name === "select" || name === "auth" || name === "hello") this.#cache.clear();
    }
    return super.request(commands, atomic, binary);
  }

  #stopTracking(): void {
    const tracking = this.#tracking;
    // Inside MULTI, this would add a reply to the application's transaction.
    if (tracking.lease && !this.session.state.queued)
      super.request([["CLIENT", "TRACKING", "OFF"]], false, false).catch(() => {});
    tracking.isWanted = false;
    tracking.lease = undefined;
    this.#cache.clear();
  }
}
