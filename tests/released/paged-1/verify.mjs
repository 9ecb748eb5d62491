// Checks one of this directory's stores: as written, after a new snapshot, and without `maxstorage`. Returns a list of problems.
import { readFileSync } from "node:fs";
import { open } from "cachelet";
import { files } from "cachelet/storage/files";
import { COMMANDS } from "./data.mjs";

export async function verify(directory, options) {
  const config = { save: "", "enable-debug-command": "yes" };
  const model = await open({ config });
  for (const command of Object.values(COMMANDS).flat()) model.call(...command);
  const problems = readFileSync(`${directory}/manifest`)[13] === 8 ? [] : ["the store does not have format 8"];
  for (const [round, maxstorage] of ["1gb", "1gb", 0].entries()) {
    const db = await open({ storage: files(directory), config: { ...config, maxstorage }, ...options });
    if (db.call("DEBUG", "DIGEST") !== model.call("DEBUG", "DIGEST"))
      problems.push(`the data differs in round ${round}`);
    // The digest only walks the pages, whereas a lookup depends on the stored order.
    if (model.keys("*").some((key) => db.type(key) !== model.type(key))) problems.push(`a key is missing in round ${round}`);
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
