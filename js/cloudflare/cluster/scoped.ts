// Scoped tokens on a cluster. A client connects directly to the shard that owns its token's slot, so that its socket can
// hibernate. The shard closes it when the slot moves, and the client connects again.
import type { Revocation } from "../../http/scoped/revocation.js";
import { SLOT_PROTOCOL } from "../../resp/scoped-protocol.js";
import { type Ran, stubOf } from "./peers.js";
import { shardsOf } from "./table.js";
import type { View } from "./view.js";

const MAX_REDIRECTS = 3;

/** Forwards an upgrade request. The offered slot is only a hint, because the shard checks the one in the token. */
export async function upgradeScoped(request: Request, offered: readonly string[], view: View): Promise<Response> {
  const { namespace, cluster, known, cost } = view;
  const slot = Number(offered.find((name) => name.startsWith(SLOT_PROTOCOL))?.slice(SLOT_PROTOCOL.length));
  const owner = (): number => known.owners[slot] ?? 0;
  for (let redirects = 0; ; redirects++) {
    const [index, assumed] = [owner(), known.table];
    const stub = stubOf(namespace, cluster, index);
    // This makes a new object a shard, and brings the table up to date.
    const run = { commands: [["PING"]], epoch: assumed.epoch, resp2: false };
    cost.requests++;
    known.learn(((await stub.cacheletCluster(cluster, "run", index, run)) as Ran).table, assumed);
    if (owner() !== index && redirects < MAX_REDIRECTS) continue;
    cost.requests++;
    return stub.fetch(request);
  }
}

/** Stores a revocation on every shard that owns or is importing slots. Later shards receive it along with their slots. */
export async function revokeOnShards(revocation: Revocation, view: View): Promise<void> {
  const { namespace, cluster, cost } = view;
  const done = new Set<number>();
  for (;;) {
    const table = await view.refresh();
    const shards = [...shardsOf(table), ...table.moves.map(({ to }) => to)].filter(
      (shard) => !done.has(shard) && done.add(shard),
    );
    if (shards.length === 0) return;
    cost.requests += shards.length;
    await Promise.all(
      shards.map((shard) => stubOf(namespace, cluster, shard).cacheletCluster(cluster, "revoke", revocation)),
    );
  }
}
