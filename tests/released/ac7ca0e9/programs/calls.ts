// The replies that changed since d66b8d7. No command methods were added. replies.json has the results.
import { type Cachelet, open, type OpenOptions } from "cachelet";
import { memory } from "cachelet/storage/memory";

const calls: Record<string, (db: Cachelet) => unknown> = {
  "INFO persistence": async (db) => {
    const info = String(await db.call("INFO", "persistence"));
    const fields = ["", "_bytes", "_page_bytes", "_cached", "_storage_hits"].map((suffix) => `stored_keys${suffix}`);
    return fields.filter((field) => info.includes(`\n${field}:`));
  },
};

/** The name and result of each call. */
export async function callAll(
  clientOf: (db: Cachelet) => unknown,
  options?: OpenOptions,
): Promise<[string, unknown][]> {
  const db = await open({ ...options, storage: memory(), config: { maxstorage: "1gb" } });
  const results: [string, unknown][] = [];
  for (const [name, call] of Object.entries(calls)) results.push([name, await call(clientOf(db) as Cachelet)]);
  await db.close();
  return results;
}
