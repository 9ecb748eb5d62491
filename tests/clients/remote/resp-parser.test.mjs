// The RESP parser and the URL parser of js/resp, with seeded random input.
import assert from "node:assert/strict";
import { test } from "node:test";
import { concat, Decoder, encodeCommands } from "../../../dist/resp/codec.js";
import { afterFirstFrame, FrameReader, FrameScanner } from "../../../dist/resp/frames.js";
import { nodeReader } from "../../../dist/resp/nodes.js";
import { RequestReader } from "../../../dist/resp/requests.js";
import { invalidUrl, parseRedisUrl } from "../../../dist/resp/url.js";

const ROUNDS = Number(process.env.CACHELET_SEEDS ?? 2_000);

const bytesOf = (text) => new Uint8Array(Buffer.from(text, "latin1"));
const textOf = (bytes) => Buffer.from(bytes).toString("latin1");

/** Returns a function that draws an integer below its argument. */
function seeded(seed) {
  let state = Math.imul(seed, 0x9e3779b1) | 1;
  return (below) => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % below;
  };
}

const pick = (random, items) => items[random(items.length)];
const payload = (random) => Array.from({ length: random(12) }, () => pick(random, "\r\n$*-1a\xff")).join("");

/** A random RESP3 value, as Latin-1 text. */
function value(random, depth = 0) {
  const kind = random(depth > 3 ? 2 : 3);
  if (kind === 0)
    return `${pick(random, ["+OK", "+", "-ERR $5", ":-12", "_", ",inf", "#t", "(123", "$-1", "*-1"])}\r\n`;
  if (kind === 1) {
    const type = pick(random, "$$=!");
    const body = (type === "=" ? "txt:" : "") + payload(random);
    return `${type}${body.length}\r\n${body}\r\n`;
  }
  const [type, length] = [pick(random, "*~>%"), random(4)];
  const items = Array.from({ length: type === "%" ? 2 * length : length }, () => value(random, depth + 1));
  return `${type}${length}\r\n${items.join("")}`;
}

/** Passes `bytes` to `write` in random blocks, and overwrites each afterwards, as a transport may. */
function inBlocks(random, bytes, write) {
  const largest = pick(random, [2, 8, 200]);
  for (let at = 0; at < bytes.length;) {
    const block = Buffer.from(bytes.subarray(at, (at += random(largest))));
    write(block);
    block.fill(0);
  }
}

test("frames are the same wherever the stream is cut", () => {
  for (let seed = 1; seed <= ROUNDS; seed++) {
    const random = seeded(seed);
    const values = Array.from({ length: 1 + random(6) }, () => value(random));
    const stream = bytesOf(values.join(""));
    const frames = [];
    const reader = new FrameReader((bytes, start, end) => {
      frames.push(textOf(bytes.subarray(start, end)));
      const decoder = new Decoder().reset(bytes, start, end);
      decoder.read();
      assert.equal(decoder.at, end, `seed ${seed}: the decoder ends where the scanner does`);
    });
    inBlocks(random, stream, (block) => reader.write(block));
    assert.deepEqual(frames, values, `seed ${seed}`);

    const [whole, cut] = [[], []];
    nodeReader((node) => whole.push(node)).write(stream);
    const nodes = nodeReader((node) => cut.push(node));
    inBlocks(random, stream, (block) => nodes.write(block));
    assert.equal(whole.length, values.length, `seed ${seed}`);
    assert.deepEqual(cut, whole, `seed ${seed}`);

    let rest = "";
    inBlocks(
      random,
      stream,
      afterFirstFrame((bytes) => (rest += textOf(bytes))),
    );
    assert.equal(rest, values.slice(1).join(""), `seed ${seed}`);
  }
});

test("a corrupt stream is decoded or rejected as invalid RESP", () => {
  let rejected = 0;
  for (let seed = 1; seed <= 5 * ROUNDS; seed++) {
    const random = seeded(seed);
    const stream = bytesOf(value(random) + value(random));
    for (let edits = 1 + random(3); edits > 0; edits--)
      stream[random(stream.length)] = pick(random, "\r\n$*%-09x").charCodeAt(0);
    const readers = [
      new FrameReader((bytes, start, end) => {
        const decoder = new Decoder().reset(bytes, start, end);
        decoder.read();
        assert.equal(decoder.at, end);
      }),
      nodeReader(() => {}),
    ];
    for (const reader of readers) {
      try {
        inBlocks(random, stream, (block) => reader.write(block));
      } catch (error) {
        assert.match(error.message, /^invalid RESP reply/, `seed ${seed}: ${JSON.stringify(textOf(stream))}`);
        rejected++;
      }
    }
  }
  assert.ok(rejected > ROUNDS);
});

test("a malformed number is rejected rather than misread", () => {
  for (const text of [":12x", ":", ":-", ":1-", "$-2", "%-1", "*"])
    assert.throws(() => new FrameScanner().scan(bytesOf(`${text}\r\n`), 0), /malformed number/, text);
});

test("the scanner reads each byte of a large reply at most once", () => {
  const reply = bytesOf(`*20000\r\n${"$5\r\nhello\r\n".repeat(20_000)}`);
  const scanner = new FrameScanner();
  let reads = 0;
  let end = -1;
  for (let at = 0; at < reply.length; at += 1_000) {
    const count = (block, key) => ((reads += key === "length" ? 0 : 1), block[key]);
    assert.equal(end, -1);
    end = scanner.scan(new Proxy(reply.subarray(at, at + 1_000), { get: count }), 0);
  }
  assert.equal(end, reply.length % 1_000);
  assert.ok(reads < reply.length);
});

test("encoded commands are read back unchanged, among inline requests", () => {
  const args = ["GET", "", "naïve ✓", "a\r\nb", -1.5, 2n ** 64n, Uint8Array.of(0, 13, 10, 255)];
  const expected = (arg) => (arg instanceof Uint8Array ? arg : new TextEncoder().encode(String(arg)));
  for (let seed = 1; seed <= ROUNDS; seed++) {
    const random = seeded(seed);
    const commands = Array.from({ length: random(4) }, () =>
      Array.from({ length: 1 + random(4) }, () => pick(random, args)),
    );
    const reader = new RequestReader(1_000);
    const requests = [];
    inBlocks(random, concat([bytesOf("PING  x\r\n\r\n"), encodeCommands(commands)]), (block) =>
      requests.push(...reader.take(new Uint8Array(block))),
    );
    assert.deepEqual(
      requests,
      [["PING", "x"], ...commands].map((command) => command.map(expected)),
      `seed ${seed}`,
    );
  }
  const long = ["x".repeat(700_000), "y".repeat(700_000), "z"];
  assert.deepEqual(new Decoder().reset(encodeCommands([long])).read(), long);
  assert.throws(() => [...new RequestReader(10).take(bytesOf("*1\r\n$100\r\nabcdef"))], /invalid bulk length/);
});

test("Redis URLs", () => {
  const none = { port: undefined, user: "", password: "", database: undefined, tls: false };
  assert.deepEqual(parseRedisUrl("redis://cache/"), { ...none, host: "cache" });
  assert.deepEqual(parseRedisUrl("rediss://a%40b:p%2Fw@[::1]:6380/2?x=1"), {
    host: "::1",
    port: 6380,
    user: "a@b",
    password: "p/w",
    database: 2,
    tls: true,
  });
  assert.equal(parseRedisUrl("redis://:100%@cache").password, "100%");
  for (const text of ["cache:6379", "http://cache", "redis://cache/one", "redis://cache:99999", ""])
    assert.equal(parseRedisUrl(text), undefined, text);
  assert.doesNotMatch(invalidUrl("redis://user:se/cr@et@cache"), /se\/cr|et@/);
});
