// Reads a cluster for a backup. The map does that, because it always knows the owner of a slot.
import { type BackupSource, repliesIn, type SourceNode } from "../backup/source.js";
import type { ClusterName, MemberStub, Ran } from "./peers.js";
import { ownerOf, rangesOf, type SlotTable } from "./table.js";

export function clusterSource(
  cluster: ClusterName,
  currentTable: () => Promise<SlotTable>,
  stubOf: (shard: number) => MemberStub,
): BackupSource {
  async function nodeOf(slot: number): Promise<SourceNode> {
    const table = await currentTable();
    const { epoch, ratelimitPrefix } = table;
    const shard = ownerOf(table, slot);
    const caller = { ...cluster, ratelimitPrefix };
    return {
      lastSlot: rangesOf(table, shard).find(([, last]) => slot <= last)![1],
      read: (cursor) => stubOf(shard).cacheletCluster(caller, "backupPiece", shard, epoch, cursor),
      async run(_db, commands) {
        const ran = await stubOf(shard).cacheletCluster(caller, "run", shard, { commands, epoch, resp2: false });
        // Large replies are a stream.
        return repliesIn(new Uint8Array(await new Response((ran as Ran).replies as BodyInit).arrayBuffer()), commands);
      },
    };
  }
  // A cluster's INFO describes shard 0.
  return { name: cluster.name, nodeOf, share: (status) => stubOf(0).cacheletCluster(cluster, "backupStatus", status) };
}
