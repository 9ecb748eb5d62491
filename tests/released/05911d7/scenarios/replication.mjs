// A master that stores its replication position in its manifest, and a replica that stores it in its log.
import { open, streamTo } from "cachelet";
import { files } from "cachelet/storage/files";
import { comparison } from "./shared.mjs";

async function start(directory) {
  const master = await open({ storage: files(`${directory}/master`), config: { appendonly: "no", save: "" } });
  const dial = () => streamTo(master.instance);
  const replica = await open({
    storage: files(`${directory}/replica`),
    replicaOf: "redis://127.0.0.1:1",
    dial,
    config: { save: "" },
  });
  return { master, replica };
}

export async function create(directory) {
  const { master, replica } = await start(directory);
  await replica.durable();
  await replica.portable().rpush("list", "replicated");
  await replica.close();
  await master.portable().save();
  await master.close();
}

export async function verify(directory) {
  const { problems, same } = comparison();
  const { master, replica } = await start(directory);
  await replica.asyncClient().rpush("list", "new");
  same("list", replica.lrange("list", 0, -1), ["replicated", "new"]);
  same("resynchronization", master.call("INFO", "stats").match(/sync_(?:full|partial_ok):\d+/g), [
    "sync_full:0",
    "sync_partial_ok:1",
  ]);
  await replica.close();
  await master.close();
  return problems;
}
