// The files of one database in a bucket. Nothing else in the bucket is read, written or deleted.
//
//   main-<object ID>/2027-01-05T00-12-34Z.rdb     a complete backup, named after the time at which it began
//   main-<object ID>/in-progress                  the checkpoint of the backup that is being written
//
// The ID differs between classes and between deployments, which may share a bucket and the name.
import type { BackupBucket, BucketObject } from "./options.js";

const BACKUP_NAME = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ\.rdb$/;

const MAX_NAME_LENGTH = 100;

/** R2's limit for one call. */
const MAX_DELETED_KEYS = 1_000;

/** The prefix of a database's files. Its characters need no escaping in a shell or a URL. */
export function prefixOf(name: string | undefined, id: string): string {
  const label = name?.slice(0, MAX_NAME_LENGTH).replace(/^\W|[^\w.-]/g, "_");
  return label ? `${label}-${id}/` : `${id}/`;
}

export class BackupFolder {
  readonly bucket: BackupBucket;
  readonly #prefix: string;

  constructor(bucket: BackupBucket, prefix: string) {
    this.bucket = bucket;
    this.#prefix = prefix;
  }

  get checkpointKey(): string {
    return `${this.#prefix}in-progress`;
  }

  /** The key of a backup that begins at this time. Keys sort by time. */
  keyAt(time: number): string {
    return `${this.#prefix}${new Date(time).toISOString().slice(0, 19).replaceAll(":", "-")}Z.rdb`;
  }

  /** Whether this is the key of one of its backups. */
  has(key: string): boolean {
    return key.startsWith(this.#prefix) && BACKUP_NAME.test(key.slice(this.#prefix.length));
  }

  /** The complete backups, oldest first. */
  async list(): Promise<BucketObject[]> {
    const prefix = this.#prefix;
    const backups: BucketObject[] = [];
    let cursor: string | undefined;
    do {
      const page = await this.bucket.list({ prefix, ...(cursor !== undefined && { cursor }) });
      backups.push(...page.objects.filter(({ key }) => this.has(key)));
      cursor = page.truncated ? page.cursor : undefined;
    } while (cursor !== undefined);
    return backups;
  }

  /** Deletes the oldest backups that precede a complete one, until `keep` remain with that one. */
  async prune(complete: BucketObject, keep: number): Promise<void> {
    const older = (await this.list()).map(({ key }) => key).filter((key) => key < complete.key);
    const excess = older.slice(0, Math.max(older.length + 1 - keep, 0));
    while (excess.length > 0) await this.bucket.delete(excess.splice(0, MAX_DELETED_KEYS));
  }
}
