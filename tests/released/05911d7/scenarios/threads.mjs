// The storage directory of openCluster().
import { openCluster } from "cachelet/cluster";
import { comparison, fillCluster, LIBRARY, verifyCluster } from "./shared.mjs";

export async function create(storage) {
  const cluster = await openCluster({ workers: 2, storage, config: { save: "" } });
  await cluster.functionLoad(LIBRARY);
  await fillCluster(cluster, () => cluster.save());
  await cluster.close();
}

export async function verify(storage) {
  const { problems, same } = comparison();
  for (const count of [1, 2]) {
    const cluster = await openCluster({ workers: 2, storage });
    await verifyCluster(cluster, same);
    same("new write", await cluster.incr("opened"), count);
    await cluster.close();
  }
  return problems;
}
