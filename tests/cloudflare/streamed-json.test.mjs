// Converting a random reply to JSON in chunks gives the same text as converting it at once.
import assert from "node:assert/strict";
import { test } from "node:test";
import { itemOf } from "../../dist/http/json.js";
import { withTail } from "../../dist/http/reply-tail.js";
import { JsonTail } from "../../dist/http/streamed-json.js";
import { Decoder } from "../../dist/resp/codec.js";
import { Chance } from "../js/oracle/generate.mjs";

/** Bytes as Latin-1: escapes, valid and invalid UTF-8, and a byte order mark. */
const FRAGMENTS = ["a", '"', "\\", "\0", "\xc3\xa9", "\xf0\x9f\x98\x80", "\xe2", "\xff", "\xef\xbb\xbf"];

function randomText(chance, fragments) {
  const length = [0, 49_140, 98_290][chance.below(3)] + chance.below(20);
  const pattern = Array.from({ length: 7 }, () => fragments[chance.below(fragments.length)]).join("");
  return "".padEnd(length, pattern);
}

function randomReply(chance, depth) {
  const kind = chance.below(depth > 0 ? 8 : 5);
  if (kind === 0) return [":-7\r\n", "$-1\r\n", "*-1\r\n"][chance.below(3)];
  if (kind === 1) return `-ERR ${randomText(chance, FRAGMENTS)}\r\n`;
  if (kind === 2) return `+${randomText(chance, FRAGMENTS.slice(0, 4))}\r\n`;
  if (kind < 5) {
    const text = randomText(chance, [...FRAGMENTS, "\r\n"]);
    return `$${text.length}\r\n${text}\r\n`;
  }
  const length = chance.below(5);
  return `*${length}\r\n${Array.from({ length }, () => randomReply(chance, depth - 1)).join("")}`;
}

function inRandomChunks(chance, bytes) {
  const tail = {
    size: bytes.length,
    read() {
      const chunk = bytes.subarray(bytes.length - this.size).slice(0, 1 + chance.below(70_000));
      this.size -= chunk.length;
      return chunk;
    },
    drop() {},
  };
  return withTail(tail.read(), tail);
}

for (const binary of [false, true])
  test(`random replies as ${binary ? "Base64" : "text"}`, () => {
    for (let seed = 1; seed <= 150; seed++) {
      const chance = new Chance(seed);
      const bytes = new Uint8Array(Buffer.from(randomReply(chance, 3), "latin1"));
      const expected = itemOf(Object.assign(new Decoder(), { binary }).reset(bytes).read(), binary);
      const json = new JsonTail(inRandomChunks(chance, bytes), binary, false);
      const chunks = [];
      while (json.size > 0) chunks.push(json.read());
      assert.ok(Buffer.concat(chunks).toString() === expected, `seed ${seed}`);
    }
  });
