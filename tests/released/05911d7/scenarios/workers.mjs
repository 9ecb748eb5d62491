// The storage directory of `cachelet serve --workers 3`, with each worker's nodes.conf.
import { Cluster } from "ioredis";
import { withProcesses } from "../../../js/released/processes.mjs";
import { comparison, fillCluster, LIBRARY, until, verifyCluster } from "./shared.mjs";

const withCluster = (directory, command, port, use) =>
  withProcesses(command, undefined, async ({ start, connect }) => {
    start(["serve", "--workers", 3, "--port", port, "--http-port", "none", "--storage", directory, "--save", ""]);
    const nodes = [await connect(port), await connect(port + 1), await connect(port + 2)];
    for (const node of nodes) await until(async () => (await node.clusterInfo()).includes("cluster_state:ok"));
    const client = new Cluster([{ host: "127.0.0.1", port }]);
    try {
      return await use(client, nodes);
    } finally {
      client.disconnect();
    }
  });

/** The ID, slots and key count of a node. */
async function describe(node) {
  const fields = (await node.clusterNodes())
    .split("\n")
    .find((line) => line.includes("myself"))
    .split(" ");
  return { id: fields[0], slots: fields.slice(8).join(" "), keys: await node.dbsize() };
}

export const create = (directory, command, port) =>
  withCluster(directory, command, port, async (client, nodes) => {
    // Reassign a slot, so that the slot map differs from that of a new cluster.
    const [slot, id] = [await nodes[0].clusterKeyslot("user"), await nodes[2].clusterMyid()];
    await nodes[2].clusterSetslot(slot, { importing: await nodes[1].clusterMyid() });
    for (const node of nodes.toReversed()) await node.clusterSetslot(slot, { node: id });
    for (const node of nodes) await node.functionLoad(LIBRARY);
    await fillCluster(client, () => Promise.all(nodes.map((node) => node.save())));
    return { nodes: await Promise.all(nodes.map(describe)) };
  });

export const verify = (directory, command, port, recorded) =>
  withCluster(directory, command, port, async (client, nodes) => {
    const { problems, same } = comparison();
    same("nodes", await Promise.all(nodes.map(describe)), recorded.nodes);
    await verifyCluster(client, same);
    same("new write", await client.rpush("{user}:list", "c"), 2);
    return problems;
  });
