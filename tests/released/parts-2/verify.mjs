// Checks one of this directory's stores: as written, after new writes and a snapshot, and without `maxstorage`. Returns a
// list of problems.
import { readFileSync } from "node:fs";
import { inspect } from "node:util";
import { open } from "cachelet";
import { files } from "cachelet/storage/files";
import { COMMANDS, MEMBERS } from "./data.mjs";

/** The digest only walks the leaves by score, whereas these depend on the members' hashes, and on the index pages. */
const lookups = (key) => [
  ["ZCARD", key],
  ["ZMSCORE", key, ...MEMBERS],
  ...MEMBERS.slice(0, 40).map((member) => ["ZRANK", key, member]),
  ["ZCOUNT", key, "(0", 40],
  ["ZREVRANGE", key, 70, 90, "WITHSCORES"],
  ["PEXPIRETIME", key],
];

const write = (key, round) => ["ZADD", key, ...MEMBERS.slice(60, 70).flatMap((member, at) => [at + round, member])];

/** Unlike JSON, this distinguishes infinite scores and -0. */
const textOf = (reply) => inspect(reply, { depth: null, maxArrayLength: null });

export async function verify(directory, options) {
  const config = { save: "", "enable-debug-command": "yes" };
  const model = await open({ config });
  for (const command of Object.values(COMMANDS).flat()) model.call(...command);
  const keys = model.keys("z:*");
  const problems = readFileSync(`${directory}/manifest`)[13] === 10 ? [] : ["the store does not have format 10"];
  for (const [round, maxstorage] of ["1gb", "1gb", 0].entries()) {
    const db = await open({ storage: files(directory), config: { ...config, maxstorage }, ...options });
    for (const command of [["DEBUG", "DIGEST"], ...keys.flatMap(lookups), ...keys.map((key) => write(key, round))]) {
      if (textOf(db.call(...command)) !== textOf(model.call(...command)))
        problems.push(`${command.join(" ")} differs in round ${round}`);
    }
    await db
      .asyncClient()
      .bgrewriteaof()
      .catch(() => {});
    await db.instance.persistence.flush();
    await db.close();
  }
  await model.close();
  return problems;
}
