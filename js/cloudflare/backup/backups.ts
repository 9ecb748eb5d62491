// Decides when a database is backed up, and what follows an error. It runs in the alarm of a single object, or of a
// cluster's map.
//
// An error or a restart ends an attempt, and the next one continues from the checkpoint. A backup fails once too many
// attempts have not advanced. Older backups are deleted only after a newer one is complete.
import { messageOf } from "../../database/store/errors.js";
import type { MemoryAccount } from "../../http/isolate-memory.js";
import { doublingDelay } from "../../timing/backoff.js";
import type { SettingsTable } from "../object/settings-table.js";
import { bucketOf } from "./bucket.js";
import { discardCheckpoint, loadCheckpoint } from "./checkpoint.js";
import { BackupFolder, prefixOf } from "./folder.js";
import { BackupJob, firstCheckpoint } from "./job.js";
import { type BackupOptions, type BucketObject, checkBackupOptions } from "./options.js";
import type { BackupSource } from "./source.js";
import { type BackupStatus, infoLines, readStatus, reasonOf, writeStatus } from "./status.js";

const MAX_ATTEMPTS = 6;
const FIRST_ATTEMPT_DELAY_MS = 250;

/** The delay after a failed backup. It doubles with each further one, up to the interval. */
const FIRST_RETRY_DELAY_MS = 60_000;

/** Backups begin up to this long after a multiple of the interval, so that the objects of an isolate take turns. */
const MAX_OFFSET_MS = 3_600_000;

export interface BackupHost {
  readonly id: string;
  readonly table: SettingsTable;
  readonly account: MemoryAccount;
  /** The database that this object backs up. The objects of a cluster have none, except for the map. */
  source(): BackupSource | undefined;
  /** Ensures that the alarm fires at this time or earlier. */
  ringBy(at: number): void;
}

export class Backups {
  readonly #options: BackupOptions;
  readonly #intervalMs: number;
  readonly #host: BackupHost;
  #status: BackupStatus | undefined;
  #job: BackupJob | undefined;
  #heldBytes = 0;
  #nextAttemptAt = 0;
  #isScheduled = false;
  #isRunning = false;

  /** Throws if the options are invalid. */
  constructor(options: BackupOptions, host: BackupHost) {
    this.#options = options;
    this.#intervalMs = checkBackupOptions(options);
    this.#host = host;
    this.#status = readStatus(host.table);
  }

  get infoLines(): string[] {
    return infoLines(this.#status);
  }

  /** Sets the alarm, once this object has a database to back up. */
  schedule(): void {
    if (this.#isScheduled || !this.#source()) return;
    this.#isScheduled = true;
    this.#host.ringBy(Math.max(this.#dueAt(), Date.now()));
  }

  /** Stores the status that a cluster's map has shared. */
  adopt(status: BackupStatus): void {
    this.#status = status;
    writeStatus(this.#host.table, status);
  }

  /** Must be called after `deleteAll()`, which can delete the alarm. */
  cleared(): void {
    this.#isScheduled = false;
  }

  /** Handles the alarm. It runs one step if a backup is due. */
  async ring(): Promise<void> {
    // The next alarm is set first, so that the backup goes on even if the object restarts during this step.
    this.#isScheduled = false;
    this.schedule();
    const source = this.#source();
    // The application may call `alarm()` while a step is running.
    if (!source || this.#isRunning || Date.now() < this.#dueAt()) return;
    this.#isRunning = true;
    try {
      await this.#step(source);
    } catch (error) {
      await this.#endAttempt(error);
    } finally {
      this.#isRunning = false;
    }
  }

  /** An object that is known to be empty sets no alarm, so an abandoned one stops waking. */
  #source(): BackupSource | undefined {
    const source = this.#host.source();
    return this.#status?.attempts === undefined && source?.isEmpty?.() ? undefined : source;
  }

  #dueAt(): number {
    const { attempts, failure, success, emptyAt } = this.#status ?? {};
    if (attempts !== undefined) return this.#nextAttemptAt;
    if (failure) return failure.time + doublingDelay(failure.count - 1, FIRST_RETRY_DELAY_MS, this.#intervalMs);
    const lastAt = emptyAt ?? success?.time;
    return lastAt === undefined ? 0 : this.#periodStart(lastAt) + this.#intervalMs;
  }

  /** The latest time for a backup that is not after `time`. */
  #periodStart(time: number): number {
    const offset = parseInt(this.#host.id.slice(0, 8), 16) % Math.min(this.#intervalMs, MAX_OFFSET_MS);
    return time - ((time - offset) % this.#intervalMs);
  }

  async #step(source: BackupSource): Promise<void> {
    const existing = this.#job ? undefined : await this.#beginAttempt(source);
    const job = this.#job;
    const complete = existing ?? (await job!.step());
    await this.#noteProgress();
    this.#setJob(complete ? undefined : job);
    if (!complete) return;
    const folder = this.#folder();
    await folder.bucket.delete(folder.checkpointKey);
    if (complete === "empty") return this.#update({ attempts: undefined, failure: undefined, emptyAt: Date.now() });
    await folder.prune(complete, this.#options.keep);
    const success = { key: complete.key, bytes: complete.size, time: Date.now() };
    await this.#update({ attempts: undefined, failure: undefined, emptyAt: undefined, success });
  }

  /** Starts a job, or returns the backup if the bucket already has it. The status may be outdated, as after a restore. */
  async #beginAttempt(source: BackupSource): Promise<BucketObject | undefined> {
    const { prefix = prefixOf(source.name, this.#host.id), attempts } = this.#status ?? {};
    // Only a restart ends the last attempt without an error.
    if (attempts === MAX_ATTEMPTS) throw new Error("the object kept restarting");
    await this.#update({ prefix, attempts: (attempts ?? 0) + 1 });
    const folder = this.#folder();
    let checkpoint = await loadCheckpoint(folder);
    if (checkpoint && attempts === undefined) {
      await discardCheckpoint(folder, checkpoint);
      checkpoint = undefined;
    }
    const now = Date.now();
    const earliest = checkpoint?.key ?? folder.keyAt(this.#periodStart(now));
    const existing = (await folder.list()).find(({ key }) => key >= earliest && key <= folder.keyAt(now));
    if (!existing) this.#setJob(new BackupJob(source, folder, checkpoint ?? firstCheckpoint(folder.keyAt(now))));
    return existing;
  }

  async #endAttempt(error: unknown): Promise<void> {
    await this.#noteProgress();
    this.#setJob(undefined);
    const { attempts = 0, failure, prefix } = this.#status!;
    if (attempts < MAX_ATTEMPTS) {
      this.#nextAttemptAt = Date.now() + doublingDelay(Math.max(attempts - 1, 0), FIRST_ATTEMPT_DELAY_MS);
      return;
    }
    console.error(`cachelet: the backup to ${prefix} failed, and will be repeated: ${messageOf(error)}`);
    const count = (failure?.count ?? 0) + 1;
    await this.#update({ attempts: undefined, failure: { count, reason: reasonOf(error), time: Date.now() } });
  }

  async #noteProgress(): Promise<void> {
    if (this.#job?.hasAdvanced && this.#status!.attempts !== 0) await this.#update({ attempts: 0 });
  }

  #folder(): BackupFolder {
    return new BackupFolder(bucketOf(this.#options), this.#status!.prefix);
  }

  #setJob(job: BackupJob | undefined): void {
    const heldBytes = job?.heldBytes ?? 0;
    this.#host.account.streamBytes += heldBytes - this.#heldBytes;
    this.#heldBytes = heldBytes;
    this.#job = job;
  }

  async #update(change: Partial<BackupStatus>): Promise<void> {
    this.adopt({ ...this.#status!, ...change });
    // The next change is shared again.
    await this.#host
      .source()
      ?.share?.(this.#status!)
      .catch((error: unknown) => {
        console.error(`cachelet: INFO may show an outdated status of backups: ${messageOf(error)}`);
      });
  }
}
