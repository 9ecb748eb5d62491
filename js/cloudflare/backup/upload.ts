// Uploads an RDB file of unknown length to R2, and appends its checksum. It holds one part in memory.
import { Sum } from "../../redis-files/writer.js";
import type { BackupBucket, BucketObject, MultipartUpload } from "./options.js";

/** R2 requires that all parts but the last have the same size, and at least this one. */
const PART_BYTES = 5 << 20;
const MAX_PARTS = 10_000;

/** A file so far. Its state is replaced, and never changed. */
export interface UploadState {
  readonly key: string;
  /** Present once the file has exceeded one part. */
  readonly uploadId?: string | undefined;
  /** The ETag of each uploaded part. Later parts may exist, and are overwritten. */
  readonly etags: readonly string[];
  /** The checksum of the uploaded parts and the tail. */
  readonly sum: readonly [number, number];
  readonly tail: Uint8Array;
}

export const emptyUpload = (key: string): UploadState => ({ key, etags: [], sum: [0, 0], tail: new Uint8Array() });

export class Upload {
  readonly #bucket: BackupBucket;
  readonly #key: string;
  readonly #etags: string[];
  readonly #sum: Sum;
  readonly #onCreated: (uploadId: string) => Promise<void>;
  #multipart: MultipartUpload | undefined;
  /** It grows with the file, because many small databases can share an isolate. */
  #buffer: Uint8Array;
  #length: number;

  /** `onCreated` gets the ID of a new multipart upload, before its first part. */
  constructor(bucket: BackupBucket, state: UploadState, onCreated: (uploadId: string) => Promise<void>) {
    const { key, uploadId, etags, sum, tail } = state;
    this.#bucket = bucket;
    this.#key = key;
    this.#etags = [...etags];
    this.#sum = new Sum(sum);
    this.#onCreated = onCreated;
    this.#multipart = uploadId === undefined ? undefined : bucket.resumeMultipartUpload(key, uploadId);
    this.#buffer = tail;
    this.#length = tail.length;
  }

  get parts(): number {
    return this.#etags.length;
  }

  get isEmpty(): boolean {
    return this.parts === 0 && this.#length === 0;
  }

  get heldBytes(): number {
    return this.#buffer.length;
  }

  /** Its tail is valid until the next write. */
  get state(): UploadState {
    const uploadId = this.#multipart?.uploadId;
    return { key: this.#key, uploadId, etags: [...this.#etags], sum: this.#sum.state, tail: this.#tail };
  }

  get #tail(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  async write(chunks: readonly Uint8Array[]): Promise<void> {
    for (const chunk of chunks) {
      this.#sum.add(chunk);
      for (let at = 0; at < chunk.length;) {
        // A full part waits for another byte, so that the last part is never empty.
        if (this.#length === PART_BYTES) await this.#uploadPart();
        const fitting = chunk.subarray(at, at + PART_BYTES - this.#length);
        this.#append(fitting);
        at += fitting.length;
      }
    }
  }

  /** Makes the file visible. */
  async complete(): Promise<BucketObject> {
    await this.write([this.#sum.bytes()]);
    if (!this.#multipart) return this.#bucket.put(this.#key, this.#tail);
    await this.#uploadPart();
    return this.#multipart.complete(this.#etags.map((etag, index) => ({ partNumber: index + 1, etag })));
  }

  #append(bytes: Uint8Array): void {
    const length = this.#length + bytes.length;
    if (length > this.#buffer.length) {
      const larger = new Uint8Array(Math.min(2 * length, PART_BYTES));
      larger.set(this.#tail);
      this.#buffer = larger;
    }
    this.#buffer.set(bytes, this.#length);
    this.#length = length;
  }

  async #uploadPart(): Promise<void> {
    if (this.parts === MAX_PARTS) throw new RangeError(`the file exceeds ${MAX_PARTS} parts of ${PART_BYTES >> 20} MB`);
    if (!this.#multipart) {
      this.#multipart = await this.#bucket.createMultipartUpload(this.#key);
      await this.#onCreated(this.#multipart.uploadId);
    }
    const { etag } = await this.#multipart.uploadPart(this.parts + 1, this.#tail);
    this.#etags.push(etag);
    this.#length = 0;
  }
}
