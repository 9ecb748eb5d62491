// Checks one of this directory's stores: as written, after a new snapshot, and under another policy. Returns a list of
// problems.
import { readFileSync } from "node:fs";
import { open } from "cachelet";
import { files } from "cachelet/storage/files";

const recorded = JSON.parse(readFileSync(new URL("recorded.json", import.meta.url), "utf8"));

export async function verify(directory, name, { keepsHistory = true, ...options }) {
  const { keys, evicted } = recorded[name];
  const problems = [];
  for (const [round, policy] of ["allkeys-auto", "allkeys-auto", "allkeys-lru"].entries()) {
    const config = { save: "", maxmemory: "8mb", "maxmemory-policy": policy };
    const db = await open({ storage: files(directory), config, ...options });
    if (String(db.keys("*").sort()) !== String(keys)) problems.push(`round ${round}: the keys differ`);
    if (round === 0 && keepsHistory) problems.push(...verifyHistory(db, evicted));
    for (const key of keys) if (db.get(key) !== key.padEnd(200, ".")) problems.push(`round ${round}: ${key} differs`);
    await db.asyncClient().save();
    await db.close();
  }
  return problems;
}

function verifyHistory(db, evicted) {
  const problems = [];
  const meanLevel = (keys) => keys.reduce((sum, key) => sum + db.objectFreq(key), 0) / keys.length;
  const ranksHigher = (what, keys, others) => {
    const [level, otherLevel] = [meanLevel(keys), meanLevel(others)];
    if (!(level > otherLevel + 0.25)) problems.push(`${what} have level ${level}, and others ${otherLevel}`);
  };
  ranksHigher("popular keys", db.keys("hot:*"), db.keys("cold:*"));
  const unseen = evicted.map((key) => `unseen:${key}`);
  for (const key of [...evicted, ...unseen]) db.set(key, key.padEnd(200, "."));
  ranksHigher("evicted keys that return", evicted, unseen);
  db.del(...evicted, ...unseen);
  return problems;
}
