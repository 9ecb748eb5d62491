// The R2 binding of a class, with a timeout on each call. A step that hangs would also hold up the application's alarm.
//
// A call that has timed out may still take effect. If it overwrites a part, the ETag no longer matches and the backup fails.
import { timeoutError, withTimeout } from "../../timing/timeouts.js";
import type { BackupBucket, BackupOptions, MultipartUpload } from "./options.js";

/** A call transfers at most 5 MB. */
const TIMEOUT_MS = 30_000;

const inTime = <T>(call: Promise<T>): Promise<T> =>
  withTimeout(call, TIMEOUT_MS, () => timeoutError(`R2 did not respond within ${TIMEOUT_MS / 1000} s`));

const timedUpload = (upload: MultipartUpload): MultipartUpload => ({
  uploadId: upload.uploadId,
  uploadPart: (partNumber, bytes) => inTime(upload.uploadPart(partNumber, bytes)),
  complete: (parts) => inTime(upload.complete(parts)),
  abort: () => inTime(upload.abort()),
});

/** Throws unless the class names an R2 binding. */
export function bucketOf({ bucket }: BackupOptions): BackupBucket {
  if (typeof bucket?.createMultipartUpload !== "function")
    throw new TypeError(
      "cacheletBackup.bucket is not an R2 binding. Add it to r2_buckets in the Worker's configuration",
    );
  return {
    async get(key) {
      const stored = await inTime(bucket.get(key));
      return stored && { arrayBuffer: () => inTime(stored.arrayBuffer()) };
    },
    put: (key, bytes) => inTime(bucket.put(key, bytes)),
    delete: (keys) => inTime(bucket.delete(keys)),
    list: (options) => inTime(bucket.list(options)),
    createMultipartUpload: (key) => inTime(bucket.createMultipartUpload(key)).then(timedUpload),
    resumeMultipartUpload: (key, uploadId) => timedUpload(bucket.resumeMultipartUpload(key, uploadId)),
  };
}
