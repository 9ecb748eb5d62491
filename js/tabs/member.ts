// One tab's part: it stands in the queue for leadership, is linked to the tab that leads meanwhile, and leads when its turn
// comes, or when the leader is silent and somebody here waits for it.
//
//   seeking --lead heard--> linked --lock granted, or silence: lock stolen--> leading --stolen, closed, frozen--> seeking
//
// Two tabs may believe for a moment that they lead: one that was frozen does not know better when it thaws. It makes sure before
// it answers anything (see `tenure.ts`), and what it might still write its store refuses.
import { ClosedError, StorageError } from "../errors/index.js";
import type { Candidate, Failure } from "./candidate.js";
import { openChannel } from "./channel.js";
import type { Erased } from "./eraser.js";
import { Link, type LinkOwner } from "./link.js";
import { Locks } from "./locks.js";
import type { Place } from "./place.js";
import {
  type Claim,
  type Loss,
  type Names,
  names,
  newId,
  type Notice,
  type Preview,
  PROBE,
  SILENCE,
  UNRESPONSIVE_MS,
  VERSION,
} from "./protocol.js";
import { Reign, type ReignOwner, shut } from "./reign.js";
import { afterUnthrottled as after, unthrottledSleep as delay, ifAwake } from "../timing/unthrottled.js";

/** Somebody in this tab who has sessions where the commands are run. */
export interface User {
  /** The place is gone, with the sessions there. */
  lost(loss: Loss | undefined): void;
  /** There is a place. */
  moved(place: Place): void;
  /** There can be none for now. */
  failed(error: unknown): void;
  /** The lost places with writes whose outcome the next leader has to tell. */
  undecided?(): string[];
  /** A tab has wiped the store without an engine. */
  erased?(erased: Erased): void;
  /** A leader that is not ready has read the store. Undefined means that this tab may miss changes from now on. */
  previewed?(preview: Preview | undefined): void;
  /** Another tab has said something to all. */
  heard?(notice: Notice): void;
}

type Lead = Extract<Notice, { say: "lead" }>;

/** An erasure names no version, and never becomes ready. */
const isCompatible = ({ version, ready }: Lead): boolean => (version === undefined ? !ready : version === VERSION);

const INCOMPATIBLE = "another tab runs an incompatible version of Cachelet. Reload all tabs of this site";

/** The loss of a tab that went away itself: by its return nobody may remember its commands. */
const AWAY: Loss = { taken: Infinity, clean: false, away: true };

/** The same, of a tab that led and had given all replies. */
const CLEAN: Loss = { ...AWAY, clean: true };

/** How long last words may be on their way, in milliseconds. */
const GRACE = 15;

/** A tab, or a worker, that shares a keyspace. */
export class Member implements LinkOwner, ReignOwner {
  readonly names: Names;
  readonly id = newId();
  readonly locks: Locks;
  readonly users = new Set<User>();
  place: Place | undefined;
  summaryKeys: readonly string[] = [];
  readonly #isLazy: boolean;
  readonly #name: string;
  readonly #candidate: Candidate;
  #channel: BroadcastChannel | undefined;
  #queue: AbortController | undefined;
  #link: Link | undefined;
  #reign: Reign | undefined;
  /** A reign that has ended in favor of a tab with another set of locks, and still holds its lock. */
  #parked: Reign | undefined;
  /** When a leader was last heard of, and whether one ever was. */
  #heardAt = -Infinity;
  #knewOne = false;
  /** Whether the last leader said goodbye, and no other has been heard since. */
  #isVacant = false;
  #isSuspecting = false;
  /** Identifies the latest search for a leader, which replaces earlier ones. */
  #search = 0;
  /** Set while this tab stays out of the queue, because its attempt to lead has failed. */
  #failure: Failure | undefined;
  #failedAt = 0;
  #count = 0;
  /** Stores that are being opened or given back. */
  readonly #unsettled = new Set<Promise<void>>();
  /** An announcement that came before this tab could ask for a link. */
  #early: Lead | undefined;

  constructor(name: string, candidate: Candidate, isLazy: boolean) {
    this.#isLazy = isLazy;
    this.#name = name;
    this.names = names(name);
    this.#candidate = candidate;
    this.locks = new Locks(this.names, this.id);
  }

  /** Whether this tab leads. */
  get isLeader(): boolean {
    return this.#reign?.instance !== undefined;
  }

  /** Whether this tab is known to wait for its own engine, rather than for its store or for another tab. */
  get awaitsEngine(): boolean {
    return this.#reign ? !this.#reign.code : this.#failure?.lacksEngine === true && this.#heardAt <= this.#failedAt;
  }

  /** Whether it takes part: it does not while its page is frozen or hidden away for later. */
  get isJoined(): boolean {
    return this.#channel !== undefined;
  }

  /** The number that {@link count} returns next. */
  get nextNumber(): number {
    return this.#count + 1;
  }

  count(): number {
    return ++this.#count;
  }

  /** Resolves with the place as soon as there is one. */
  reached(): Promise<Place> {
    if (this.place) return Promise.resolve(this.place);
    return new Promise((resolve, reject) => {
      const user: User = {
        lost() {},
        moved: (place) => (this.users.delete(user), resolve(place)),
        failed: (error) => (this.users.delete(user), reject(error)),
      };
      this.users.add(user);
    });
  }

  /** Takes part. */
  async join(): Promise<void> {
    if (this.#channel) return;
    const channel = openChannel(this.names.lead);
    this.#channel = channel;
    channel.onmessage = ({ data }: MessageEvent<Notice>) => this.#hear(data);
    this.#early = undefined;
    this.heard();
    this.say({ say: "who" });
    while (this.#channel === channel) {
      try {
        await this.locks.arrive();
        break;
      } catch (error) {
        // This rejects openShared(). A page that has returned keeps trying, and its commands reject meanwhile.
        this.#fail(error);
        await delay(SILENCE);
      }
    }
    if (this.#channel !== channel) return;
    this.#isHome = true;
    this.#stand();
    if (this.#early) this.#follow(this.#early);
    this.#seek();
  }

  /** Its own lock is held: a leader that is asked for a link before would take it for one that is gone. */
  #isHome = false;

  /** Stops serving other tabs and waiting to lead. This tab's writes are still sent or stored, until {@link leave}. */
  beginLeaving(): void {
    this.#withdraw();
    this.#reign?.beginLeaving();
    this.#link?.beginLeaving();
  }

  /** Takes part no more: the leader gives leadership away, at once. */
  leave(): void {
    const channel = this.#channel;
    if (!channel) return;
    this.#preview(undefined);
    this.#withdraw();
    const reign = this.#reign;
    if (reign) this.#end(reign, reign.leave() ? CLEAN : AWAY);
    else this.#unlink(AWAY, true);
    // Also for those who wait to learn of an earlier loss: by then nobody may know.
    for (const user of [...this.users]) user.lost(AWAY);
    this.#channel = undefined;
    channel.onmessage = null;
    channel.close();
    this.#isHome = false;
    this.locks.leave();
  }

  /** The page is about to be frozen: leadership is given away, and not taken. A link stays: what comes is heard at the thaw. */
  rest(): void {
    const reign = this.#reign;
    this.#link?.lease.end();
    this.#preview(undefined);
    this.#withdraw();
    // This tab keeps its own lock, so the next leaders remember which of its writes are stored.
    if (reign) this.#end(reign, { taken: Infinity, clean: reign.leave() });
  }

  /** Stops waiting for leadership. */
  #withdraw(): void {
    this.#queue?.abort();
    this.#parked?.release();
    this.#queue = this.#parked = this.#failure = undefined;
  }

  /** The page is back. */
  wake(): void {
    if (!this.#channel) void this.join();
    else if (!this.#reign && !this.#queue) {
      this.#stand();
      this.heard();
      this.#seek();
    }
  }

  /** Makes durable what can be without waiting. */
  flush(): void {
    this.#reign?.instance?.persistence?.flushEagerly();
  }

  #settling(work: Promise<void>): void {
    this.#unsettled.add(work);
    void work.finally(() => this.#unsettled.delete(work));
  }

  /** Takes part no more, once all is durable: what this tab had open others can open then. */
  async close(): Promise<void> {
    const reign = this.#reign;
    try {
      await reign?.close(() => this.leave());
    } finally {
      this.leave();
      this.#fail(new ClosedError("this client"));
      while (this.#unsettled.size > 0) await Promise.all(this.#unsettled);
    }
  }

  say(notice: Notice): void {
    this.#channel?.postMessage(notice);
  }

  #hear(notice: Notice): void {
    if (notice) for (const user of [...this.users]) user.heard?.(notice);
    const reign = this.#reign;
    switch (notice?.say) {
      case "who":
        if (reign)
          ifAwake(() => reign.tenure.enter(() => reign === this.#reign && !reign.isLeaving && this.#announce(reign)));
        return;
      case "join":
        if (reign && notice.term === reign.term && notice.version === VERSION)
          reign.tenure.enter(
            () => reign === this.#reign && reign.host?.join(notice.member, notice.link, notice.undecided),
          );
        return;
      case "erased":
        return this.erased(notice);
      case "yield":
        if (reign && notice.term === reign.term) reign.stepDown();
        return;
      case "lead":
        this.heard();
        this.#knewOne = true;
        // Another's lead: it stole this one's lock, as will be known at once.
        if (reign) return this.#compete(reign, notice.claim);
        if (this.#link && this.#link.term !== notice.term) this.#unlink(undefined, false);
        if (this.#isHome) this.#follow(notice);
        else this.#early = notice;
    }
  }

  /** Reports the outcome of an erasure by any tab. */
  erased(erased: Erased): void {
    for (const user of [...this.users]) user.erased?.(erased);
  }

  #preview(preview: Preview | undefined): void {
    for (const user of [...this.users]) user.previewed?.(preview);
  }

  #compete(reign: Reign, claim: Claim | undefined): void {
    const own = reign.claim;
    const isLater = claim && (claim.at === own.at ? claim.member > own.member : claim.at > own.at);
    reign.tenure.doubt(isLater ? claim.member : undefined);
    // The other tab has to hear of this one in order to give way.
    if (claim && !isLater) reign.tenure.enter(() => reign === this.#reign && this.#announce(reign));
  }

  #follow(notice: Lead): void {
    if (!isCompatible(notice)) {
      this.#preview(undefined);
      return this.#fail(new StorageError(INCOMPATIBLE));
    }
    const own = this.#candidate.store;
    const { term, ready, store } = notice;
    if (!ready) {
      if (notice.preview && store === own) this.#preview(notice.preview);
      return;
    }
    if (store !== own)
      return this.#fail(
        new StorageError(
          `openShared("${this.#name}") cannot use ${own}, because another tab shares that name with ${store}. Give each store its own name`,
        ),
      );
    if (notice.isSlim && this.#queue && this.#candidate.mayOutrankSlim) return void this.#challenge(notice);
    if (this.#link) return;
    this.#link = new Link(this, term);
    this.say({ say: "join", term, member: this.id, link: this.#link.id, undecided: this.#undecided(), version: VERSION });
  }

  #undecided(): string[] {
    return [...this.users].flatMap((user) => user.undecided?.() ?? []);
  }

  /** Asks a slim leader to step down. This tab's commands wait meanwhile, because that leader may not know them. */
  async #challenge({ term, claim }: Lead): Promise<void> {
    if (!(await this.#candidate.outranksSlim())) return this.say({ say: "who" });
    // A leader with another set of locks would only hand over to its own queue.
    if (!(await this.locks.isForeign(claim.member))) this.say({ say: "yield", term });
    else if (this.#queue && !this.#queue.signal.aborted && !this.#reign) this.#steal();
  }

  #fail(error: unknown): void {
    for (const user of [...this.users]) user.failed(error);
  }

  #announce({ term, host, isSlim, claim, preview }: Reign): void {
    this.say({
      say: "lead",
      term,
      ready: host !== undefined,
      version: VERSION,
      oldestFollower: VERSION,
      isSlim,
      claim,
      preview,
      store: this.#candidate.store,
    });
  }

  heard(): void {
    this.#heardAt = performance.now();
    this.#isVacant = false;
  }

  linked(link: Link): void {
    if (link !== this.#link) return;
    this.#candidate.followed();
    this.#move(link);
  }

  left(link: Link, loss: Loss): void {
    if (link !== this.#link) return;
    this.#isVacant = true;
    this.#unlink(loss, false);
  }

  silent(link: Link): void {
    if (link === this.#link) void this.#suspect();
  }

  #unlink(loss: Loss | undefined, leave: boolean): void {
    const link = this.#link;
    if (!link) return;
    this.#link = undefined;
    link.drop(leave);
    this.#lose(loss);
    if (!leave) this.#seek();
  }

  #lose(loss: Loss | undefined): void {
    if (!this.place) return;
    this.place = undefined;
    for (const user of [...this.users]) user.lost(loss);
  }

  #move(place: Place): void {
    this.place = place;
    for (const user of [...this.users]) if (this.place === place) user.moved(place);
  }

  /** Looks for a leader until there is one. */
  #seek(): void {
    this.say({ say: "who" });
    const search = ++this.#search;
    after(SILENCE, () => {
      if (search !== this.#search || !this.#channel || this.#link || this.#reign) return;
      if (performance.now() - this.#heardAt > (this.#isVacant ? SILENCE : UNRESPONSIVE_MS)) void this.#suspect();
      this.#seek();
    });
  }

  /** Stands in the queue for leadership. */
  #stand(): void {
    this.#queue = new AbortController();
    void this.#claim({ signal: this.#queue.signal });
  }

  /** The leader is silent: asks once more, as the only one who does, and takes its place. */
  async #suspect(): Promise<void> {
    if (this.#isSuspecting || this.#reign || !this.#channel) return;
    this.#isSuspecting = true;
    const act = async () => {
      const asked = performance.now();
      this.say({ say: "who" });
      await delay(PROBE);
      if (this.#heardAt > asked || this.#reign || !this.#channel) return;
      if (!this.#failure?.lacksEngine) return this.#steal();
      const { error } = this.#failure;
      this.#unlink(undefined, true);
      this.#fail(error);
    };
    await this.locks.asHeir(act);
    this.#isSuspecting = false;
  }

  #steal(): void {
    // From here on nothing counts that it may still say.
    this.#unlink(undefined, false);
    this.#queue?.abort();
    this.#parked = undefined;
    // It has the lock before the next heir can ask, and answers.
    void this.#claim({ steal: true });
  }

  async #claim(options: LockOptions): Promise<void> {
    let reign: Reign | undefined;
    try {
      await navigator.locks.request(this.names.lead, options, () => {
        if (!this.#channel || this.#reign) return;
        reign = new Reign(this);
        this.#reign = reign;
        this.#settling(this.#rule(reign, options.steal ?? false));
        return reign.released;
      });
    } catch {
      // Stolen, or not wanted any more.
      if (reign && reign === this.#parked) {
        this.#parked = undefined;
        this.#stand();
      } else if (reign) this.depose(reign);
    }
  }

  async #rule(reign: Reign, steal: boolean): Promise<void> {
    const takeOver = steal || this.#knewOne;
    this.#failure = undefined;
    this.#announce(reign);
    // Locks and channels keep no order between them: the last words of the one before may be on their way.
    if (this.#link) await delay(GRACE);
    this.#unlink(undefined, true);
    if (this.#reign !== reign) return;
    const previewed = (preview: Preview): void => {
      if (this.#reign !== reign || reign.instance) return;
      reign.preview = preview;
      this.#announce(reign);
      this.#preview(preview);
    };
    const opened = await this.#candidate.open(reign, this.locks, takeOver, this.#isLazy ? previewed : undefined);
    if ("error" in opened) {
      if (this.#reign !== reign) return;
      this.#end(reign, undefined);
      if (!opened.isPassed) this.#fail(opened.error);
      return void this.#standBack(opened);
    }
    const { instance } = opened;
    if (this.#reign !== reign) return shut(instance);
    const { onLost } = instance.door;
    instance.door.onLost = () => {
      // The engine can no longer be asked for its held replies.
      reign.outputs.isLossy = true;
      this.depose(reign);
      onLost?.();
    };
    instance.onShutdown = () => {
      this.leave();
      void this.join();
    };
    reign.begin(instance, takeOver);
  }

  /** Lets other tabs lead before this one queues again. */
  async #standBack(failure: Failure): Promise<void> {
    this.#failure = failure;
    this.heard();
    this.#failedAt = this.#heardAt;
    this.#seek();
    await failure.retry;
    if (this.#failure !== failure) return;
    this.#failure = undefined;
    if (this.#channel && !this.#reign) this.#stand();
  }

  suspended(reign: Reign, loss?: Loss): void {
    if (this.#reign !== reign) return;
    this.#lose(loss);
    this.#announce(reign);
  }

  ready(reign: Reign): void {
    if (this.#reign !== reign) return;
    const place = reign.serve();
    this.#announce(reign);
    // Which of this tab's earlier writes are stored is known only after loading.
    const needsOutcomes = place !== this.place && reign.taken.retain(this.id, this.#undecided());
    if (place !== this.place && !(needsOutcomes && reign.isLoading)) this.#move(place);
  }

  /** This tab leads no more, and stands in the queue again. */
  depose(reign: Reign, loss?: Loss, keepsLock = false): void {
    if (this.#reign !== reign) return;
    this.#knewOne = true;
    if (keepsLock) [this.#parked, this.#queue] = [reign, new AbortController()];
    this.#end(reign, loss);
    if (!this.#channel) return;
    this.#seek();
    if (!keepsLock) this.#stand();
  }

  #end(reign: Reign, loss: Loss | undefined): void {
    this.#reign = undefined;
    this.#lose(loss);
    this.#settling(reign.end());
    if (reign !== this.#parked) reign.release();
  }
}

/** The error of those who need what this platform lacks. */
export function requireTabs(): void {
  const { navigator, BroadcastChannel } = globalThis as Partial<typeof globalThis>;
  if (!navigator?.locks || !BroadcastChannel)
    throw new StorageError(
      "openShared() requires Web Locks and BroadcastChannel. Serve the page over HTTPS or from localhost",
    );
}
