// The loops that use wasm SIMD agree with plain models. Native tests run them only on portable instructions.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, test } from "node:test";
import { openSync } from "../../dist/platform/node.js";

const db = openSync();
after(() => db.close());

const LENGTHS = [1, 15, 16, 17, 63, 64, 65, 127, 129, 1001];
const REGISTERS = 16_384;

const noise = (length, seed) => createHash("shake128", { outputLength: length }).update(String(seed)).digest();
const read = (key) => Buffer.from(db.binary().get(key));

test("BITOP combines strings of unequal lengths", () => {
  const models = {
    AND: (a, b, c) => a & b & c,
    OR: (a, b, c) => a | b | c,
    XOR: (a, b, c) => a ^ b ^ c,
    NOT: (a) => ~a,
    DIFF: (a, b, c) => a & ~(b | c),
    DIFF1: (a, b, c) => ~a & (b | c),
    ANDOR: (a, b, c) => a & (b | c),
    ONE: (a, b, c) => (a ^ b ^ c) & ~(a & b & c),
  };
  for (const lengths of LENGTHS.flatMap((first) => [0, ...LENGTHS].map((last) => [first, 131, last]))) {
    for (const [name, model] of Object.entries(models)) {
      const sources = lengths.slice(0, model.length).map(noise);
      sources.forEach((bytes, key) => db.call("SET", key, bytes));
      db.call("BITOP", name, "result", ...sources.keys());
      const expected = Buffer.alloc(Math.max(...sources.map((bytes) => bytes.length))).map((_, at) =>
        model(...sources.map((bytes) => bytes[at] ?? 0)),
      );
      assert.deepEqual(read("result"), expected, `${name} ${lengths}`);
    }
  }
});

test("BITPOS finds a single bit in any byte", () => {
  for (const length of LENGTHS) {
    for (const bit of [0, 1]) {
      for (let position = 1; position < 8 * length; position += 7) {
        db.call("SET", "bits", Buffer.alloc(length, bit ? 0 : 255));
        db.call("SETBIT", "bits", position, bit);
        assert.equal(db.call("BITPOS", "bits", bit), position);
        assert.equal(db.call("BITPOS", "bits", bit, 0, position - 1, "BIT"), -1);
      }
    }
  }
});

/** A HyperLogLog without a cached cardinality. */
const withHeader = (encoding, body) =>
  Buffer.concat([Buffer.from(`HYLL${encoding}`), Buffer.alloc(10), Buffer.of(128), body]);

function dense(registers) {
  const body = Buffer.alloc((6 * REGISTERS) / 8);
  for (let bit = 0; bit < 6 * REGISTERS; bit++) {
    body[bit >> 3] |= ((registers[Math.floor(bit / 6)] >> (bit % 6)) & 1) << (bit % 8);
  }
  return withHeader("\0", body);
}

test("PFMERGE stores the maximum of each register", () => {
  const [a, b] = [1, 2].map((seed) => noise(REGISTERS, seed).map((byte) => byte & 63));
  db.call("MSET", "a", dense(a), "b", dense(b));
  db.call("PFMERGE", "a", "b");
  assert.deepEqual(read("a"), dense(a.map((value, at) => Math.max(value, b[at]))));
});

test("PFCOUNT of dense values and unions equals that of a sparse value, which is counted without vectors", () => {
  for (const gap of [1, 7, 17, 65, 1001, REGISTERS - 1]) {
    const registers = noise(REGISTERS, gap).map((byte, at) => (at % gap ? 0 : 1 + (byte & 31)));
    const runs = registers.map((value) => value && 128 | ((value - 1) << 2));
    db.call("MSET", "dense", dense(registers), "sparse", withHeader("\x01", runs));
    db.call("DEL", "merged");
    db.call("PFMERGE", "merged", "sparse");
    for (const keys of [["dense"], ["merged"], ["dense", "missing"], ["sparse", "missing"]]) {
      assert.equal(db.call("PFCOUNT", ...keys), db.call("PFCOUNT", "sparse"), `${keys} ${gap}`);
    }
  }
});

test("DIGEST of long strings equals that of Redis 8.8", () => {
  const digests = {
    241: "096b62c1b32bbff9",
    257: "49304eb2d9b3a650",
    1024: "2378fd7a4cf749f9",
    1025: "2294d1b7201b4f7c",
    5003: "27431d58885a8ed3",
  };
  for (const [length, digest] of Object.entries(digests)) {
    db.call("SET", "text", noise(Number(length), 0));
    assert.equal(db.call("DIGEST", "text"), digest);
  }
});

test("JSON strings keep a special character at any position", () => {
  for (const special of ['"', "\\", "\n", "\u001f", " ", "\u007f", "é", "😀"]) {
    for (let length = 0; length < 35; length++) {
      for (let at = 0; at <= length; at++) {
        const text = "x".repeat(at) + special + "y".repeat(length - at);
        const document = JSON.stringify({ [text]: [text, "after"] });
        db.call("JSON.SET", "document", "$", document);
        assert.equal(db.call("JSON.GET", "document"), document);
      }
    }
  }
});

test("JSON strings with a control character or invalid UTF-8 at any position are refused", () => {
  for (const byte of [0x00, 0x1f, 0x80, 0xff]) {
    for (let at = 2; at < 42; at++) {
      const document = Buffer.from(JSON.stringify(["x".repeat(40)]));
      document[at] = byte;
      assert.throws(() => db.call("JSON.SET", "document", "$", document), /line 1 column/);
    }
  }
});

test("DUMP ends with the CRC64 of a payload of any length", () => {
  const model = (bytes) => {
    let crc = 0n;
    for (const byte of bytes) {
      crc ^= BigInt(byte);
      for (let bit = 0; bit < 8; bit++) crc = (crc >> 1n) ^ (crc & 1n ? 0x95ac9329ac4bc9b5n : 0n);
    }
    return crc;
  };
  for (const length of [...LENGTHS, 1430, 1440, 1447, 2768, 2790, 20_001]) {
    db.call("SET", "dumped", noise(length, length));
    const payload = Buffer.from(db.binary().dump("dumped"));
    assert.equal(payload.readBigUInt64LE(payload.length - 8), model(payload.subarray(0, -8)), `${length}`);
  }
});
