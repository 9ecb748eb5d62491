// Hides the keys that a shard stores but does not own from commands that list or count all keys. Such keys are being
// imported, or remain from slots that the shard has lost.
import { word } from "../../client/marks.js";
import { keySlot } from "../../client/scatter.js";
import type { Arg } from "../../engine/types.js";
import { concat, Decoder, type Reply } from "../../resp/codec.js";
import { encodeReply } from "../../resp/encode-reply.js";
import { encode } from "../../resp/text.js";
import type { Shard } from "./shard.js";
import type { EngineSlots } from "./slots.js";
import { ownerOf, ownersOf, rangesOf } from "./table.js";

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
  const owners = ownersOf(table);
  const width = name === "scan" && scansWithTypes(args) ? 2 : 1;
  const keep = (items: Reply) =>
    (items as Uint8Array[]).filter((_, i, all) => owners[keySlot(all[i - (i % width)]!)] === index);
  const found = decoded(reply) as Reply[];
  return concat(encodeReply(name === "keys" ? keep(found) : [found[0]!, keep(found[1]!)]));
}
