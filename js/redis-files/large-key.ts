// Sends a large key as ordinary commands of bounded size, so that the target never holds it twice.
//
// The commands build a temporary key, which is renamed once it is complete. On a server it has a TTL, so an interrupted
// import cleans up after itself.
import type { Cachelet } from "../client/client.js";
import { keySlot, keysOf } from "../client/scatter.js";
import { ReplyError } from "../errors/index.js";
import { FILE_COMMANDS } from "../generated/numbers.js";
import { ask, type Item, type Runner, textOf } from "./items.js";
import { type Arg, concat, Decoder, type Reply } from "../resp/codec.js";
import { encode } from "../resp/text.js";
import { Sum } from "./writer.js";

/** The commands of one request have about this many bytes. */
export const BATCH_BYTES = 512 << 10;

/** The temporary key expires this long after the last request. */
const TEMPORARY_TTL_MS = 120_000;

/** Allows for a server whose clock is ahead, when a key that is about to expire is missing. */
export const CLOCK_MARGIN_MS = 60_000;

/** A temporary name starts with this much of the key, so that ACL key patterns usually match it. */
const PREFIX_BYTES = 64;

const LOST =
  "ERR the incomplete key was evicted, expired or overwritten on the target. Raise maxmemory, and run one import at a time";
export const EXISTS = "BUSYKEY Target key name already exists.";

/** A hash tag that every target uses as it is. Below a cluster's `ratelimitPrefix`, one with glob characters is replaced. */
const PLAIN_TAG = /^[^{]*\{[^*?[\]\\}]+\}/;

const OPENING_BRACE = 0x7b;

/**
 * A name for `key` in the hash slot `slot`. It always has a hash tag, because a target may add its own to other names.
 * It is always the same, so a repeated import replaces what the last one left behind.
 */
export function temporaryName(key: Uint8Array, slot = keySlot(key)): Uint8Array {
  const sum = new Sum();
  sum.add(key);
  const digest = Array.from(sum.bytes(), (byte) => byte.toString(16).padStart(2, "0")).join("");
  const suffix = `:importing:${digest}:`;
  const start = key.subarray(0, PREFIX_BYTES);
  if (PLAIN_TAG.test(String.fromCharCode(...start)) && keySlot(start) === slot) return concat([start, encode(suffix)]);
  let tag = 0;
  while (keySlot(String(tag)) !== slot) tag++;
  // Only the first opening brace can begin a tag.
  const braceAt = start.indexOf(OPENING_BRACE);
  return concat([braceAt < 0 ? start : start.subarray(0, braceAt), encode(`${suffix}{${tag}}`)]);
}

/** Asks the target, because a cluster with `ratelimitPrefix` routes some keys by another name than their own. */
async function slotOn(target: Runner, { db, key }: Item): Promise<number> {
  const [slot] = await target.run(db, [["CLUSTER", "KEYSLOT", key]]);
  // The target is not a cluster, or the user may not ask. If the slot matters and is wrong, RENAME reports it.
  return typeof slot === "number" ? slot : keySlot(key);
}

/**
 * The commands that rebuild a key of `source` without its TTL, encoded, or none if it is missing or too small to split.
 * The key must not change during the iteration, not even by the expiration of a field.
 */
export function* streamCommands(source: Cachelet, { db, key }: Pick<Item, "db" | "key">): Generator<Uint8Array> {
  const request = concat([new Uint8Array(Uint32Array.of(db).buffer), key]);
  const next = () => source.instance.door.file(FILE_COMMANDS, request);
  let piece = next();
  try {
    for (; piece.length > 0; piece = next()) yield piece;
  } finally {
    // The engine starts another key only after the end of this one.
    while (piece.length > 0) piece = next();
  }
}

/** Collects {@link streamCommands} at once, for a database in which fields can expire. */
export const encodedCommands = (source: Cachelet, item: Pick<Item, "db" | "key">): Uint8Array[] => [
  ...streamCommands(source, item),
];

/** Decodes the result of {@link encodedCommands} into batches for the key `name`. The first batch is one command. */
export function* batchesOf(pieces: Iterable<Uint8Array>, name: Uint8Array): Generator<Arg[][]> {
  let [batch, bytes]: [Arg[][], number] = [[], BATCH_BYTES];
  for (const piece of pieces) {
    const decoder = new Decoder().reset(piece);
    decoder.binary = true;
    while (decoder.at < piece.length) {
      const start = decoder.at;
      const args = decoder.read() as Uint8Array[];
      if (textOf(args[0]) === "PEXPIREAT") continue;
      args[keysOf(args)[0]!] = name;
      batch.push(args);
      if ((bytes += decoder.at - start) < BATCH_BYTES) continue;
      yield batch;
      [batch, bytes] = [[], 0];
    }
  }
  if (batch.length > 0) yield batch;
}

/** Gives the complete temporary key the TTL of the real one. */
export const expiryCommand = (name: Uint8Array, { expireAt }: Item): Arg[] =>
  expireAt === "0" ? ["PERSIST", name] : ["PEXPIREAT", name, expireAt];

export interface SendOptions {
  replace: boolean;
  /** Deletes the key that is replaced first, because the target has no room for both values. */
  deletesFirst: boolean;
}

/** Returns the error with which the target refused the key, if it did. The temporary key is then deleted. */
export async function sendLargeKey(
  target: Runner,
  item: Item,
  pieces: Iterable<Uint8Array>,
  options: SendOptions,
): Promise<ReplyError | undefined> {
  const name = temporaryName(item.key, await slotOn(target, item));
  try {
    await build(target, item, name, pieces, options);
    return undefined;
  } catch (error) {
    if (!(error instanceof ReplyError)) throw error;
    await target.run(item.db, [["UNLINK", name]]);
    if (error.code !== "OOM") return error;
    const advice = options.deletesFirst
      ? "The previous value was deleted to make room. Raise the limit"
      : `The key is unchanged. ${options.replace ? "Delete it first or raise" : "Raise"} the limit`;
    return new ReplyError(`${error.message} ${advice}`);
  }
}

async function build(
  target: Runner,
  item: Item,
  name: Uint8Array,
  pieces: Iterable<Uint8Array>,
  { replace, deletesFirst }: SendOptions,
): Promise<void> {
  const { db, key, expireAt } = item;
  const run = async (...commands: Arg[][]): Promise<Reply[]> => {
    const replies = await target.run(db, commands);
    const error = replies.find((reply) => reply instanceof ReplyError);
    if (error) throw error;
    return replies;
  };
  await run(["UNLINK", name]);
  if (deletesFirst) await run(["UNLINK", key]);
  // If the key is evicted, the next command recreates a fragment of it. The expiration time exposes that, because a
  // fragment has none. Its random part also exposes another import of the same key.
  const readDeadline = ["PEXPIRETIME", name];
  let deadline: Reply | undefined = -1;
  for (const batch of batchesOf(pieces, name)) {
    const renew = ["PEXPIRE", name, TEMPORARY_TTL_MS + Math.floor((Math.random() * TEMPORARY_TTL_MS) / 4)];
    const [found, , renewed] = (await run(...batch, readDeadline, renew, readDeadline)).slice(-3);
    if (found !== deadline || renewed === -2) throw new ReplyError(LOST);
    deadline = renewed;
  }
  const commands = [readDeadline, expiryCommand(name, item), [replace ? "RENAME" : "RENAMENX", name, key]];
  const [found, expiry, renamed] = await target.run(db, commands);
  const error = [found, expiry].find((reply) => reply instanceof ReplyError);
  if (error) throw error;
  if (found !== deadline) {
    if (renamed !== 0 && !(renamed instanceof ReplyError)) await ask(target, db, "UNLINK", key);
    throw new ReplyError(LOST);
  }
  if (renamed === 0) throw new ReplyError(EXISTS);
  if (!(renamed instanceof ReplyError)) return;
  const hasExpired = expireAt !== "0" && Number(expireAt) <= Date.now() + CLOCK_MARGIN_MS;
  if (!hasExpired || !renamed.message.includes("no such key")) throw renamed;
  // Like RESTORE with a time in the past.
  if (replace) await run(["UNLINK", key]);
}
