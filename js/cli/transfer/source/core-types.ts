// Reads strings, lists, sets, sorted sets and hashes in pieces of bounded size.
import { isUtf8 } from "node:buffer";
import { ReplyError } from "../../../errors/index.js";
import { textOf } from "../../../redis-files/items.js";
import { isUnavailable } from "../../../redis-files/values.js";
import type { Arg, Reply } from "../../../resp/codec.js";
import { isTooLarge } from "./limits.js";
import { NOT_TEXT } from "./rest.js";
import { attempt, call, CHANGED, checked, type Copy, Pager, PIECE_BYTES, SMALL_BYTES, type Steps } from "./steps.js";
import { isCommandRefused } from "./survey.js";

/** Up to this size, a string is read with one GET, which cannot mix two values. */
const MAX_GET_BYTES = 8 << 20;

const isSame = (a: Reply | undefined, b: Uint8Array) => a instanceof Uint8Array && Buffer.compare(a, b) === 0;

export function* readString(copy: Copy): Steps {
  const { key } = copy;
  const start = yield* attempt(["GETRANGE", key, 0, SMALL_BYTES - 1]);
  // GETRANGE also returns an empty string for a missing key.
  if (start instanceof Uint8Array && start.length > 0 && start.length < SMALL_BYTES)
    return void copy.write(["SET", key, start]);
  const length = yield* call<number>("STRLEN", key);
  if (length <= MAX_GET_BYTES) {
    const value = yield* attempt(["GET", key], length);
    if (value === null) return;
    if (!isTooLarge(value)) return void copy.write(["SET", key, checked<Uint8Array>(value)]);
  }
  let first: Uint8Array | undefined;
  for (let at = 0, size = PIECE_BYTES; at < length;) {
    const reply = yield* attempt(["GETRANGE", key, at, Math.min(at + size, length) - 1], size);
    if (isTooLarge(reply) && size > 1) {
      size /= 2;
      continue;
    }
    const piece = checked<Uint8Array>(reply);
    if (piece.length === 0) throw new ReplyError(CHANGED);
    first ??= piece;
    copy.write(["APPEND", key, piece]);
    at += piece.length;
  }
  if (!first) throw new ReplyError(CHANGED);
  const firstNow = yield* attempt(["GETRANGE", key, 0, first.length - 1], first.length);
  // Parts of two strings are worse than none.
  if (!isSame(checked(firstNow), first) || (yield* call("STRLEN", key)) !== length) throw new ReplyError(CHANGED);
}

export function* readList(copy: Copy): Steps {
  const { key } = copy;
  const pager = new Pager();
  const range = (start: number) => pager.next<Uint8Array[]>((count) => ["LRANGE", key, start, start + count - 1]);
  const push = (elements: Uint8Array[]) => void (elements.length > 0 && copy.write(["RPUSH", key, ...elements]));
  const sample = yield* range(0);
  if (sample.length < pager.asked) return push(sample);
  // The size of the elements is now known. Starting over lets most lists fit in one reply, which is atomic.
  const length = yield* call<number>("LLEN", key);
  const first = yield* range(0);
  push(first);
  if (first.length < pager.asked) return;
  let count = first.length;
  while (count < length) {
    const elements = yield* range(count);
    if (elements.length === 0) break;
    push(elements);
    count += elements.length;
  }
  // A push or pop at the head shifts every index. One at the tail leaves the elements that were read in place.
  if (count < length || !isSame(yield* call("LINDEX", key, 0), first[0]!)) copy.flaws.add(CHANGED);
}

/** Passes each page to `store`. Every element that exists throughout is returned, some more than once. */
function* scan(command: string, key: Uint8Array, store: (items: Uint8Array[]) => Steps | void): Steps {
  const pager = new Pager();
  let cursor = "0";
  do {
    const [next, items] = yield* pager.next<[Reply, Uint8Array[]]>((count) => [command, key, cursor, "COUNT", count]);
    // A compact encoding is returned whole, whatever COUNT says.
    for (let at = 0; at < items.length; at += MAX_ARGUMENTS) yield* store(items.slice(at, at + MAX_ARGUMENTS)) ?? [];
    cursor = textOf(next);
  } while (cursor !== "0");
}

/** It is even, so that pairs stay together. */
const MAX_ARGUMENTS = 8192;

export const readSet = (copy: Copy): Steps =>
  scan("SSCAN", copy.key, (members) => void copy.write(["SADD", copy.key, ...members]));

const NEGATIVE_ZERO = Buffer.from("-0");

export function* readSortedSet(copy: Copy): Steps {
  const { key } = copy;
  const negativeZeros: Uint8Array[] = [];
  yield* scan("ZSCAN", key, (pairs) => {
    for (let at = 0; at < pairs.length; at += 2)
      if (isSame(pairs[at + 1], NEGATIVE_ZERO)) negativeZeros.push(pairs[at]!);
    // Reversing the reply puts each score before its member.
    copy.write(["ZADD", key, ...pairs.reverse()]);
  });
  // A listpack stores -0 as 0, and a large set is one during its first pieces. ZADD alone ignores an equal score.
  for (const member of negativeZeros) {
    copy.write(["ZREM", key, member]);
    copy.write(["ZADD", key, NEGATIVE_ZERO, member]);
  }
}

export const readHash = (copy: Copy): Steps =>
  scan("HSCAN", copy.key, (pairs) => {
    copy.write(["HSET", copy.key, ...pairs]);
    return readFieldTtls(
      copy,
      pairs.filter((_, at) => at % 2 === 0),
    );
  });

function* readFieldTtls(copy: Copy, fields: Uint8Array[]): Steps {
  const { key, refusals } = copy;
  let forbidden: ReplyError | undefined;
  for (const command of ["HPEXPIRETIME", "HPTTL"]) {
    const args: Arg[] = [command, key, "FIELDS", fields.length, ...fields];
    const reply = refusals.get(command) ?? (yield* attempt(args));
    if (!(reply instanceof ReplyError)) return applyFieldTtls(copy, fields, reply as number[], command === "HPTTL");
    if (isCommandRefused(reply)) refusals.set(command, reply);
    if (reply.code === "NOPERM") forbidden = reply;
    if (isUnavailable(reply)) continue;
    if (reply.message === NOT_TEXT) return yield* readTextFieldTtls(copy, fields);
    if (!isTooLarge(reply) || fields.length === 1) throw reply;
    yield* readFieldTtls(copy, fields.slice(0, fields.length >> 1));
    return yield* readFieldTtls(copy, fields.slice(fields.length >> 1));
  }
  // A server that does not know these commands has no field TTLs.
  if (forbidden) copy.flaws.add(`any field TTLs are missing: ${forbidden.message}`);
}

/** A REST API cannot name a binary field. That matters only on a server that has field TTLs. */
function* readTextFieldTtls(copy: Copy, fields: Uint8Array[]): Steps {
  const probe = yield* attempt(["HPTTL", copy.key, "FIELDS", 1, ""]);
  if (isUnavailable(probe) && (probe as ReplyError).code !== "NOPERM") return;
  copy.flaws.add(`a field was copied without its TTL, if it has one: ${NOT_TEXT}`);
  const named = fields.filter((field) => isUtf8(field));
  if (named.length > 0) yield* readFieldTtls(copy, named);
}

function applyFieldTtls(copy: Copy, fields: Uint8Array[], times: number[], isRelative: boolean): void {
  const now = isRelative ? Date.now() : 0;
  for (const [at, field] of fields.entries()) {
    const time = times[at] ?? -2;
    if (time === -2) copy.write(["HDEL", copy.key, field]);
    else if (time >= 0) copy.write(["HPEXPIREAT", copy.key, now + time, "FIELDS", 1, field]);
  }
}
