// Nodes that become one cluster, as `redis-cli --cluster create` has it, and that find each other again at other ports.
import { slotRanges } from "../../client/core/fixed-shards.js";
import type { Arg, Reply } from "../../resp/codec.js";
import { isMyself, type NodeInfo, parseNodes, SLOTS } from "../transfer/nodes.js";

/** A node that can be asked. */
export interface ClusterNode {
  readonly name: string;
  readonly id: string;
  readonly port: number;
  readonly bus: number;
  /** It has had all data of its master since it started, or has none. */
  isCurrent: boolean;
  ask(...args: Arg[]): Promise<Reply>;
}

/** How long a cluster may take to find itself before the server is ready all the same, in milliseconds; and between two looks. */
const PATIENCE = 15_000;
const LOOK = 50;

/** What a node knows of its cluster; itself first. */
async function viewOf(node: ClusterNode): Promise<NodeInfo[]> {
  const known = parseNodes(String(await node.ask("CLUSTER", "NODES")));
  return known.sort((a, b) => Number(isMyself(b)) - Number(isMyself(a)));
}

/** Waits for a state; false when it does not come. */
async function comes(is: () => Promise<boolean>): Promise<boolean> {
  for (const end = Date.now() + PATIENCE; Date.now() < end; await new Promise((wake) => setTimeout(wake, LOOK)))
    if (await is()) return true;
  return false;
}

const all = async (nodes: readonly ClusterNode[], is: (node: ClusterNode) => Promise<boolean>) =>
  (await Promise.all(nodes.map(is))).every(Boolean);

/** Joins nodes to one cluster: slots that nobody has go to the first ones, the others follow them. What is done already stays. Answers what is to be said of it. */
export async function assemble(nodes: readonly ClusterNode[], replicas: number, host: string): Promise<string[]> {
  const notes: string[] = [];
  const views = await Promise.all(nodes.map(viewOf));
  const taken = new Uint8Array(SLOTS);
  for (const [first, last] of views.flat().flatMap(({ slots }) => slots)) taken.fill(1, first, last + 1);
  const ranges = slotRanges(Math.floor(nodes.length / (replicas + 1)));
  for (const [at, node] of nodes.entries()) {
    const [me, ...others] = views[at]!;
    // Possible only while it knows nobody. Those with the same would find that out by themselves, one after another.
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
    // All that know each other at old ports do so at once.
    for (const [at, node] of nodes.entries())
      for (const { port, bus } of nodes.slice(at + 1)) await node.ask("CLUSTER", "MEET", host, port, bus);
    if (!(await comes(() => all(nodes, knowAll))))
      notes.push("some workers are not connected to each other yet. Check CLUSTER NODES");
  }

  if (replicas > 0) {
    const counts = await follow(nodes);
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

/** Has masters without slots follow those that have some, each the one with the fewest replicas. Returns the number of replicas of each master. */
async function follow(nodes: readonly ClusterNode[]): Promise<number[]> {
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

/** Waits until a node serves, or has the data of the master that it follows; a replica where it is to be one. */
export async function settled(node: ClusterNode, isReplica = false): Promise<boolean> {
  return (node.isCurrent = await comes(async () => {
    const [info, state] = (await Promise.all([node.ask("INFO", "replication"), node.ask("CLUSTER", "INFO")])).map(
      String,
    );
    return (
      state!.startsWith("cluster_state:ok") &&
      (/^master_link_status:up/m.test(info!) || (!isReplica && /^role:master/m.test(info!)))
    );
  }));
}

/** Of those who are there, the replica with the newest data of a master that is gone. */
export async function heirOf<N extends ClusterNode>(gone: ClusterNode, there: readonly N[]): Promise<N | undefined> {
  let heir: N | undefined;
  let most = -1;
  for (const node of there.filter(({ isCurrent }) => isCurrent)) {
    // Each knows best whom it follows.
    const [me] = await viewOf(node).catch(() => []);
    if (me?.master !== gone.id) continue;
    const info = String(await node.ask("INFO", "replication").catch(() => ""));
    const offset = Number(/^slave_repl_offset:(\d+)/m.exec(info)?.[1] ?? -1);
    if (offset > most) [heir, most] = [node, offset];
  }
  return heir;
}
