// Checks one of this directory's stores, as written and after a new snapshot. Returns a list of problems.
import { readFileSync } from "node:fs";
import { open } from "cachelet";
import { files } from "cachelet/storage/files";

const id = (sequence) => `4102444800000-${sequence}`;

export async function verify(directory, options) {
  const problems = [];
  const same = (what, actual, expected) => {
    if (String(actual) !== String(expected)) problems.push(`${what}: ${actual} instead of ${expected}`);
  };
  for (const isLast of [false, true]) {
    same("format", readFileSync(`${directory}/manifest`)[13], 6);
    // The store's last snapshot is old, so a save point would start one before the SAVE below.
    const db = await open({ storage: files(directory), config: { save: "" }, ...options });
    const run = (line) => db.call(...line.split(" "));
    same("keys", db.dbsize(), 606);
    for (const key of ["snapshot", "patch", "log"]) {
      same(`doc:${key}`, run(`JSON.GET doc:${key}`), `{"name":"${key}","list":[1,2.5,null]}`);
      same(`IDMP in ${key}`, run(`XADD stream:${key} IDMP p i * f v`), id(1));
      same(`IDMPAUTO in ${key}`, run(`XADD stream:${key} IDMPAUTO p * f w`), id(2));
      if (!isLast) continue;
      const claimed = run(`XREADGROUP GROUP g d CLAIM 1000000000000 STREAMS stream:${key} >`)[`stream:${key}`];
      same(
        `released in ${key}`,
        claimed.map(([entry]) => entry),
        [id(2), id(0)],
      );
    }
    await db.asyncClient().save();
    await db.close();
  }
  return problems;
}
