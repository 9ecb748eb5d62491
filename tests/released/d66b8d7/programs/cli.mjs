// Flags and behavior of the `cachelet` program that were added since 371eb1d.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { withProcesses } from "../../05911d7/programs/processes.mjs";
import { comparison, until } from "../../05911d7/scenarios/shared.mjs";

const TOKEN = "a secret of at least 32 characters";

export async function commandLine(command, directory, { freePort }) {
  const { problems, same } = comparison();
  const port = await freePort();
  const httpPort = await freePort();
  await withProcesses(command, directory, async ({ start, connect }) => {
    start(["serve", "-p", port, "--http-port", httpPort, "--http-token", TOKEN, "--maxstorage", "1gb"]);
    const client = await connect(port);
    same("--maxstorage", await client.configGet("maxstorage"), { maxstorage: String(2 ** 30) });

    const piping = promisify(execFile)(command[0], [...command.slice(1), "cli", "-p", String(port), "--pipe"]);
    piping.child.stdin.end("SET a 1\r\n*2\r\n$4\r\nINCR\r\n$1\r\na\r\n");
    await piping;
    same("--pipe", await client.get("a"), "2");

    await until(() => fetch(`http://127.0.0.1:${httpPort}/`, { method: "HEAD" }).catch(() => false));
    const overWebSocket = async (...args) => {
      const [code, output] = await start([...args, "-u", `ws://127.0.0.1:${httpPort}/`], { CACHELET_TOKEN: TOKEN });
      same(args.join(" "), code === 0 || output, true);
    };
    await overWebSocket("export", "backup.rdb");
    await client.flushall();
    await overWebSocket("import", "backup.rdb");
    same("export and import over WebSocket", await client.get("a"), "2");
  });
  return problems;
}
