// Checks one of this directory's stores: as written, after new writes and a snapshot, and without `maxstorage`. Returns a
// list of problems.
import { readFileSync } from "node:fs";
import { open } from "cachelet";
import { files } from "cachelet/storage/files";
import { COMMANDS } from "./data.mjs";

/** The digest only walks the leaves, whereas these depend on the counts and bounds in the index pages. */
const lookups = (key) =>
  key.endsWith(":list")
    ? [["LLEN", key], ["LRANGE", key, 150, 170], ["LINDEX", key, -90], ["PEXPIRETIME", key]]
    : [["XLEN", key], ["XRANGE", key, 55, 70], ["XREVRANGE", key, 160, 145], ["XPENDING", key, "group"]];

const write = (key, round) => (key.endsWith(":list") ? ["LSET", key, 160, round] : ["XDEL", key, `${66 + round}-1`]);

export async function verify(directory, options) {
  const config = { save: "", "enable-debug-command": "yes" };
  const model = await open({ config });
  for (const command of Object.values(COMMANDS).flat()) model.call(...command);
  const keys = model.keys("*");
  const problems = readFileSync(`${directory}/manifest`)[13] === 9 ? [] : ["the store does not have format 9"];
  for (const [round, maxstorage] of ["1gb", "1gb", 0].entries()) {
    const db = await open({ storage: files(directory), config: { ...config, maxstorage }, ...options });
    for (const command of [["DEBUG", "DIGEST"], ...keys.flatMap(lookups), ...keys.map((key) => write(key, round))]) {
      if (JSON.stringify(db.call(...command)) !== JSON.stringify(model.call(...command)))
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
