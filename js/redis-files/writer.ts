// Writes an RDB file from DUMP payloads, which already hold values in the file's encoding. No value is decoded.
//
//   REDIS0010  FA "ctime" text  { FE database  { [FC ms, 8 bytes]  type  key  value } }  { F5 library }  FF  CRC, 8 bytes
import { isBytes } from "../resp/bytes.js";
import { concat } from "../resp/codec.js";
import { encode } from "../resp/text.js";
import { type Batches, describeKey, type Item, type Libraries, TransferError } from "./items.js";

/** A payload ends with its RDB version in two bytes and a checksum in eight. */
const TRAILER = 10;

/** The versions of a file without keys: the oldest that is tested, and the first that has functions. */
const OLDEST_VERSION = 9;
export const FUNCTIONS_VERSION = 10;

/** Valkey 9 starts its own versions here, with its own signature. */
const VALKEY_VERSION = 80;

/** Higher value types mean different things in Redis and Valkey. */
const LAST_COMMON_TYPE = 21;

/** Bytes from this one on are opcodes. A payload starts with one if a module has attached metadata to the key. */
const FIRST_OPCODE = 0xf0;
const [FUNCTION, AUX, EXPIRE_MS, SELECT, END] = [0xf5, 0xfa, 0xfc, 0xfe, 0xff];

const CHUNK_BYTES = 256 << 10;

/**
 * Yields the file in chunks. It has the version of the first key's payload, so the server that produced that can load it.
 * `libraries` is read after the last batch.
 */
export async function* toRdb(batches: Batches, libraries: Libraries): AsyncGenerator<Uint8Array> {
  const sum = new Sum();
  let parts: Uint8Array[] = [];
  let size = 0;
  const put = (...added: Uint8Array[]) => {
    for (const part of added) size += part.length;
    parts.push(...added);
  };
  const takeChunk = () => {
    const bytes = concat(parts);
    sum.add(bytes);
    [parts, size] = [[], 0];
    return bytes;
  };
  let version: number | undefined;
  let selected = -1;
  for await (const items of batches) {
    for (const item of items) {
      const { db, payload } = item;
      if (version === undefined) put(...header((version = versionOf(item))));
      if (db !== selected) put(...selection((selected = db)));
      const putFirst = (bytes: Uint8Array) => put(...startOfItem(item, bytes, version!));
      if (isBytes(payload)) putFirst(payload.subarray(0, -TRAILER));
      else {
        let count = 0;
        for await (const part of payload.parts) {
          (count++ === 0 ? putFirst : put)(part);
          if (size >= CHUNK_BYTES) yield takeChunk();
        }
      }
      if (size >= CHUNK_BYTES) yield takeChunk();
    }
  }
  if (version === undefined) put(...header(libraries.size > 0 ? FUNCTIONS_VERSION : OLDEST_VERSION));
  put(...ending(libraries));
  yield takeChunk();
  yield sum.bytes();
}

/** The complete DUMP payload of a key. */
export async function payloadOf({ payload }: Item): Promise<Uint8Array> {
  if (isBytes(payload)) return payload;
  const parts: Uint8Array[] = [];
  for await (const part of payload.parts) parts.push(part);
  parts.push(Uint8Array.of(payload.version, payload.version >> 8));
  const sum = new Sum();
  for (const part of parts) sum.add(part);
  return concat([...parts, sum.bytes()]);
}

function versionOf(item: Item): number {
  const { payload } = item;
  if (!isBytes(payload)) return payload.version;
  if (payload.length <= TRAILER) throw new TransferError(`${describeKey(item)}: DUMP returned an invalid payload`);
  return payload.at(-TRAILER)! | (payload.at(1 - TRAILER)! << 8);
}

/** Throws if a value would be misread in a file of this version. */
function checkType(item: Item, type: number, fileVersion: number): void {
  const isSameFamily = versionOf(item) >= VALKEY_VERSION === fileVersion >= VALKEY_VERSION;
  if (type >= FIRST_OPCODE) throw new TransferError(`${describeKey(item)} has module metadata. Export with --aof`);
  if (type > LAST_COMMON_TYPE && !isSameFamily)
    throw new TransferError(`${describeKey(item)}: one RDB file cannot mix Redis and Valkey values. Export with --aof`);
}

/** The start of a file. */
export function header(version: number): Uint8Array[] {
  const signature = version >= VALKEY_VERSION ? "VALKEY" : "REDIS";
  const fields = ["ctime", String(Math.floor(Date.now() / 1000))].flatMap((text) => string(encode(text)));
  return [encode(signature + String(version).padStart(9 - signature.length, "0")), Uint8Array.of(AUX), ...fields];
}

/** Makes the following keys belong to a database. */
export const selection = (db: number): Uint8Array[] => [Uint8Array.of(SELECT), length(db)];

/** A key up to the end of `bytes`, which are the first of its payload. Its name stands between the type and the value. */
export function startOfItem(item: Item, bytes: Uint8Array, fileVersion: number): Uint8Array[] {
  checkType(item, bytes[0]!, fileVersion);
  const expiry = item.expireAt === "0" ? [] : [Uint8Array.of(EXPIRE_MS), littleEndian(BigInt(item.expireAt))];
  return [...expiry, bytes.subarray(0, 1), ...string(item.key), bytes.subarray(1)];
}

/** The end of a file, before its checksum. */
export const ending = (libraries: Libraries): Uint8Array[] => [
  ...Array.from(libraries.values()).flatMap((code) => [Uint8Array.of(FUNCTION), ...string(code)]),
  Uint8Array.of(END),
];

const string = (bytes: Uint8Array): Uint8Array[] => [length(bytes.length), bytes];

/** An RDB length: 6, 14 or 32 bits, big-endian. */
function length(number: number): Uint8Array {
  if (number < 1 << 6) return Uint8Array.of(number);
  if (number < 1 << 14) return Uint8Array.of(0x40 | (number >> 8), number);
  return Uint8Array.of(0x80, number >>> 24, number >>> 16, number >>> 8, number);
}

function littleEndian(number: bigint): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigInt64(0, number, true);
  return bytes;
}

/** CRC-64/Jones, reflected. Each entry has its low half at `2 * byte`, followed by its high half. */
const TABLE = new Uint32Array(512);
for (let byte = 0; byte < 256; byte++) {
  let [low, high] = [byte, 0];
  for (let bit = 0; bit < 8; bit++) {
    const isOdd = low & 1;
    low = (low >>> 1) | (high << 31);
    high >>>= 1;
    if (isOdd) [low, high] = [low ^ 0xac4bc9b5, high ^ 0x95ac9329];
  }
  TABLE[2 * byte] = low;
  TABLE[2 * byte + 1] = high;
}

/** The checksum at the end of a file. */
export class Sum {
  #low: number;
  #high: number;

  /** Continues from an earlier {@link state}. */
  constructor([low, high]: readonly [number, number] = [0, 0]) {
    this.#low = low;
    this.#high = high;
  }

  get state(): [number, number] {
    return [this.#low, this.#high];
  }

  add(bytes: Uint8Array): void {
    let [low, high] = [this.#low, this.#high];
    for (let at = 0; at < bytes.length; at++) {
      const entry = 2 * ((low ^ bytes[at]!) & 0xff);
      low = ((low >>> 8) | (high << 24)) ^ TABLE[entry]!;
      high = (high >>> 8) ^ TABLE[entry + 1]!;
    }
    [this.#low, this.#high] = [low, high];
  }

  bytes(): Uint8Array {
    return littleEndian((BigInt(this.#high) << 32n) | BigInt(this.#low >>> 0));
  }
}
