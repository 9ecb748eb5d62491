// Imports an exported file into a new database.
import { built } from "../memory/support/build.mjs";
import { contentsOf } from "./contents.mjs";
import { DATABASES } from "./data.mjs";
import { applyPartSize, nodeSizesOf } from "./parts.mjs";
import { EngineConnection } from "./wire.mjs";

const { importRdb } = await built("redis-files/index.js");
const { memory } = await built("storage/memory.js");

/** The contents of the RDB file `chunks`, loaded within `memoryLimit` unless that is 0. */
export async function contentsOfBackup(simulation, chunks, { memoryLimit = 0, settings = {}, ...options }) {
  const db = await simulation.open({
    databases: DATABASES,
    ...(memoryLimit > 0 && { memoryLimit }),
    ...(settings.maxstorage && { storage: memory(), config: { maxstorage: "1gb", ...nodeSizesOf(settings) } }),
  });
  applyPartSize(db, settings);
  await importRdb(db, chunks);
  const contents = await contentsOf(new EngineConnection(db), options);
  db.instance.close();
  return contents;
}
