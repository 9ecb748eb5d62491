// A redis-server of our own for the time of a run: private port, empty directory, nothing saved.

import { spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { redisProgram } from "../../../scripts/servers.mjs";
import { FakeClock } from "../fake-clock.mjs";
import { freePort } from "../ports.mjs";
import { Connection } from "./player.mjs";
import { sleep } from "../../support/wait.mjs";

/** Starts redis-server, or one that takes its options, and waits until it answers; { port, name, version, clock, directory, stop() }.
 *  With `frozen`, its clock moves only through `clock.advance()`. */
export async function startRedis(program = redisProgram("redis-server"), { frozen = false, options = [] } = {}) {
  const directory = await mkdtemp(join(tmpdir(), "oracle-"));
  const clock = frozen ? new FakeClock(directory, 1_700_000_000_000) : undefined;
  const port = await freePort();
  const child = spawn(program, ["--port", port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "no",
    "--enable-debug-command", "yes", "--dir", directory, "--loglevel", "warning", ...options].map(String),
  { stdio: ["ignore", "ignore", "inherit"], env: clock?.env });
  const gone = once(child, "exit");
  const stop = async () => {
    // It has nothing to save, and would ignore SIGTERM during a long command.
    child.kill("SIGKILL");
    await gone;
    await rm(directory, { recursive: true, force: true });
  };
  let lost = false;
  gone.then(() => (lost = true));
  for (let tries = 0; tries < 1500 && !lost; tries++) {
    try {
      const connection = await Connection.open(port);
      connection.send("INFO server\r\n");
      await connection.arrival(5000);
      const { text } = connection.take()[0];
      const name = /server_name:(\S+)/.exec(text)?.[1] ?? "redis";
      const version = new RegExp(`${name}_version:(\\S+)`).exec(text)?.[1];
      await connection.close();
      return { port, name, version, clock, directory, stop };
    } catch {
      await sleep(20);
    }
  }
  await stop();
  throw new Error(`${program} does not answer`);
}
