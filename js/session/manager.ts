// Follows the session in one tab, and starts and ends it for all of them.
//
// Every session begins and ends with wipe(), so one generation of the database holds at most one session. A tab ends
// its Scope as soon as it learns of a new generation. Timers only make a tab look at the clock: whether a session has
// expired is always decided by a read from the leader. Without an engine, it is decided by the store's summary, which
// is checked again as part of the erasure.
import { createCache } from "../cache/index.js";
import { traitsOf } from "../client/backend.js";
import type { EndpointTraits, StartupAccess, StringValues } from "../client/core/endpoint.js";
import { SESSIONS } from "../client/tracking-access.js";
import { ClosedError } from "../errors/index.js";
import type { AsyncClient } from "../index.js";
import { encodeValue } from "../serializer/readable.js";
import { isEqual } from "../live/equal.js";
import { feedOf } from "../live/feed.js";
import { atMost } from "../timing/timeouts.js";
import { timer } from "../timing/timers.js";
import { clearPendingActivity, PENDING_PREFIX, pendingActivity, setPendingActivity } from "./activity.js";
import { checkSignIn, lifetimeOf, warningMs } from "./options.js";
import { readContents } from "./reader.js";
import { ACTIVITY_KEY, expiryOf, REASON_KEY, RECORD_KEY, STATE_KEYS, type Stored, TAB_PREFIX } from "./record.js";
import { clearsOf, Scope } from "./scope.js";
import type { Session, Sessions, SessionsOptions, SessionState, SignInOptions } from "./types.js";

const ACTIVITY_EVENTS = ["pointerdown", "keydown", "wheel"];

/** Activity is stored at least this often while it continues. */
const MAX_ACTIVITY_INTERVAL_MS = 5_000;

/** Timers stop while a device sleeps, so one long timer would miss the deadline. */
const CLOCK_INTERVAL_MS = 1_000;

const RETRY_MS = 1_000;

/** A reply that took longer may have waited in a frozen tab, while another user signed in. */
const MAX_REPLY_AGE_MS = 1_000;

/** How long a sign-out waits for a command that it can do without. There may be no engine to run it. */
const OPTIONAL_REPLY_MS = 2_000;

/** How long an interrupted sign-in waits to learn why the database was wiped. A plain wipe() never says. */
const WIPE_OUTCOME_MS = 2_000;

const MAX_SIGN_IN_ATTEMPTS = 8;

interface Current<Data> {
  readonly session: Session<Data>;
  readonly scope: Scope;
  stored: Stored;
  /** The expiry time for which `onWarning` was last called. */
  warnedOf?: number;
  isExtending?: boolean;
}

const reasonSeed = (reason: string | undefined): StringValues => (reason === undefined ? {} : { [REASON_KEY]: reason });

const superseded = (): Error =>
  new ClosedError("the user's session", new Error("it ended or was replaced while signing in"));

function ignoreInterruption(error: unknown): undefined {
  if ((error as Error | undefined)?.name !== "InterruptedError") throw error;
}

/** An application's callback must not disturb the other callbacks, or the erasure that follows. */
function callSafely(callback: () => void): void {
  try {
    callback();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}

export class SessionManager<Data> implements Sessions<Data> {
  readonly #db: AsyncClient & { wipe(): Promise<void> };
  /** A connection of its own has no read cache, and is not affected by the application's SELECT or MULTI. */
  readonly #client: AsyncClient;
  readonly #startup: StartupAccess | undefined;
  readonly #options: SessionsOptions;
  readonly #tabId: string;
  readonly #subscribers = new Set<{ listener: (state: SessionState<Data>) => void }>();
  readonly #open = new AbortController();
  #current: Current<Data> | undefined;
  /** The session that ended last. If it is read again, its wipe has not finished or has failed. */
  #ended: { id: string | undefined; reason: string | undefined } | undefined;
  /** Set if the store may still hold a session that has ended. `generation` counts the clearings before that wipe. */
  #failedWipe: { generation: number } | undefined;
  /** Shared by consecutive sign-ins of one user in this tab. A sign-out or another user's sign-in supersedes them. */
  #intent: { user: string } | undefined;
  #wiping: Promise<void> | undefined;
  /** The last session that this tab has erased. */
  #erasedId: string | undefined;
  #endReason: string | undefined;
  /** Set from the moment the page is frozen or cached, until it has returned and read the session again. */
  #absence: { isOver: boolean } | undefined;
  #confirming: Promise<void> | undefined;
  #state!: SessionState<Data>;
  #publishedText: string | undefined;
  #cancelClock = () => {};
  #cancelRetry = () => {};

  constructor(db: AsyncClient & { wipe(): Promise<void> }, options: SessionsOptions, tabId: string) {
    this.#db = db;
    this.#client = db.client();
    this.#startup = (traitsOf(db) as EndpointTraits).startup;
    this.#options = options;
    this.#tabId = tabId;
    this.#publish();
  }

  async start(): Promise<void> {
    const subscriptions = this.#db[SESSIONS]()?.subscriptions;
    if (!subscriptions) throw new ClosedError();
    // Closing the database ends its subscriptions, and so this manager.
    const registration = { unsubscribe: this.close };
    subscriptions.add(registration);
    const feed = feedOf(this.#db);
    const stops = STATE_KEYS.map((key) => feed.follow(key, () => this.#readSoon()));
    if (this.#startup) stops.push(this.#startup.watch(STATE_KEYS, () => this.#readSoon()));
    stops.push(feed.whenCleared(() => this.#end(undefined)));
    this.#open.signal.addEventListener("abort", () => {
      subscriptions.delete(registration);
      for (const stop of stops) stop();
    });
    if (typeof document !== "undefined") this.#followPage();
    await this.#read();
  }

  readonly get = (): SessionState<Data> => this.#state;

  readonly subscribe = (listener: (state: SessionState<Data>) => void): (() => void) => {
    const subscriber = { listener };
    this.#subscribers.add(subscriber);
    callSafely(() => listener(this.#state));
    return () => void this.#subscribers.delete(subscriber);
  };

  readonly signIn = async (user: string, options: SignInOptions<Data> = {}): Promise<Session<Data>> => {
    checkSignIn(user, options);
    const fields = { user, ...lifetimeOf(this.#options, options), data: options.data };
    // Data that cannot be serialized must fail before anything is erased.
    if (options.data !== undefined) encodeValue(options.data);
    if (this.#intent?.user !== user) this.#intent = { user };
    const intent = this.#intent;
    await this.#read();
    for (let attempt = 0; attempt < MAX_SIGN_IN_ATTEMPTS && intent === this.#intent; attempt++) {
      const previous = this.#current;
      if (previous?.session.user === user) {
        if (await this.#untilCleared(this.#continue(previous, options.data))) return previous.session;
        if (intent !== this.#intent) break;
        if (previous !== this.#current) await this.#checkSuccessor(user);
        continue;
      }
      const id = crypto.randomUUID();
      const wasCreated = await this.#create({ ...fields, id });
      await this.#read();
      const session = this.#current?.session;
      if (session?.id === id) return session;
      if (wasCreated && session && session.user !== user) break;
    }
    throw superseded();
  };

  readonly close = (): void => {
    if (this.#open.signal.aborted) return;
    this.#open.abort(new ClosedError("this session manager"));
    this.#cancelRetry();
    this.#end(undefined);
    void this.#client.close();
  };

  /** Erases the database and stores a new session. Returns false if another tab has interfered. */
  async #create(record: Omit<Stored["record"], "startedAt">): Promise<boolean> {
    const intent = this.#intent;
    const keysAt = (startedAt: number) => ({
      [RECORD_KEY]: encodeValue({ ...record, startedAt }),
      [ACTIVITY_KEY]: String(startedAt),
    });
    if (this.#startup?.values) {
      // After a failure, the wipe below ends the previous session, reports the error and keeps trying.
      const outcome = await this.#startup.replace(keysAt(Date.now())).catch(() => "unavailable");
      if (outcome !== "unavailable") return outcome === "replaced";
    }
    if (intent !== this.#intent) throw superseded();
    await this.#erase(undefined);
    if (intent !== this.#intent) throw superseded();
    const clears = clearsOf(this.#db)!;
    const generation = clears.count;
    // If two tabs sign in after the same wipe, only one creates the record. The other starts over.
    const create = ["MSETNX", ...Object.entries(keysAt(Date.now())).flat()];
    const creating = this.#startup?.runEarly(create) ?? this.#client.call(...create);
    const wasCreated = await this.#untilCleared(creating.catch(ignoreInterruption));
    if (generation !== clears.count) {
      // A reason from before this sign-in says nothing about that wipe.
      this.#endReason = undefined;
      this.#publish();
      await this.#checkSuccessor(record.user);
    }
    return Boolean(wasCreated);
  }

  /** Resolves with undefined as soon as the database is cleared, even if `work` is waiting for an engine. */
  #untilCleared<T>(work: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      const stop = feedOf(this.#db).whenCleared(() => resolve(undefined));
      void work.then(resolve, reject).finally(stop);
    });
  }

  /** Rejects a sign-in that a wipe has interrupted, unless the cause was expiry or a sign-in of the same user. */
  async #checkSuccessor(user: string): Promise<void> {
    let mayRetry = false;
    const { promise: known, resolve } = Promise.withResolvers<void>();
    const stop = this.subscribe(({ session, endReason }) => {
      mayRetry = session ? session.user === user : endReason === "idle" || endReason === "absolute";
      if (session || endReason !== undefined) resolve();
    });
    this.#readSoon();
    await atMost(WIPE_OUTCOME_MS, known);
    stop();
    if (!mayRetry) throw superseded();
  }

  /** Signs the current user in again. Returns false if the session changed or ended meanwhile. */
  async #continue(current: Current<Data>, data: Data | undefined): Promise<boolean> {
    const { record, text } = current.stored;
    const replacement = data === undefined ? text : encodeValue({ ...record, data });
    const isStored =
      replacement === text ||
      (await this.#client.set(RECORD_KEY, replacement, { ifeq: text }).catch(ignoreInterruption));
    await this.#extend(current);
    return Boolean(isStored) && current === this.#current;
  }

  #followPage(): void {
    const options = { signal: this.#open.signal, capture: true, passive: true };
    const leave = () => {
      this.#absence = { isOver: false };
      this.#publish();
    };
    const comeBack = () => {
      if (this.#absence) this.#absence.isOver = true;
      this.#readSoon();
    };
    for (const type of this.#options.activityEvents ?? ACTIVITY_EVENTS)
      addEventListener(type, () => this.#noteActivity(), options);
    addEventListener(
      "storage",
      ({ key }) => key?.startsWith(PENDING_PREFIX) && this.#startup?.values && this.#readSoon(),
      options,
    );
    addEventListener("pagehide", (event) => event.persisted && leave(), options);
    addEventListener("pageshow", (event) => event.persisted && comeBack(), options);
    document.addEventListener("freeze", leave, options);
    document.addEventListener("resume", comeBack, options);
    document.addEventListener("visibilitychange", () => this.#checkClock(), options);
  }

  /** Reads the session, and erases it if it has expired. */
  async #read(mayBeOld = true): Promise<void> {
    this.#open.signal.throwIfAborted();
    const clears = clearsOf(this.#db)!;
    const [generation, askedAt] = [clears.count, Date.now()];
    const absence = this.#absence?.isOver ? this.#absence : undefined;
    const { stored, isCorrupt, endReason, summary } = await readContents(this.#client, this.#startup);
    this.#open.signal.throwIfAborted();
    // An engine that arrives during an erasure may still report the old session. A second wipe could hit the next one.
    if (this.#startup?.replacing) return this.#startup.replacing.then(() => this.#read());
    if (generation !== clears.count || (summary && summary !== this.#startup!.values)) return this.#read();

    const expiry = stored && expiryOf(stored);
    const hasEnded = stored && stored.record.id === this.#ended?.id;
    const isExpired = expiry && expiry.expiresAt <= Date.now();
    // The record was deleted or evicted, and the user's other keys may remain.
    const isLost = isCorrupt || (this.#current && this.#current.session.id !== stored?.record.id);
    if (hasEnded || isExpired || isLost) {
      if (mayBeOld && Date.now() - askedAt > MAX_REPLY_AGE_MS) return this.#read(false);
      // Another tab may have extended the session while the reply was on its way.
      if (!hasEnded && isExpired && askedAt < expiry.expiresAt) return this.#read();
      const reason = isExpired && !hasEnded ? expiry.reason : hasEnded ? this.#ended?.reason : undefined;
      if (!summary || hasEnded) return this.#erase(reason, stored?.record.id, summary !== undefined);
      const outcome = await this.#startup!.replace(reasonSeed(reason));
      if (stored && outcome === "replaced") clearPendingActivity(stored.record.id);
      return this.#read();
    }

    if (absence === this.#absence) this.#absence = undefined;
    if (stored) (this.#current ??= this.#begin(stored)).stored = stored;
    if (stored && !summary) this.#storePendingActivity(stored);
    this.#endReason = stored ? undefined : (endReason ?? this.#endReason);
    this.#publish();
  }

  /** The entry in localStorage remains, because another tab may be about to compare it with an older reply. */
  #storePendingActivity({ activeAt, pendingAt = 0 }: Stored): void {
    // After a failure, the next read tries again.
    if (pendingAt > activeAt) this.#client.set(ACTIVITY_KEY, pendingAt, { ifeq: activeAt }).catch(() => {});
  }

  get #lacksEngine(): boolean {
    return Boolean(this.#startup?.values ?? (traitsOf(this.#db) as EndpointTraits).isStarting?.());
  }

  /** Reads in the background, until that succeeds. */
  #readSoon(): void {
    this.#read().catch(() => this.#retryLater());
  }

  /** Reads the session, and repeats a wipe that has failed. */
  async #recover(): Promise<void> {
    // The same generation cannot hold a later session, so this needs no read, and therefore no engine.
    if (this.#failedWipe?.generation === clearsOf(this.#db)!.count && !this.#open.signal.aborted)
      return this.#erase(this.#ended?.reason, this.#ended?.id, true);
    await this.#read();
    if (this.#failedWipe && !this.#current) await this.#erase(this.#ended?.reason, this.#ended?.id);
  }

  #retryLater(): void {
    this.#cancelRetry();
    const retry = () => void this.#recover().catch(() => this.#retryLater());
    if (!this.#open.signal.aborted) this.#cancelRetry = timer(retry, RETRY_MS, true);
  }

  /** Returns undefined before the deadline. After it, only the leader knows whether another tab has moved it. */
  #confirm(): Promise<void> | undefined {
    if (!this.#current || Date.now() < expiryOf(this.#current.stored).expiresAt) return undefined;
    this.#confirming ??= this.#read().finally(() => (this.#confirming = undefined));
    this.#publish();
    return this.#confirming;
  }

  #checkClock(): void {
    const confirming = this.#confirm();
    // The clock is checked again as long as the session lasts.
    if (confirming) confirming.catch(() => {});
    else this.#publish();
  }

  #begin(stored: Stored): Current<Data> {
    const scope = new Scope(this.#db, () => this.#confirm());
    const session: Session<Data> = {
      id: stored.record.id,
      user: stored.record.user,
      get data() {
        return current.stored.record.data as Data;
      },
      db: scope.client,
      cache: createCache(scope.client, this.#options.cache),
      signal: scope.signal,
      tabKey: (name) => {
        if (typeof name !== "string") throw new TypeError(`the key must be a string, got ${typeof name}`);
        return `${TAB_PREFIX}${this.#tabId}:${name}`;
      },
      extend: () => this.#extend(current),
      signOut: (reason) => this.#signOut(current, reason),
    };
    const current: Current<Data> = { session, scope, stored };
    // Signing in has wiped the store.
    this.#failedWipe = undefined;
    return current;
  }

  #noteActivity(): void {
    const current = this.#current;
    if (!current || (current.isExtending && !this.#lacksEngine)) return;
    const { record, activeAt, pendingAt = 0 } = current.stored;
    if (record.idleMs === Infinity) return;
    const interval = Math.min((record.idleMs - warningMs(this.#options, record)) / 10, MAX_ACTIVITY_INTERVAL_MS);
    if (Math.abs(Date.now() - Math.max(activeAt, pendingAt)) < interval) return;
    current.isExtending = true;
    // After a failure, the next event tries again.
    this.#extend(current)
      .catch(() => {})
      .finally(() => (current.isExtending = false));
  }

  async #extend(current: Current<Data>): Promise<void> {
    const confirming = this.#confirm();
    if (confirming) await confirming;
    if (current !== this.#current) return;
    const { activeAt } = current.stored;
    const { id } = current.session;
    const now = Date.now();
    // An entry from before the clock was set back must not prolong the session.
    if (this.#lacksEngine || pendingActivity(id) > now) setPendingActivity(id, now);
    if (this.#lacksEngine) {
      current.stored = { ...current.stored, pendingAt: now };
      return this.#publish();
    }
    const wasSet = await this.#client.set(ACTIVITY_KEY, now, { ifeq: activeAt }).catch(ignoreInterruption);
    await this.#read();
    // This tab's view was out of date, as after a freeze.
    if (!wasSet && current.stored.activeAt !== activeAt) this.#noteActivity();
  }

  async #signOut(current: Current<Data>, reason = "signed-out"): Promise<void> {
    if (typeof reason !== "string") throw new TypeError(`the reason must be a string, got ${typeof reason}`);
    // Another user may have signed in meanwhile. This also waits for a wipe that is running.
    if (current !== this.#current) {
      if (this.#wiping) return this.#wiping;
      return current.session.id === this.#erasedId ? undefined : this.#recover();
    }
    this.#intent = undefined;
    if (this.#absence) {
      const recovering = this.#recover();
      await atMost(
        OPTIONAL_REPLY_MS,
        recovering.catch(() => {}),
      );
      if (current !== this.#current) return recovering;
    }
    await this.#erase(reason, current.session.id, true);
  }

  /** Ends the session in this tab at once, and then in the store and all other tabs. */
  async #erase(reason: string | undefined, id = this.#current?.session.id, sparesLaterSession = false): Promise<void> {
    this.#ended = { id, reason };
    const clears = clearsOf(this.#db)!;
    const generation = clears.count;
    // The wipe is requested first, because a subscriber may leave the page.
    const wiping = (sparesLaterSession && clears.wipeKnown?.(reasonSeed(reason))) || this.#db.wipe();
    this.#end(reason);
    try {
      await (this.#wiping = wiping).finally(() => (this.#wiping = undefined));
      this.#erasedId = id;
      if (id !== undefined) clearPendingActivity(id);
      this.#failedWipe = undefined;
    } catch (error) {
      this.#failedWipe = { generation };
      this.#retryLater();
      throw error;
    }
    if (reason === undefined || this.#current) return;
    // The reason appears only now, so that an application can take it as proof that the data is gone.
    this.#endReason = reason;
    this.#publish();
    if (this.#startup?.values?.[REASON_KEY] === reason) return;
    const storing = this.#client.set(REASON_KEY, reason).catch(() => {});
    await atMost(OPTIONAL_REPLY_MS, storing);
  }

  #end(reason: string | undefined): void {
    const current = this.#current;
    if (current) this.#ended = { id: current.session.id, reason };
    if (current && !this.#open.signal.aborted) clearPendingActivity(current.session.id);
    this.#current = undefined;
    current?.scope.end();
    this.#publish();
  }

  /** Derives the state from the last read and the clock, reports any change, and sets the timer for the next one. */
  #publish(): void {
    const current = this.#current;
    const expiry = current && expiryOf(current.stored);
    const remaining = expiry ? expiry.expiresAt - Date.now() : Infinity;
    const untilWarning = current ? remaining - warningMs(this.#options, current.stored.record) : Infinity;
    const checking = current !== undefined && (remaining <= 0 || this.#absence !== undefined);
    const state: SessionState<Data> = {
      session: current?.session ?? null,
      expiresAt: expiry?.expiresAt,
      warning: untilWarning <= 0 && !checking ? expiry!.reason : undefined,
      checking,
      endReason: this.#endReason,
    };

    this.#cancelClock();
    const delay = Math.min(...[untilWarning, remaining, CLOCK_INTERVAL_MS].filter((ms) => ms > 0));
    if (remaining < Infinity) this.#cancelClock = timer(() => this.#checkClock(), delay, true);

    // The text also tells sessions apart, and changes with their data.
    const text = current?.stored.text;
    if (text === this.#publishedText && isEqual(state, this.#state)) return;
    [this.#state, this.#publishedText] = [state, text];
    for (const subscriber of Array.from(this.#subscribers)) {
      // A listener may have unsubscribed another, or caused a newer state that all have received.
      if (this.#state === state && this.#subscribers.has(subscriber)) callSafely(() => subscriber.listener(state));
    }
    if (this.#state !== state || !state.warning || current!.warnedOf === state.expiresAt) return;
    current!.warnedOf = expiry!.expiresAt;
    callSafely(() => this.#options.onWarning?.(expiry!));
  }
}
