// Arguments of the `cachelet` program that were added since d66b8d7.
import { withProcesses } from "../../05911d7/programs/processes.mjs";
import { comparison } from "../../05911d7/scenarios/shared.mjs";

const PASSWORD = "of-the-source";

export async function commandLine(command, directory, { freePort }) {
  const { problems, same } = comparison();
  const sourcePort = await freePort();
  const targetPort = await freePort();
  await withProcesses(command, directory, async ({ start, connect }) => {
    start(["serve", "-p", sourcePort, "--http-port", "none", "--save", "", "--requirepass", PASSWORD]);
    start(["serve", "-p", targetPort, "--http-port", "none", "--save", ""]);
    const source = await connect(sourcePort, `:${PASSWORD}@`);
    const target = await connect(targetPort);
    await source.set("a", 1);

    const run = async (...args) => {
      const [code, output] = await start(args, { CACHELET_SOURCE_TOKEN: PASSWORD });
      same(args.join(" "), code === 0 || output, true);
    };
    const url = `redis://127.0.0.1:${sourcePort}`;
    await run("import", url, "-p", targetPort, "--wait", 60);
    same("import from a URL", await target.get("a"), "1");

    await source.set("a", 2);
    await run("export", url, "backup.rdb");
    await target.flushall();
    await run("import", "backup.rdb", "-p", targetPort);
    same("export from a URL", await target.get("a"), "2");
  });
  return problems;
}
