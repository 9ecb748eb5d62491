// Hides the keys that a shard stores but does not own from commands that list or count all keys. Such keys are being
// imported, or remain from slots that the shard has lost.
import { word } from "../../client/marks.js";
import { keySlot } from "../../client/scatter.js";
import type { Arg } from "../../engine/types.js";
import { MAX_BUFFERED_BYTES } from "../../http/isolate-memory.js";
import { dropTails, hasTail } from "../../http/reply-tail.js";
import { concat, Decoder, type Reply } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";
import type { Shard } from "./shard.js";
import type { EngineSlots } from "./slots.js";
import { ownerOf, ownersOf, rangesOf } from "./table.js";

const ARRAY = 0x2a;
const LF = 0x0a;

/** A list begins with its length, so it cannot be filtered while it is streamed. */
const TOO_MANY_KEYS = `-ERR a shard cannot list more than ${MAX_BUFFERED_BYTES >> 20} MB of keys at once while slots are moving. Use SCAN with a small COUNT\r\n`;

/** Decodes one reply, with strings as bytes. */
export function decoded(reply: Uint8Array): Reply {
  const decoder = new Decoder().reset(reply);
  decoder.binary = true;
  return decoder.read();
}

/** Whether a valid SCAN has WITHTYPE, which follows each key with its type. Every other option takes a value. */
function scansWithTypes(args: readonly Arg[]): boolean {
  return args.some((arg, i) => i >= 2 && i % 2 === 0 && word(arg) === "withtype");
}

/** Returns the reply to a command without the keys of other shards. */
export function withOwnKeys(args: readonly Arg[], reply: Uint8Array, shard: Shard, slots: EngineSlots): Uint8Array {
  const { table, index } = shard;
  const name = word(args[0]);
  // An error, or QUEUED in a transaction.
  if (reply[0] === 0x2d || reply[0] === 0x2b) return reply;
  if (name === "dbsize") return encode(`:${slots.count(rangesOf(table, index))}\r\n`);
  if (name === "randomkey" && shard.hasProvisionalSlots) {
    // The key may have been deleted since the time of a restore. The client picks another shard's key instead.
    const key = decoded(reply);
    return key instanceof Uint8Array && ownerOf(table, keySlot(key)) !== index ? encode("$-1\r\n") : reply;
  }
  if (name !== "keys" && name !== "scan") return reply;
  if (hasTail(reply)) {
    dropTails([reply]);
    return encode(TOO_MANY_KEYS);
  }
  const owners = ownersOf(table);
  // SCAN's list follows its cursor, which has only digits.
  const listAt = name === "scan" ? reply.indexOf(ARRAY, 1) : 0;
  return filterKeys(reply, listAt, name === "scan" && scansWithTypes(args), (key) => owners[keySlot(key)] === index);
}

/** Filters the list that ends a reply, in place. Decoded all at once, short keys would take many times their size. */
function filterKeys(
  reply: Uint8Array,
  listAt: number,
  hasTypes: boolean,
  keeps: (key: Uint8Array) => boolean,
): Uint8Array {
  const start = reply.indexOf(LF, listAt) + 1;
  const decoder = new Decoder().reset(reply, start);
  decoder.binary = true;
  let end = start;
  let count = 0;
  while (decoder.at < reply.length) {
    const itemAt = decoder.at;
    const key = decoder.read() as Uint8Array;
    if (hasTypes) decoder.read();
    if (!keeps(key)) continue;
    reply.copyWithin(end, itemAt, decoder.at);
    end += decoder.at - itemAt;
    count += hasTypes ? 2 : 1;
  }
  return concat([reply.subarray(0, listAt), encode(`*${count}\r\n`), reply.subarray(start, end)]);
}
