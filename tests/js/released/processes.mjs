// Starts `cachelet` processes and connects to them, without depending on what they print.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect as connectTo } from "cachelet/remote";
import { until } from "../../support/wait.mjs";

/** Calls `use({ start, connect })`, then closes the clients and stops the processes in reverse order. */
export async function withProcesses([program, ...prefix], cwd, use) {
  const children = [];
  const clients = [];

  /** Resolves when the process exits. */
  function start(args, env) {
    const options = { cwd, env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "pipe"] };
    const child = spawn(program, [...prefix, ...args.map(String)], options);
    const entry = { child, isServer: args[0] === "serve", output: "", closed: once(child, "close") };
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (entry.output += text));
    children.push(entry);
    return entry.closed.then(([code]) => [code, entry.output]);
  }

  /** Waits until the server has loaded its data. */
  async function connect(port, credentials = "") {
    let client;
    await until(async () => {
      const failed = children.find(({ child, isServer }) => isServer && child.exitCode);
      if (failed) throw new Error(`The server exited: ${failed.output}`);
      client ??= await connectTo(`redis://${credentials}127.0.0.1:${port}`, { cacheSize: 0 }).catch(() => undefined);
      return client?.ping().catch(() => false);
    });
    clients.push(client);
    return client;
  }

  try {
    return await use({ start, connect });
  } finally {
    await Promise.allSettled(clients.map((client) => client.close()));
    for (const { child, closed } of children.toReversed()) {
      child.kill();
      await closed;
    }
  }
}
