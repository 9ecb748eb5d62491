// `npm run oracle -- --commands N --seed N` builds, then runs generated commands on Cachelet and on Redis 7.4.
// `--server` takes another name from servers.mjs, such as `valkey` or `redis8`, or the path of a server.
import { spawn } from "node:child_process";
import { join } from "node:path";
import { build } from "./build.mjs";
import { dependencies } from "./npm.mjs";
import { referenceServer, SERVERS } from "./servers.mjs";
import { Advice, program, root } from "./shell.mjs";

/** The program to compare with. */
async function chosen() {
  const at = process.argv.indexOf("--server");
  const name = at < 0 ? "redis" : process.argv[at + 1];
  if (!name) throw new Advice(`--server needs a path or one of: ${Object.keys(SERVERS).join(", ")}.`);
  return name in SERVERS ? referenceServer(name) : name;
}

await program(async () => {
  await dependencies();
  const server = await chosen();
  await build({ quiet: true });
  const env = { ...process.env, CACHELET_REDIS_SERVER: server };
  const child = spawn(process.execPath, [join(root, "tests/js/oracle/main.mjs"), ...process.argv.slice(2)], { env, stdio: "inherit" });
  return new Promise((done) => child.on("close", (code) => done(code ?? 1)));
});
