// Finds out what a source holds, with whichever of INFO, HELLO, SELECT, DBSIZE and FUNCTION it allows.
import { ReplyError } from "../../../errors/index.js";
import { addLibraries, keyspaceOf, LIST_LIBRARIES, parseInfo } from "../../../redis-files/dump.js";
import { FILE_DATABASES, type Libraries, type Runner, textOf } from "../../../redis-files/items.js";
import { isUnavailable } from "../../../redis-files/values.js";
import type { Arg, Reply } from "../../../resp/codec.js";
import { isMyself, parseNodes } from "../nodes.js";
import { warn } from "../report.js";
import type { LimitedRunner } from "./limits.js";
import type { Omissions } from "./omissions.js";

/** The fields of INFO. It is empty if the command is forbidden. */
export type Info = Map<string, string>;

const one = async (runner: Runner, db: number, ...args: Arg[]): Promise<Reply> => (await runner.run(db, [args]))[0]!;

/** An ACL that denies one key still allows the command. */
export const isCommandRefused = (reply: Reply | undefined): boolean =>
  isUnavailable(reply) && !/^NOPERM .*\baccess\b.*\bkeys?\b/.test((reply as ReplyError).message);

export async function readInfo(runner: Runner): Promise<Info> {
  const reply = await one(runner, 0, "INFO");
  return parseInfo(reply instanceof ReplyError ? "" : textOf(reply));
}

/** Whether an export cannot rely on INFO and DUMP. Upstash has both, but its payloads may not be those of Redis. */
export async function isRestricted(runner: Runner): Promise<boolean> {
  const reply = await one(runner, 0, "INFO", "server");
  if (reply instanceof ReplyError) return isUnavailable(reply);
  const info = parseInfo(textOf(reply));
  if (info.has("cachelet_version")) return false;
  return info.has("upstash_version") || isCommandRefused(await one(runner, 0, "DUMP", ""));
}

/** No ACL can forbid HELLO. */
export async function isClusterNode(runner: Runner, info: Info): Promise<boolean> {
  if (info.size > 0) return info.get("cluster_enabled") === "1";
  const reply = await one(runner, 0, "HELLO", 2);
  const words = Array.isArray(reply) ? reply.map(textOf) : [];
  return words[words.indexOf("mode") + 1] === "cluster";
}

/** Whether a REST API reaches only part of a cluster. That of Durable Objects, which have no bus port, reaches all. */
export async function servesOneNode(runner: Runner): Promise<boolean> {
  const info = await readInfo(runner);
  if (info.get("cluster_enabled") !== "1") return false;
  const nodes = await one(runner, 0, "CLUSTER", "NODES");
  // A hosted service hides its cluster behind a proxy.
  if (nodes instanceof ReplyError) return info.has("cachelet_version");
  const text = textOf(nodes);
  return !text.includes("@0 ") && parseNodes(text).some((node) => node.slots.length > 0 && !isMyself(node));
}

/** The number of keys in a database, 0 if it is unknown, or the error of a database that cannot be read. */
async function sizeOf(runner: Runner, db: number): Promise<number | ReplyError> {
  const size = await one(runner, db, "DBSIZE");
  if (typeof size === "number") return size;
  const page = await one(runner, db, "SCAN", 0, "COUNT", 1);
  return page instanceof ReplyError ? page : 0;
}

/** The databases to copy, with their number of keys where it is known. `only` selects one. */
export async function findDatabases(
  runner: LimitedRunner,
  info: Info,
  only: number | undefined,
  omissions: Omissions,
): Promise<Map<number, number>> {
  const listed = keyspaceOf(Array.from(info, (field) => field.join(":")).join("\n"));
  const first = only ?? 0;
  const firstSize = await sizeOf(runner, first);
  // If this database cannot be read, its scan reports why.
  const sizes = new Map([[first, typeof firstSize === "number" ? firstSize : 0]]);
  for (const [db, keys] of listed) {
    if (db === first) continue;
    const size = only === undefined ? await sizeOf(runner, db) : undefined;
    if (size === undefined) warn(`skipped database ${db} with ${keys} keys, because the URL names database ${only}`);
    else if (size instanceof ReplyError) omissions.add(`database ${db} with ${keys} keys`, size.message);
    else sizes.set(db, size);
  }
  // An INFO that omits the keys of database 0 may omit other databases too.
  const isListed = info.size > 0 && (listed.size > 0 || firstSize === 0);
  if (isListed || only !== undefined) return sizes;
  for (let db = 1; db < FILE_DATABASES; db++) {
    const size = await sizeOf(runner, db);
    if (typeof size === "number") sizes.set(db, size);
    else {
      if (isUnavailable(size))
        omissions.add(
          `any other databases of ${runner.name}`,
          "it allows neither INFO nor SELECT. To copy only database 0, end the source URL with /0",
        );
      break;
    }
  }
  return sizes;
}

/** Adds the function libraries of one master to `libraries`. */
export async function findLibraries(
  runner: Runner & { name: string },
  info: Info,
  libraries: Libraries,
  omissions: Omissions,
): Promise<void> {
  const reply = await one(runner, 0, ...LIST_LIBRARIES);
  if (!(reply instanceof ReplyError)) return void addLibraries(libraries, reply);
  const count = Number(info.get("number_of_libraries"));
  const predatesFunctions = parseInt(info.get("redis_version") ?? "") < 7;
  // A service that lacks the command has no libraries, but an ACL can hide them.
  const hasNone = count === 0 || predatesFunctions || (isUnavailable(reply) && reply.code !== "NOPERM");
  if (count > 0) omissions.add(`${count} function libraries of ${runner.name}`, reply.message);
  else if (!hasNone || !isUnavailable(reply))
    omissions.add(`any function libraries of ${runner.name}`, `${reply.message}. Allow FUNCTION LIST`);
}
