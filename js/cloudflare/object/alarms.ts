// Shares a Durable Object's only alarm between Cachelet and the subclass, which is called the application here.
//
// The alarm methods of `ctx.storage` are replaced with ones that manage the application's alarm, and the real alarm is set
// to the earlier of the two times. After waking, the engine reports its time again, but the application's must be stored.
// Until Cachelet first needs an alarm, the real one is the application's. From then on, a row holds that time.
// A class without alarm() gets that row too, or a deploy that adds the method would take a pending alarm for the application's.
//
// A time of Infinity means no alarm.
import { warnOnce } from "../../errors/options.js";
import { isFullError } from "../../storage/internal/space-limit.js";
import type { SettingsTable } from "./settings-table.js";
import { afterRollback } from "./transactions.js";

interface AlarmMethods {
  getAlarm(options?: unknown): Promise<number | null>;
  setAlarm(at: number | Date, options?: unknown): Promise<void>;
  deleteAlarm(options?: unknown): Promise<void>;
}

interface AlarmStorage extends AlarmMethods {
  transaction(closure: (transaction: AlarmMethods) => unknown, ...rest: unknown[]): Promise<unknown>;
}

export interface AlarmOwner {
  /** Whether the application overrides `alarm()`. If it does not, it has no use for an alarm. */
  hasHandler(): boolean;
  /** Does Cachelet's scheduled work, which requests its next alarm. */
  runInternal(): Promise<void>;
}

/** The argument that Cloudflare passes to `alarm()`. */
export interface AlarmInfo {
  readonly retryCount?: number;
  readonly scheduledTime?: number;
}

/** One invocation of the alarm handler. */
interface Invocation {
  /** While true, the real alarm is left alone. Changing it would cancel Cloudflare's retry if the handler fails. */
  keepsRetry: boolean;
  hasRunInternal: boolean;
}

/** How often Cloudflare retries a handler that throws. */
const MAX_RETRIES = 6;

/** Cloudflare rejects alarms after this year. */
const LATEST = Date.UTC(2189, 0);

/** An alarm that is overdue by more than Cloudflare's retries take is no longer scheduled. */
const LOST_AFTER_MS = 300_000;

/** A time that equals no other, so that the real alarm is written again. */
const UNKNOWN = Number.NaN;

export class Alarms {
  readonly #real: AlarmMethods;
  readonly #table: SettingsTable;
  readonly #owner: AlarmOwner;
  #applicationAt = Infinity;
  #internalAt = Infinity;
  #realAt = Infinity;
  /** The time in the row, if there is one. */
  #storedAt: number | undefined;
  /** Whether the row is known to exist, in a class without a handler. */
  #hasRow = false;
  /** Pending while the fields above are being read from storage. */
  #reading: Promise<void> | undefined;
  #isLoaded = false;
  /**
   * If the application's alarm may be what woke the object, the earliest alarm that has been set since. Only the waking
   * one can be scheduled before that. Otherwise 0.
   */
  #wakingBefore = 0;
  #invocation: Invocation | undefined;
  /** When the handler last started, or else when an alarm may have woken the object. */
  #deliveredAt = 0;
  #writes = 0;

  /** Replaces the alarm methods of `objectStorage`. */
  constructor(objectStorage: unknown, table: SettingsTable, owner: AlarmOwner) {
    const storage = objectStorage as AlarmStorage;
    const { getAlarm, setAlarm, deleteAlarm, transaction } = storage;
    this.#real = {
      getAlarm: getAlarm.bind(storage),
      setAlarm: setAlarm.bind(storage),
      deleteAlarm: (options) => deleteAlarm.call(storage, options),
    };
    this.#table = table;
    this.#owner = owner;
    const methods: AlarmMethods = {
      getAlarm: (options) => this.#getApplication(options),
      setAlarm: async (at, options) => {
        if (!(+at > 0 && +at < LATEST)) {
          // Cloudflare decides whether this time is valid.
          await this.#real.setAlarm(at, options);
          this.#realAt = UNKNOWN;
        }
        await this.#setApplication(Math.trunc(+at), options);
      },
      deleteAlarm: (options) => this.#setApplication(Infinity, options),
    };
    Object.assign(storage, methods);
    storage.transaction = (closure, ...rest) =>
      transaction.call(storage, (inner) => closure(Object.assign(inner, methods)), ...rest);
    afterRollback(
      storage,
      () => this.#writes,
      () => this.#read(() => this.#readOwners()),
    );
  }

  get isHandling(): boolean {
    return this.#invocation !== undefined;
  }

  /** Reads the stored state on the first call. Returns a promise while any read is pending. */
  load(): Promise<void> | undefined {
    if (this.#isLoaded) return this.#reading;
    this.#isLoaded = true;
    return this.#read(() => {
      this.#readOwners();
      // An alarm that is being delivered reads as null.
      const mayBeDue = this.#storedAt === undefined || this.#storedAt <= Date.now();
      if (mayBeDue && this.#realAt === Infinity) {
        this.#wakingBefore = Infinity;
        this.#deliveredAt = Date.now();
      }
      // Restored storage can name an alarm that has already run. Unless it is set again, it blocks all later ones.
      if (this.#realAt < Date.now() - LOST_AFTER_MS) this.#realAt = UNKNOWN;
    });
  }

  /** Ensures that Cachelet's work runs at this time or earlier. */
  requestBy(at: number): void {
    if (at >= this.#internalAt || at >= LATEST) return;
    this.#internalAt = at;
    // If the storage is full, the command that caused this reports it. The next request tries again.
    this.#write().catch((error: unknown) => {
      this.#internalAt = Infinity;
      this.#realAt = UNKNOWN;
      warnOnce(`failed to set the alarm: ${error}`);
    });
  }

  /**
   * Like {@link requestBy}, for work that no later request would trigger. An overdue alarm of Cachelet's own is not relied
   * on, because restored storage can name one that has already run.
   */
  ensureBy(at: number): void {
    if (!this.#invocation && this.#realAt < Math.min(Date.now(), this.#applicationAt)) {
      this.#internalAt = Infinity;
      at = Math.min(at, Date.now());
    }
    this.requestBy(at);
  }

  /**
   * Must be called after `deleteAll()`, which deletes the row. The compatibility date decides whether it also deletes
   * the alarm.
   */
  cleared(): void {
    if (!this.#isLoaded) return;
    this.#internalAt = Infinity;
    this.#hasRow = false;
    void this.#read(() => {
      this.#storedAt = undefined;
      if (this.#realAt === Infinity) this.#applicationAt = Infinity;
    });
  }

  /** Does Cachelet's scheduled work, for `super.alarm()`. */
  runInternal(): Promise<void> {
    if (this.#invocation) this.#invocation.hasRunInternal = true;
    return this.#owner.runInternal();
  }

  /** Handles the real alarm. `handler` is the application's, and is called only if its alarm is due. */
  async handle(handler: (() => unknown) | undefined, info: AlarmInfo = {}): Promise<void> {
    const now = Date.now();
    const { retryCount = 0, scheduledTime = now } = info;
    const dueAt = this.#applicationAt;
    const isDue = dueAt <= now || scheduledTime < this.#wakingBefore;
    if (dueAt <= now) this.#applicationAt = Infinity;
    const isPending = this.#applicationAt < Infinity;
    const invocation = { keepsRetry: isDue && !isPending && handler !== undefined, hasRunInternal: false };
    this.#invocation = invocation;
    this.#deliveredAt = now;
    this.#wakingBefore = 0;
    this.#internalAt = this.#realAt = Infinity;
    let willRetry = false;
    try {
      try {
        if (isDue) await handler?.();
      } finally {
        if (!invocation.hasRunInternal) await this.runInternal();
      }
    } catch (error) {
      willRetry = invocation.keepsRetry && retryCount < MAX_RETRIES;
      throw error;
    } finally {
      this.#invocation = undefined;
      if (willRetry) this.#applicationAt = this.#realAt = Math.min(dueAt, now);
      // If the alarm was set again while the object woke, Cloudflare does not delete it after the handler.
      else if (invocation.keepsRetry) this.#realAt = UNKNOWN;
      await (this.#reading ?? this.#write());
    }
  }

  async #getApplication(options: unknown): Promise<number | null> {
    if (!this.#owner.hasHandler()) return this.#real.getAlarm(options);
    while (this.load()) await this.#reading;
    return this.#applicationAt === Infinity ? null : this.#applicationAt;
  }

  async #setApplication(at: number, options: unknown): Promise<void> {
    while (this.load()) await this.#reading;
    this.#applicationAt = at;
    if (this.#invocation) this.#invocation.keepsRetry = false;
    await this.#write(options);
  }

  /** Reads the real alarm, and then calls `update` to derive the other fields. */
  #read(update: () => void): Promise<void> {
    const reading = this.#real.getAlarm().then((at) => {
      if (this.#reading === reading) this.#reading = undefined;
      this.#realAt = at ?? Infinity;
      update();
      return this.#write();
    });
    this.#reading = reading;
    return reading;
  }

  /** Determines whether the real alarm belongs to the application or to Cachelet. */
  #readOwners(): void {
    const hasHandler = this.#owner.hasHandler();
    const [row] = hasHandler ? this.#table.read("alarm") : [];
    this.#hasRow = false;
    this.#storedAt = row && (Number(row.value) || Infinity);
    this.#applicationAt = this.#storedAt ?? (hasHandler ? this.#realAt : Infinity);
    if (this.#realAt < this.#applicationAt) this.#internalAt = Math.min(this.#internalAt, this.#realAt);
  }

  /** Updates the row and the real alarm. Each costs a row written, so unchanged values are skipped. */
  async #write(options?: unknown): Promise<void> {
    if (this.#reading || this.#invocation?.keepsRetry) return;
    const hasHandler = this.#owner.hasHandler();
    if (!hasHandler && this.#internalAt < Infinity) this.#ensureRow();
    const needsRow = this.#storedAt !== undefined || (hasHandler && this.#internalAt < Infinity);
    if (needsRow && this.#storedAt !== this.#applicationAt) {
      this.#writes++;
      this.#putRow();
      this.#storedAt = this.#applicationAt;
    }
    const at = Math.min(this.#applicationAt, this.#internalAt);
    if (at === this.#realAt) return;
    this.#writes++;
    this.#realAt = at;
    if (at === Infinity) return this.#real.deleteAlarm(options);
    // workerd never delivers an alarm that is set to the time of the running one. The clock often shows exactly that time.
    const deliverableAt = Math.max(at, this.#deliveredAt + 1);
    this.#wakingBefore = Math.min(this.#wakingBefore, deliverableAt);
    return this.#real.setAlarm(deliverableAt, options);
  }

  #putRow(): void {
    this.#table.put({ kind: "alarm", name: "application", value: String(this.#applicationAt), classValue: null });
  }

  #ensureRow(): void {
    if (this.#hasRow) return;
    try {
      if (this.#table.read("alarm").length === 0) {
        this.#writes++;
        this.#table.atomically(() => this.#putRow());
      }
      this.#hasRow = true;
    } catch (error) {
      // The alarm must still be set, because expiring keys free space. The next one tries again.
      if (!isFullError(error)) throw error;
    }
  }
}
