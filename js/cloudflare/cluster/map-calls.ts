// The map's RPC to the shards and the witness.
import { ReplyError } from "../../errors/index.js";
import { withTimeout } from "../../timing/timeouts.js";
import type { MapHost } from "./map.js";
import type { ClusterName, MemberStub } from "./peers.js";
import { updatedRecord, type WitnessRecord } from "./witness.js";

/** Waking shards wait for the map, so the map does not wait longer than this for another object. */
const SHARD_TIMEOUT_MS = 3_000;
const WITNESS_TIMEOUT_MS = 10_000;

const within = <T>(ms: number, call: Promise<T>) => withTimeout(call, ms, () => new Error(`no reply in ${ms} ms`));

/** @param reachesCluster whether the stubs lead to the objects that clients use. Otherwise a call would create others */
export function mapCalls(
  cluster: ClusterName,
  stubOf: (which: number | "witness") => MemberStub,
  reachesCluster: () => boolean,
): Pick<MapHost, "reportOf" | "recheck" | "witness" | "promptly" | "shard"> {
  /** Stands in for a witness that cannot exist, until the map hibernates. */
  let substitute: WitnessRecord | undefined;
  return {
    reportOf: async (index, sealBelow) =>
      reachesCluster() ? stubOf(index).cacheletCluster(cluster, "report", index, sealBelow) : undefined,
    recheck: (index) => stubOf(index).cacheletCluster(cluster, "recheck", index),
    async witness(update) {
      if (!reachesCluster()) return update ? (substitute = updatedRecord(substitute, update)) : substitute;
      try {
        return await within(WITNESS_TIMEOUT_MS, stubOf("witness").cacheletCluster(cluster, "witness", update));
      } catch (error) {
        throw new ReplyError(`ERR the cluster's map cannot reach "${cluster.name}:witness" (${String(error)})`);
      }
    },
    promptly: (call) => within(SHARD_TIMEOUT_MS, call),
    shard: (index) => ({
      take: (table, move) => stubOf(index).cacheletCluster(cluster, "take", index, table, move),
      learn: (table) => stubOf(index).cacheletCluster(cluster, "learn", index, table),
    }),
  };
}
