// Encodes and parses packs. Numbers are little-endian.
//
//   header    "CLV"      version u8
//   record    key f64    length u32    check u32    the part's bytes     one for each part
//   index     key f64    offset u32                                      one for each entry, once the pack is finished
//   trailer   count u32  check u32
//
// An entry extends to the next one's offset, or to the index. The top bit of an offset marks a dead entry: a deleted
// part, or a torn or corrupt range, which repeats the previous key.
//
// A record's check covers its header and its position, so a copy of a pack inside a value does not pass for records.
// The trailer's check covers the index and the count. Both also cover the version and the pack's serial number. The
// engine checks the parts themselves.
//
// The index and the record headers are redundant. Reads use only the index, and a pack without an intact one is scanned.
import type { Store } from "../adapter.js";
import {
  DEAD,
  HEADER_BYTES,
  INDEX_ENTRY_BYTES,
  MAX_KEY,
  MAX_PART_BYTES,
  MAX_PARTS,
  PACK_BYTES,
  PACK_OVERHEAD,
  Pack,
  RECORD_HEADER_BYTES,
  TRAILER_BYTES,
} from "./pack.js";

const VERSION = 1;
export const HEADER = /* @__PURE__ */ Uint8Array.of(0x43, 0x4c, 0x56, VERSION);

/** No pack is this large. It limits the memory that parsing a corrupt object takes. */
const MAX_OBJECT_BYTES = 32 << 20;

/** The size of the buffer that {@link loadPack} needs. */
export const PROBE_BYTES = 256 << 10;

/** A synchronous store that appends. */
export interface PackStore extends Pick<Store, "description" | "limits"> {
  read(name: string, offset: number, target: Uint8Array): number | undefined;
  list(prefix: string): string[];
  write(...args: Parameters<Store["write"]>): void;
  sync(): void;
}

const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

const isKey = (key: number) => Number.isInteger(key) && key >= MAX_PARTS && key <= MAX_KEY;

function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1);
  return product ^ (product >>> 15);
}

/** Hashes the 32-bit words from `start` to `end`, which belong at `offset` in the pack. */
function checksum(view: DataView, start: number, end: number, pack: Pack, offset: number): number {
  let hash = mix(mix(mix(0x811c9dc5, VERSION), pack.serial), offset);
  for (let at = start; at < end; at += 4) hash = mix(hash, view.getInt32(at, true));
  return hash >>> 0;
}

/** Writes the header of the pack's next record to `view` at `at`. */
export function encodeRecordHeader(view: DataView, at: number, pack: Pack, key: number, length: number): void {
  view.setFloat64(at, key, true);
  view.setUint32(at + 8, length, true);
  view.setUint32(at + 12, checksum(view, at, at + 12, pack, pack.end), true);
}

/** Returns the index and the trailer. */
export function encodeIndex(pack: Pack): Uint8Array {
  const bytes = new Uint8Array(pack.count * INDEX_ENTRY_BYTES + TRAILER_BYTES);
  const view = viewOf(bytes);
  let at = 0;
  for (let entry = 0; entry < pack.count; entry++, at += INDEX_ENTRY_BYTES) {
    view.setFloat64(at, pack.key(entry), true);
    view.setUint32(at + 8, pack.offset(entry) + (pack.isLive(entry) ? 0 : DEAD), true);
  }
  view.setUint32(at, pack.count, true);
  view.setUint32(at + 4, checksum(view, 0, at + 4, pack, pack.end), true);
  return bytes;
}

/** Adds the live parts of `sources` to the empty `pack`, and returns its bytes. `read` returns a source's bytes. */
export function encodePack(pack: Pack, sources: readonly Pack[], read: (source: Pack) => Uint8Array): Uint8Array {
  const bytes = new Uint8Array(sources.reduce((sum, source) => sum + source.liveBytes, PACK_OVERHEAD));
  const view = viewOf(bytes);
  bytes.set(HEADER);
  pack.resize(sources.reduce((sum, source) => sum + source.liveCount, 0));
  for (const source of sources) {
    const old = read(source);
    for (let entry = 0; entry < source.count; entry++) {
      if (!source.isLive(entry)) continue;
      const part = old.subarray(source.offset(entry) + RECORD_HEADER_BYTES, source.offset(entry + 1));
      encodeRecordHeader(view, pack.end, pack, source.key(entry), part.length);
      bytes.set(part, pack.end + RECORD_HEADER_BYTES);
      pack.add(source.key(entry), RECORD_HEADER_BYTES + part.length, true);
    }
  }
  bytes.set(encodeIndex(pack), pack.end);
  return bytes;
}

/**
 * - `finished`: it has an intact index.
 * - `open`: it ends with a complete record, or with its header, so more records can follow.
 * - `torn`: it ends with anything else.
 * - `unknown`: neither its header nor any record is intact. It may be of a later version.
 */
export type PackState = "finished" | "open" | "torn" | "unknown";

/** Fills the empty `pack` from its object. Throws only if the store does. */
export function loadPack(store: PackStore, pack: Pack, probe: Uint8Array): PackState {
  const size = sizeOf(store, pack.name, probe);
  if (size >= MAX_OBJECT_BYTES) return "unknown";
  const read = (offset: number, length: number) => {
    const bytes = new Uint8Array(length);
    store.read(pack.name, offset, bytes);
    return bytes;
  };
  if (size >= PACK_OVERHEAD) {
    const count = viewOf(read(size - TRAILER_BYTES, TRAILER_BYTES)).getUint32(0, true);
    const start = size - TRAILER_BYTES - count * INDEX_ENTRY_BYTES;
    if (start >= HEADER_BYTES && parseIndex(pack, viewOf(read(start, size - start)), start)) return "finished";
  }
  return scan(pack, read(0, size));
}

/**
 * A store does not report sizes, so this searches for the read that comes up short. It starts at the size of a full
 * pack: reads beyond the end do not reach the disk, whereas a binary search would seek many times.
 */
function sizeOf(store: PackStore, name: string, probe: Uint8Array): number {
  let offset = Math.floor(Math.min(PACK_BYTES, store.limits.object) / probe.length) * probe.length;
  const readAt = () => store.read(name, offset, probe) ?? 0;
  let length = readAt();
  for (; length === 0 && offset > 0; length = readAt()) offset -= probe.length;
  for (; length === probe.length && offset < MAX_OBJECT_BYTES; length = readAt()) offset += probe.length;
  return offset + length;
}

/** Parses an index that starts at offset `start`. If it is corrupt, returns false and leaves the pack empty. */
function parseIndex(pack: Pack, view: DataView, start: number): boolean {
  const length = view.byteLength - TRAILER_BYTES;
  if (length === 0 || view.getUint32(length + 4, true) !== checksum(view, 0, length + 4, pack, start)) return false;
  const offsetAt = (at: number) => (at < length ? view.getUint32(at + 8, true) & ~DEAD : start);
  const lengthAt = (at: number) => offsetAt(at + INDEX_ENTRY_BYTES) - offsetAt(at);
  const isLiveAt = (at: number) => view.getInt32(at + 8, true) >= 0;
  for (let at = 0, previous = 0; at < length; at += INDEX_ENTRY_BYTES) {
    const key = view.getFloat64(at, true);
    const partBytes = lengthAt(at) - RECORD_HEADER_BYTES;
    const isValid = isLiveAt(at)
      ? key > previous && partBytes >= 0 && partBytes <= MAX_PART_BYTES
      : key >= previous && lengthAt(at) > 0;
    if (!isKey(key) || !isValid) return false;
    previous = key;
  }
  pack.resize(length / INDEX_ENTRY_BYTES);
  pack.end = offsetAt(0);
  for (let at = 0; at < length; at += INDEX_ENTRY_BYTES)
    pack.add(view.getFloat64(at, true), lengthAt(at), isLiveAt(at));
  return true;
}

/** Finds the records of a pack. After a corrupt header, it searches byte by byte for the next intact one. */
function scan(pack: Pack, bytes: Uint8Array): PackState {
  const view = viewOf(bytes);
  const skipTo = (offset: number) => {
    if (pack.count === 0) pack.end = offset;
    else if (offset > pack.end) pack.add(pack.lastKey, offset - pack.end, false);
  };
  let at = HEADER_BYTES;
  let recordsEnd = at;
  while (at + RECORD_HEADER_BYTES <= bytes.length) {
    const key = view.getFloat64(at, true);
    const partBytes = view.getUint32(at + 8, true);
    if (
      partBytes > MAX_PART_BYTES ||
      !isKey(key) ||
      (pack.count > 0 && key <= pack.lastKey) ||
      view.getUint32(at + 12, true) !== checksum(view, at, at + 12, pack, at)
    ) {
      at++;
      continue;
    }
    skipTo(at);
    recordsEnd = at + RECORD_HEADER_BYTES + partBytes;
    // A truncated record stays as a dead entry, so that its ID is not used again in a later pack.
    pack.add(key, Math.min(recordsEnd, bytes.length) - at, recordsEnd <= bytes.length);
    at = recordsEnd;
  }
  skipTo(bytes.length);
  pack.resize(pack.count);
  if (pack.count === 0 && HEADER.some((byte, index) => bytes[index] !== byte)) return "unknown";
  return recordsEnd === bytes.length ? "open" : "torn";
}
