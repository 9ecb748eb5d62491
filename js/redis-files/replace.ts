// Decides whether an import with `replace` deletes a large key before it sends the new value.
//
// Normally the previous value stays until the new one is complete. It is deleted first only if the server cannot hold
// both, and the new value is expected to fit then. A value that would be refused anyway must not cost the previous one.
import { ReplyError } from "../errors/index.js";
import { infoOf, parseInfo } from "./dump.js";
import { ask, type Item, type Runner, type Target, textOf } from "./items.js";
import { BATCH_BYTES } from "./large-key.js";

/** Allows for a value that takes more memory on the target than in the staging database. */
const SIZE_MARGIN = 1.25;

/** A request is received, stored, logged and replicated, and a write leaves room for another copy of its elements. */
const REQUEST_COPIES = 6;

/** The part of `memoryLimit` that writes cannot use: reserves and fragmentation. */
const UNUSABLE_SHARE = 1 / 8;

/**
 * `file` has the new value, and `longestPiece` is the size of the longest piece of its commands. An error says that the
 * value must not be sent.
 */
export async function shouldDeleteFirst(
  server: Target,
  file: Runner,
  item: Item,
  longestPiece: number,
): Promise<boolean | ReplyError> {
  const [previous, ttl] = await server.run(item.db, [
    ["MEMORY", "USAGE", item.key, "SAMPLES", 0],
    ["TTL", item.key],
  ]);
  const info = typeof previous === "number" && (await infoOfOwner(server, item));
  if (!info) return false;
  const isOrdered = ["list", "stream", "zset"].includes(textOf(await ask(file, item.db, "TYPE", item.key)));
  // Such a server keeps most of the new value in its store.
  if (isOrdered && Number(info.get("maxstorage")) > 0 && info.has("stored_parts_writes")) return false;
  const request = Math.max(longestPiece, BATCH_BYTES);
  const maxmemory = Number(info.get("maxmemory")) || Infinity;
  const inMemory = Number(await ask(file, item.db, "MEMORY", "USAGE", item.key, "SAMPLES", 0));
  // The staging database may do the same. DUMPUPTO reports a size that includes the stored parts.
  const size = isOrdered ? Math.max(inMemory, Number(await ask(file, item.db, "DUMPUPTO", item.key, 0))) : inMemory;
  const limit = Math.min(
    maxmemory - 2 * request,
    Number(info.get("total_system_memory")) * (1 - UNUSABLE_SHARE) - REQUEST_COPIES * request,
  );
  const used = Number(info.get("used_memory"));
  const withBoth = used + SIZE_MARGIN * size;
  // MEMORY USAGE also counts the parts of a collection that are in the store.
  const freed = Math.min(previous, used);
  // Such a policy would evict the previous value in the end, and other keys before it.
  const evictsAnyKey = info.get("maxmemory_policy")?.startsWith("allkeys") ?? false;
  if (withBoth > limit && (evictsAnyKey || withBoth - freed <= limit)) return true;
  // Such a policy would evict every key with a TTL, and then the incomplete value.
  const isHopeless = info.get("maxmemory_policy")?.startsWith("volatile") && ttl === -1 && previous + size > maxmemory;
  if (!isHopeless) return false;
  return new ReplyError(
    "OOM both values together exceed maxmemory. The key is unchanged. Delete it first or raise the limit",
  );
}

/** The INFO of the node that has a key, or undefined if it cannot be read. */
async function infoOfOwner(server: Target, { db, key }: Item): Promise<Map<string, string> | undefined> {
  const [master] = await server.masters();
  if ((await infoOf(master!, "cluster")).get("cluster_enabled") !== "1") return infoOf(master!, "default");
  // A script is routed by its key, also through the Worker of a Durable Object cluster.
  const [reply] = await server.run(db, [["EVAL_RO", "return redis.call('INFO')", 1, key]]);
  return reply instanceof ReplyError ? undefined : parseInfo(textOf(reply));
}
