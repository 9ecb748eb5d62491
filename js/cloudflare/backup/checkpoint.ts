// The state from which a backup continues after a restart or an error. It is stored in the bucket, where it needs no room in
// a full object, and bills no rows.
//
//   the state as JSON | line feed | the bytes of the file that follow its last uploaded part
import { concat } from "../../resp/codec.js";
import { encode, readText } from "../../resp/text.js";
import type { BackupFolder } from "./folder.js";
import type { Cursor } from "./source.js";
import type { UploadState } from "./upload.js";

/** A backup with another version starts again. */
const VERSION = 1;

const LINE_FEED = 0x0a;

/** It always lies between two keys. */
export interface Checkpoint extends UploadState {
  /** The keys that the file lacks. */
  readonly remaining: readonly Cursor[];
}

export async function saveCheckpoint(folder: BackupFolder, { tail, ...state }: Checkpoint): Promise<void> {
  const json = encode(`${JSON.stringify({ version: VERSION, ...state })}\n`);
  await folder.bucket.put(folder.checkpointKey, concat([json, tail]));
}

/** Returns undefined if there is none that this release can continue. */
export async function loadCheckpoint(folder: BackupFolder): Promise<Checkpoint | undefined> {
  const stored = await folder.bucket.get(folder.checkpointKey);
  if (!stored) return undefined;
  const bytes = new Uint8Array(await stored.arrayBuffer());
  const end = bytes.indexOf(LINE_FEED);
  try {
    const { version, ...state } = JSON.parse(readText(bytes, 0, end)) as Checkpoint & { version: number };
    // One that was copied from another database would complete a file outside this folder.
    return version === VERSION && folder.has(state.key) ? { ...state, tail: bytes.subarray(end + 1) } : undefined;
  } catch {
    return undefined;
  }
}

/** Deletes the checkpoint of a backup that will not be continued, and the parts that it has uploaded. */
export async function discardCheckpoint(folder: BackupFolder, { key, uploadId }: Checkpoint): Promise<void> {
  // The upload may be complete or gone. Otherwise R2 deletes it after a week.
  if (uploadId !== undefined)
    await folder.bucket
      .resumeMultipartUpload(key, uploadId)
      .abort()
      .catch(() => {});
  await folder.bucket.delete(folder.checkpointKey);
}
