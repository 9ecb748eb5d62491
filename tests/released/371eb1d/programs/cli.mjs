// Flags and behavior of the `cachelet` program that were added since 05911d7.
import { copyFileSync, existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { withProcesses } from "../../05911d7/programs/processes.mjs";
import { comparison, until } from "../../05911d7/scenarios/shared.mjs";

const DUMP = new URL("../stores/plain/dump.rdb", import.meta.url);

const parts = {
  async redisDirectory({ start, connect, same, freePort, path }) {
    copyFileSync(DUMP, path("dump.rdb"));
    const port = await freePort();
    start(["serve", "-p", port, "--http-port", "none", "--recover", "evict"]);
    const client = await connect(port);
    // The release accepts commands for a moment before it starts to load the file.
    await until(() => client.exists("new:json:scalar").catch(() => 0));
    same("dump.rdb in --dir", await client.jsonGet("new:json:scalar"), "196");
    same(
      "SAVE creates the data directory",
      [await client.save(), existsSync(path("cachelet-data/manifest"))],
      ["OK", true],
    );
  },

  async workers({ start, connect, same, freePort, path }) {
    const port = await freePort(2);
    const serve = (...flags) => start(["serve", "-p", port, "--http-port", "none", "--storage", "data", ...flags]);
    const shutDown = async (client, exited) => {
      await client.call("SHUTDOWN").catch(() => {});
      await exited;
    };
    const succeeds = async (...args) => {
      const [code, output] = await start(args);
      same(args.join(" "), code === 0 || output, true);
    };

    let exited = serve();
    const single = await connect(port);
    await single.mset({ a: 1, b: 2 });
    await shutDown(single, exited);

    // The keys b and a are on the first and the second worker.
    exited = serve("--workers", 2);
    const nodes = [await connect(port), await connect(port + 1)];
    for (const node of nodes) await until(async () => (await node.clusterInfo()).includes("cluster_state:ok"));
    same("conversion to workers", [await nodes[0].get("b"), await nodes[1].get("a")], ["2", "1"]);
    same("previous directory", readdirSync(path("data")).filter((name) => name.startsWith("previous-")).length, 1);

    await succeeds("export", "cluster.rdb", "-p", port, "--wait", 60, "--progress");
    for (const node of nodes) await node.flushall();
    await succeeds("import", "cluster.rdb", "-p", port + 1, "--skip-unsupported");
    same("import into a cluster", [await nodes[0].get("b"), await nodes[1].get("a")], ["2", "1"]);
    await shutDown(nodes[0], exited);

    await succeeds("export", "stopped.rdb", "--storage", "data", "--layout", "workers");
    same("export of a directory", existsSync(path("stopped.rdb")), true);
  },
};

/** The parts run concurrently, because they mostly wait for the servers' timers. */
export async function commandLine(command, directory, { freePort }) {
  const { problems, same } = comparison();
  const run = async ([name, part]) => {
    const path = (file = "") => join(directory, name, file);
    mkdirSync(path());
    try {
      await withProcesses(command, path(), (processes) => part({ ...processes, same, freePort, path }));
    } catch (error) {
      problems.push(`${name}: ${error.stack}`);
    }
  };
  await Promise.all(Object.entries(parts).map(run));
  return problems;
}
