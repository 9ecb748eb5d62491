// The commands whose effects a shard stores as settings, and which must also hold on shards that join later.
//
// Clients send them to the shards that own slots, and again if a reply shows new owners. A shard without slots copies the
// settings with the first batch of a move, so that they apply to its import, and with the last. The source runs no such command
// while it holds slots. So each change is either in the last copy, or its reply tells the client about the new shard.
import { word } from "../../client/marks.js";
import { isForAll } from "../../client/scatter.js";
import type { Arg } from "../../resp/codec.js";

/** Whether a command can change parameters or users, as CONFIG SET, ACL SETUSER and ACL DELUSER do. */
export const changesSettings = (args: readonly Arg[]): boolean =>
  /^(?:acl|config)$/.test(word(args[0])) && isForAll(args);
