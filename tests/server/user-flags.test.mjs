// Flags that name an ACL user, in `cachelet serve` and `cachelet cli`.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "cachelet/remote";
import { folder } from "../clients/_redis.mjs";
import { startServer } from "../clients/_server.mjs";
import { run } from "../persistence/backup/transfer.mjs";
import { until } from "../support/wait.mjs";

async function start(t, options) {
  const server = await startServer(options);
  t.after(() => server.stop("SIGKILL"));
  return server;
}

/** Starts a server whose only user is ada. */
async function startWithUser(t, before = []) {
  const users = join(folder(), "users.acl");
  writeFileSync(users, "user default off\nuser ada on >hers ~* &* +@all\n");
  const { port } = await start(t, { before, args: ["--aclfile", users, "--repl-diskless-sync-delay", "0"] });
  const client = await connect(`redis://ada:hers@127.0.0.1:${port}`);
  t.after(() => client.close());
  return { port, users, client };
}

test("cli signs in with --user and --pass, and --raw overrides --no-raw", async (t) => {
  const { port, client } = await startWithUser(t);
  await client.set("a", 1);
  const get = (...flags) =>
    run(["cli", "--host", "127.0.0.1", "--port", port, "--user", "ada", "--pass", "hers", ...flags, "GET", "a"]);
  assert.deepEqual(await get("--no-raw"), { status: 0, output: '"1"\n' });
  assert.deepEqual(await get("--no-raw", "--raw"), { status: 0, output: "1\n" });
});

test("a replica signs in with --masteruser and --masterauth", async (t) => {
  const { port, client } = await startWithUser(t);
  await client.set("a", 1);
  const replica = await start(t, {
    args: ["--replicaof", "127.0.0.1", String(port), "--masteruser", "ada", "--masterauth", "hers"],
  });
  await until(async () => (await run(["cli", "-p", replica.port, "GET", "a"])).output === "1\n");
});

test("aclSave() and configRewrite() write the server's files", async (t) => {
  const config = join(folder(), "redis.conf");
  writeFileSync(config, "hz 20\n");
  const { client, users } = await startWithUser(t, [config]);
  await client.pipeline().configSet("hz", 30).configRewrite().aclSetuser("grace").aclSave().exec();
  assert.match(readFileSync(config, "utf8"), /^hz 30$/m);
  assert.match(readFileSync(users, "utf8"), /^user grace /m);
});
