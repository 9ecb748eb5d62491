// The command methods and parameters that changed since 371eb1d. replies.json has the results.
import { type Cachelet, open, type OpenOptions } from "cachelet";
import { LIBRARY } from "../../05911d7/programs/checks.js";

const calls: Record<string, (db: Cachelet) => unknown> = {
  functionLoad: (db) => db.functionLoad(LIBRARY),
  functionDump: async (db) => (await db.functionDump()) instanceof Uint8Array,
  functionRestore: async (db) => db.call("FUNCTION", "RESTORE", await db.functionDump(), "FLUSH"),
  "allkeys-auto": (db) => db.configSet("maxmemory-policy", "allkeys-auto"),
  "volatile-auto": (db) => db.configSet("maxmemory-policy", "volatile-auto"),
  maxstorage: (db) => db.configGet("maxstorage"),
};

/** The name and result of each call. */
export async function callAll(
  clientOf: (db: Cachelet) => unknown,
  options?: OpenOptions,
): Promise<[string, unknown][]> {
  const db = await open(options);
  const results: [string, unknown][] = [];
  for (const [name, call] of Object.entries(calls)) results.push([name, await call(clientOf(db) as Cachelet)]);
  await db.close();
  return results;
}
