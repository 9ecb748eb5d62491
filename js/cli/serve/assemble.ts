// Joins the workers into one cluster, like `redis-cli --cluster create`, and reconnects them if their ports have
// changed.
import { slotRanges } from "../../client/core/fixed-shards.js";
import type { Arg, Reply } from "../../resp/codec.js";
import { sleep } from "../../timing/timers.js";
import { isMyself, type NodeInfo, parseNodes, SLOTS } from "../transfer/nodes.js";

/** A cluster node that can run commands. */
export interface ClusterNode {
  readonly name: string;
  readonly id: string;
  readonly port: number;
  readonly bus: number;
  /** Whether the node is a master, or has synchronized with its master since it started. */
  isCurrent: boolean;
  ask(...args: Arg[]): Promise<Reply>;
}

/** How long to wait for the cluster to converge before startup continues anyway, and how often to check. */
const CONVERGENCE_TIMEOUT_MS = 15_000;
const POLL_INTERVAL_MS = 50;

/** The node's view of the cluster, with the node itself first. */
async function viewOf(node: ClusterNode): Promise<NodeInfo[]> {
  const known = parseNodes(String(await node.ask("CLUSTER", "NODES")));
  return known.sort((a, b) => Number(isMyself(b)) - Number(isMyself(a)));
}

/** Polls until a condition holds. Returns false on timeout. */
async function waitUntil(is: () => Promise<boolean>): Promise<boolean> {
  for (const end = Date.now() + CONVERGENCE_TIMEOUT_MS; Date.now() < end; await sleep(POLL_INTERVAL_MS))
    if (await is()) return true;
  return false;
}

const all = async (nodes: readonly ClusterNode[], is: (node: ClusterNode) => Promise<boolean>) =>
  (await Promise.all(nodes.map(is))).every(Boolean);

/**
 * Joins nodes into one cluster. The first nodes get the unassigned slots, and the others become their replicas.
 * Existing assignments are preserved. Returns notes for the startup summary.
 */
export async function assemble(nodes: readonly ClusterNode[], replicas: number, host: string): Promise<string[]> {
  const notes: string[] = [];
  const views = await Promise.all(nodes.map(viewOf));
  const taken = new Uint8Array(SLOTS);
  for (const [first, last] of views.flat().flatMap(({ slots }) => slots)) taken.fill(1, first, last + 1);
  const ranges = slotRanges(Math.floor(nodes.length / (replicas + 1)));
  for (const [at, node] of nodes.entries()) {
    const [me, ...others] = views[at]!;
    // This works only before the node knows any other. Nodes with equal epochs would otherwise resolve the collisions
    // one by one.
    if (others.length === 0 && me!.slots.length === 0)
      await node.ask("CLUSTER", "SET-CONFIG-EPOCH", at + 1).catch(() => {});
    if (at >= ranges.length || !me!.flags.includes("master") || me!.slots.length > 0) continue;
    const free: number[] = [];
    const [first, last] = ranges[at]!;
    for (let slot = first; slot <= last; slot++) if (!taken[slot]) free.push(slot);
    if (free.length > 0) await node.ask("CLUSTER", "ADDSLOTS", ...free);
  }

  const ports = new Map(nodes.map(({ id, port }) => [id, port]));
  const knowAll = async (node: ClusterNode) => {
    const known = (await viewOf(node)).filter(({ id, port, isLinked }) => isLinked && ports.get(id) === port);
    return known.length === nodes.length;
  };
  if (!(await all(nodes, knowAll))) {
    // Every pair meets directly, so that all outdated ports are corrected at once.
    for (const [at, node] of nodes.entries())
      for (const { port, bus } of nodes.slice(at + 1)) await node.ask("CLUSTER", "MEET", host, port, bus);
    if (!(await waitUntil(() => all(nodes, knowAll))))
      notes.push("some workers are not connected to each other yet. Check CLUSTER NODES");
  }

  if (replicas > 0) {
    const counts = await assignReplicas(nodes);
    if (counts.reduce((sum, count) => sum + count, 0) < counts.length * replicas)
      notes.push(
        `WARNING: ${counts.length} workers already own slots, so too few are left for --cluster-replicas ${replicas}. Start with --workers ${counts.length * (replicas + 1)}`,
      );
  }
  if (!(await all(nodes, (node) => settled(node))))
    notes.push("the cluster does not serve all slots yet. Check CLUSTER INFO and CLUSTER NODES");
  const empty = (await Promise.all(nodes.map(viewOf))).filter(
    ([me]) => me!.flags.includes("master") && me!.slots.length === 0,
  ).length;
  if (empty > 0)
    notes.push(
      `${empty} of the workers have no slots. To assign some, run: redis-cli --cluster rebalance ${host}:${nodes[0]!.port} --cluster-use-empty-masters`,
    );
  return notes;
}

/**
 * Makes each master without slots a replica of the master that has the fewest. Returns the number of replicas of each
 * master.
 */
async function assignReplicas(nodes: readonly ClusterNode[]): Promise<number[]> {
  const mine = (await Promise.all(nodes.map(viewOf))).map(([me]) => me!);
  const counts = new Map(
    mine
      .filter(({ slots }) => slots.length > 0)
      .map(({ id }) => [id, mine.filter(({ master }) => master === id).length]),
  );
  for (const [at, node] of nodes.entries()) {
    if (!mine[at]!.flags.includes("master") || mine[at]!.slots.length > 0) continue;
    const [master] = [...counts].sort(([, a], [, b]) => a - b)[0] ?? [];
    if (master === undefined) break;
    counts.set(master, counts.get(master)! + 1);
    await node.ask("CLUSTER", "REPLICATE", master);
  }
  return [...counts.values()];
}

/**
 * Waits until the cluster is up and the node is a master or a synchronized replica. `isReplica` requires the latter.
 * Returns false on timeout.
 */
export async function settled(node: ClusterNode, isReplica = false): Promise<boolean> {
  return (node.isCurrent = await waitUntil(async () => {
    const [info, state] = (await Promise.all([node.ask("INFO", "replication"), node.ask("CLUSTER", "INFO")])).map(
      String,
    );
    return (
      state!.startsWith("cluster_state:ok") &&
      (/^master_link_status:up/m.test(info!) || (!isReplica && /^role:master/m.test(info!)))
    );
  }));
}

/**
 * Chooses the replica to promote: of the running nodes `there`, the one with the highest offset that replicates `gone`.
 */
export async function replicaToPromote<N extends ClusterNode>(
  gone: ClusterNode,
  there: readonly N[],
): Promise<N | undefined> {
  let best: N | undefined;
  let highestOffset = -1;
  for (const node of there.filter(({ isCurrent }) => isCurrent)) {
    // Only the node itself is certain to know its current master.
    const [me] = await viewOf(node).catch(() => []);
    if (me?.master !== gone.id) continue;
    const info = String(await node.ask("INFO", "replication").catch(() => ""));
    const offset = Number(/^slave_repl_offset:(\d+)/m.exec(info)?.[1] ?? -1);
    if (offset > highestOffset) [best, highestOffset] = [node, offset];
  }
  return best;
}
