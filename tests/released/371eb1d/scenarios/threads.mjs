// The storage directory of openCluster().
import { openCluster } from "cachelet/cluster";
import { comparison } from "../../05911d7/scenarios/shared.mjs";
import { fillShards, verifyShards } from "./data.mjs";

export async function create(storage) {
  const cluster = await openCluster({ workers: 2, storage, config: { save: "" } });
  await fillShards(cluster, () => cluster.save());
  await cluster.close();
}

export async function verify(storage) {
  const { problems, same } = comparison();
  const cluster = await openCluster({ workers: 2, storage, memoryLimit: "64mb" });
  await verifyShards(cluster, same);
  same("new write", await cluster.rpush("{a}list", "c"), 2);
  await cluster.close();
  return problems;
}
