// Writes stores in storage format 1, as the releases up to format 3 did, because large fixtures cannot go in git.
// This describes data that users already have, so it must not follow changes to the engine.
//
//   frame      length u32 LE | CRC64 of the payload u64 LE | payload: kind u8 | version 1 | body in postcard
//   manifest   M  0 | snapshot, time, sequence, has log, epoch, first log | chunks | no chunks that are leaving
//   chunk/…    S  database, segment, count | key, no expiry, access | RDB type and value | key …
//   log/…      L  epoch, number of the first effect | time since the last group | argc, database, words | … | 0 | …
import { keySlot } from "../../../dist/client/scatter.js";
import { range } from "./values.mjs";

const WRITTEN_AT = Date.UTC(2026, 0, 1);
const SNAPSHOT = 1;
const EPOCH = 1;
const FIRST_LOG = 2;
const LRU_CLOCK = (WRITTEN_AT / 1000) & 0xffffff;
const SEGMENTS = 1024;

/** The segments of 16 databases. */
const POSITIONS = 16 * SEGMENTS;
const LISTPACK_BYTES = 8192;
const RDB = { string: 0, hash: 4, quicklist: 18, packedNode: 2 };

/** The low and high halves of the table for Redis' CRC64. */
const [CRC_LOW, CRC_HIGH] = [0n, 32n].map((shift) =>
  Int32Array.from({ length: 256 }, (_, byte) => {
    let crc = BigInt(byte);
    for (let bit = 0; bit < 8; bit++) crc = crc & 1n ? (crc >> 1n) ^ 0x95ac9329ac4bc9b5n : crc >> 1n;
    return Number(BigInt.asIntN(32, crc >> shift));
  }),
);

function frame(kind, body) {
  const bytes = Buffer.concat([Buffer.alloc(12), Buffer.of(kind.charCodeAt(0), 1), ...body]);
  let [low, high] = [0, 0];
  for (let at = 12; at < bytes.length; at++) {
    const index = (low ^ bytes[at]) & 0xff;
    low = ((low >>> 8) | (high << 24)) ^ CRC_LOW[index];
    high = (high >>> 8) ^ CRC_HIGH[index];
  }
  bytes.writeUInt32LE(bytes.length - 12, 0);
  bytes.writeInt32LE(low, 4);
  bytes.writeInt32LE(high, 8);
  return bytes;
}

/** Postcard's unsigned integers. A signed one that is not negative is written as twice its value. */
function varints(...numbers) {
  const bytes = [];
  for (let number of numbers) {
    for (; number >= 0x80; number = Math.floor(number / 0x80)) bytes.push(0x80 | (number % 0x80));
    bytes.push(number);
  }
  return Buffer.from(bytes);
}

const bytesOf = (word) => (word instanceof Uint8Array ? word : Buffer.from(String(word)));
const postcardBytes = (word) => [varints(bytesOf(word).length), bytesOf(word)];

function rdbLength(length) {
  if (length < 64) return Buffer.of(length);
  if (length < 16384) return Buffer.of(0x40 | (length >> 8), length);
  return Buffer.of(0x80, length >>> 24, length >> 16, length >> 8, length);
}

const rdbString = (word) => [rdbLength(bytesOf(word).length), bytesOf(word)];

/** Supports only strings of 126 to 4,095 bytes, which have a header and a trailer of two bytes each. */
function listpack(elements) {
  const entries = elements.flatMap((element) => {
    const { length } = element;
    return [Buffer.of(0xe0 | (length >> 8), length), element, Buffer.of((length + 2) >> 7, (length + 2) | 0x80)];
  });
  const bytes = Buffer.concat([Buffer.alloc(6), ...entries, Buffer.of(0xff)]);
  bytes.writeUInt32LE(bytes.length, 0);
  bytes.writeUInt16LE(elements.length, 4);
  return bytes;
}

/** Splits an array or a buffer into pieces of `size` items. */
export const split = (items, size) =>
  range(Math.ceil(items.length / size), (index) => items.slice(index * size, (index + 1) * size));

export const stringValue = (value) => [Buffer.of(RDB.string), ...rdbString(value)];

/** @param entries pairs of a field and a value */
export const hashValue = (entries) => [
  Buffer.of(RDB.hash),
  rdbLength(entries.length),
  ...entries.flat().flatMap(rdbString),
];

/** @param elements strings of equal length */
export function listValue(elements) {
  const nodes = split(elements, Math.floor((LISTPACK_BYTES - 7) / (elements[0].length + 4)));
  const encoded = nodes.flatMap((node) => [rdbLength(RDB.packedNode), ...rdbString(listpack(node))]);
  return [Buffer.of(RDB.quicklist), rdbLength(nodes.length), ...encoded];
}

/** @param chunks the first position, the position after the last, the bytes and the parts of each chunk */
function manifest(chunks) {
  const header = varints(0, SNAPSHOT, 2 * WRITTEN_AT, 0, 1, EPOCH, FIRST_LOG, chunks.length);
  return frame("M", [header, ...chunks.map((chunk, number) => varints(SNAPSHOT, number, ...chunk)), varints(0)]);
}

const padded = (number, digits) => String(number).padStart(digits, "0");

/**
 * The objects of a store with an empty snapshot and one log.
 * @param frames each frame is an array of atomic groups, and each group is an array of commands
 */
export function logStore(frames) {
  let sequence = 1;
  const encoded = frames.map((groups) => {
    const body = [varints(EPOCH, sequence)];
    for (const [index, commands] of groups.entries()) {
      body.push(varints(index === 0 ? 2 * WRITTEN_AT : 0));
      for (const words of commands) body.push(varints(words.length, 0), ...words.flatMap(postcardBytes));
      body.push(varints(0));
      sequence += commands.length;
    }
    return frame("L", body);
  });
  return new Map([
    ["manifest", manifest([[0, POSITIONS, 0, 0]])],
    [`log/${padded(FIRST_LOG, 12)}`, Buffer.concat(encoded)],
  ]);
}

/**
 * The objects of a store whose snapshot has one frame, of at least 256 KB, and whose log is empty.
 * @param entries pairs of a key and an encoded value. All keys must be in one hash slot
 * @param objectLimit the store's largest object. A longer chunk is split into parts
 */
export function segmentStore(entries, objectLimit) {
  const segment = keySlot(entries[0][0]) % SEGMENTS;
  const encoded = entries.flatMap(([key, value]) => [
    ...postcardBytes(key),
    varints(0, LRU_CLOCK),
    Buffer.concat(value),
  ]);
  const chunk = frame("S", [varints(0, segment, entries.length), ...encoded]);
  const parts = split(chunk, objectLimit);
  const name = `chunk/${padded(SNAPSHOT, 12)}.00000`;
  const chunks = [
    [0, segment + 1, chunk.length, parts.length],
    [segment + 1, POSITIONS, 0, 0],
  ];
  return new Map([
    ["manifest", manifest(chunks)],
    ...parts.map((part, index) => [parts.length === 1 ? name : `${name}.${padded(index, 5)}`, part]),
  ]);
}
