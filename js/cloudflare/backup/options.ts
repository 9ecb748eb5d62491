// The `cacheletBackup` field of a class, and the part of R2's API that backups use.
import { type Duration, milliseconds } from "../../errors/duration.js";
import { checkOptions } from "../../errors/options.js";

/** An uploaded part of a file. */
export interface UploadedPart {
  partNumber: number;
  etag: string;
}

/** A file in a bucket. */
export interface BucketObject {
  readonly key: string;
  readonly size: number;
  readonly uploaded: Date;
}

/** A file that is being uploaded in parts. It is not listed until it is complete. */
export interface MultipartUpload {
  readonly uploadId: string;
  uploadPart(partNumber: number, bytes: Uint8Array): Promise<UploadedPart>;
  complete(parts: UploadedPart[]): Promise<BucketObject>;
  abort(): Promise<void>;
}

/** The methods of an R2 binding that Cachelet uses. */
export interface BackupBucket {
  get(key: string): Promise<{ arrayBuffer(): Promise<ArrayBuffer> } | null>;
  put(key: string, bytes: Uint8Array): Promise<BucketObject>;
  delete(keys: string | string[]): Promise<void>;
  list(options: {
    prefix: string;
    cursor?: string;
  }): Promise<{ objects: BucketObject[]; truncated: boolean; cursor?: string }>;
  createMultipartUpload(key: string): Promise<MultipartUpload>;
  resumeMultipartUpload(key: string, uploadId: string): MultipartUpload;
}

/** The settings of `cacheletBackup`. */
export interface BackupOptions {
  /** An R2 binding. If it is missing, the database works, and its backups fail. */
  readonly bucket: BackupBucket | undefined;
  /** The time between backups, with its unit: `"6h"` or `"1d"`. */
  readonly interval: string;
  /** The number of complete backups to keep. */
  readonly keep: number;
}

/** The names of backups have no smaller unit. */
const MIN_INTERVAL_MS = 1_000;

/** Returns the interval in milliseconds. Throws if the options are invalid. */
export function checkBackupOptions(options: BackupOptions): number {
  checkOptions("cacheletBackup", options, { bucket: 1, interval: 1, keep: 1 });
  const { interval, keep } = options;
  if (!Number.isSafeInteger(keep) || keep < 1)
    throw new RangeError(`cacheletBackup.keep must be a whole number of at least 1, got ${JSON.stringify(keep)}`);
  // If seconds were taken for milliseconds, the kept backups would cover minutes instead of days.
  const hasUnit = typeof interval === "string" && /^[\d.]+[smhd]$/.test(interval);
  const intervalMs = hasUnit ? milliseconds(interval as Duration, "cacheletBackup.interval") : 0;
  if (intervalMs < MIN_INTERVAL_MS)
    throw new RangeError(
      `cacheletBackup.interval must be a duration with a unit, such as "6h" or "1d", got ${JSON.stringify(interval)}`,
    );
  return intervalMs;
}
