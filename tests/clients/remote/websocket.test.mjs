// connect() and `cachelet cli` over WebSocket, with the full token or a password. tests/contract covers failures.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { after, test } from "node:test";
import { inspect } from "node:util";
import { open } from "cachelet";
import { connect } from "cachelet/remote";
import { serve } from "cachelet/server";
import { build } from "esbuild";
import { cli } from "../_server.mjs";
import { freePort } from "../../js/ports.mjs";
import { startDeployment, TOKEN } from "../../support/deployment.mjs";
import { until } from "../../support/wait.mjs";

const deployment = await startDeployment();
after(deployment.stop);

async function connected(t, url, options = { token: TOKEN }) {
  const client = await connect(url, options);
  t.after(() => client.close());
  return client;
}

const runCli = (token, args, input = "") =>
  new Promise((resolve) => {
    const env = { ...process.env, CACHELET_TOKEN: token };
    const done = (error, stdout, stderr) => resolve(`${error?.code ?? 0}: ${stdout}${stderr}`);
    execFile(process.execPath, [cli, "cli", ...args], { env }, done).stdin.end(input);
  });

test("an unreachable server is not blamed on a missing token", async () => {
  const message = /ECONNREFUSED [\d.:]+$/;
  await assert.rejects(connect(`ws://127.0.0.1:${await freePort()}`), { message });
});

for (const kind of ["object", "cluster"]) {
  test(`${kind}: a wrong or missing token gives a clear error that does not contain it`, async () => {
    const { url } = deployment.database(kind);
    const error = await connect(url, { token: "mistyped" }).catch((reason) => reason);
    assert.equal(error.code, "WRONGPASS");
    assert.doesNotMatch(inspect(error), /mistyped/);
    await assert.rejects(connect(url), /no token was given/);
  });

  test(`${kind}: a large value arrives intact`, async (t) => {
    const client = await connected(t, deployment.database(kind).url);
    const value = randomBytes(12 << 20);
    await client.set("large", value);
    assert.ok(value.equals(await client.binary().get("large")));
  });

  test(`${kind}: reads see another client's writes in every slot`, async (t) => {
    const { url, peer } = deployment.database(kind);
    const client = await connected(t, url, { token: TOKEN, cacheSize: 10_000 });
    for (const key of ["a", "b", "c"]) {
      assert.equal(await client.get(key), null);
      await peer("SET", key, "new");
      await client.ping();
      assert.equal(await client.get(key), "new");
    }
  });

  test(`${kind}: an aborted pop takes no element`, async (t) => {
    const { url, peer, info } = deployment.database(kind);
    const client = await connected(t, url);
    const controller = new AbortController();
    const pop = client.blpop("jobs", 0, { signal: controller.signal });
    await until(async () => (await info()).includes("blocked_clients:1"));
    controller.abort();
    await assert.rejects(pop, { name: "AbortError" });
    await peer("RPUSH", "jobs", "first");
    assert.deepEqual(await client.blpop("jobs", 0), ["jobs", "first"]);
    await client.durable();
  });

  test(`${kind}: cachelet cli connects by URL`, async () => {
    const { url } = deployment.database(kind);
    assert.equal(await runCli(TOKEN, ["-u", url], "MSET a 1 b 2\nGET b\n"), "0: OK\n2\n");
    assert.equal(await runCli(TOKEN, ["-u", url, "--pipe"], "INCR n\n".repeat(500)), "0: errors: 0, replies: 500\n");
    assert.equal(await runCli(TOKEN, ["-u", url.replace("ws", "http"), "dbsize"]), "0: 3\n");
    assert.match(await runCli("mistyped", ["-u", url, "ping"]), /^1: .* refused the token .*CACHELET_TOKEN/);
    assert.match(await runCli("", ["-u", url, "ping"]), /^1: .*401\. Set CACHELET_TOKEN/);
  });
}

test("cluster: replacing the socket neither repeats a write nor restarts a scan", async (t) => {
  let sockets = 0;
  const client = await connected(t, deployment.database("cluster").url, { token: () => (sockets++, TOKEN) });
  await client.mset(Object.fromEntries(Array.from({ length: 250 }, (_, at) => [`key:${at}`, 0])));
  for await (const key of client.scanIterator()) assert.equal(await client.incr(key), 1);
  assert.equal(sockets, 2);
});

test("a password in the URL logs in, also through require()", async (t) => {
  const server = await serve(await open(), { port: false, httpPort: 0, requirepass: "p@ss" });
  t.after(() => server.close());
  const host = `127.0.0.1:${server.http[0].port}`;
  const client = await createRequire(import.meta.url)("cachelet/remote").connect(`ws://:p%40ss@${host}`);
  assert.equal(await client.incr("n").finally(() => client.close()), 1);
  await assert.rejects(connect(`ws://:wrong@${host}`), { code: "WRONGPASS" });
  assert.equal(await runCli("", ["-u", `ws://:p%40ss@${host}`, "get", "n"]), "0: 1\n");
});

test("the upgrade request has no credentials", async (t) => {
  const requests = [];
  const server = createServer(({ url, headers }, response) => {
    requests.push({ url, headers });
    response.writeHead(404, { connection: "close" }).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const url = `ws://user:secret@127.0.0.1:${server.address().port}`;
  const error = await connect(url, { token: "secret" }).catch((reason) => reason);
  const output = await runCli("secret", ["-u", url, "ping"]);
  assert.equal(requests.length, 2);
  assert.doesNotMatch(inspect([requests, error, output], { depth: 9 }), /secret|authorization/);
});

test("bundles for browsers and Workers need neither Node's modules nor the engine", async () => {
  for (const conditions of [[], ["workerd", "worker"]]) {
    const stdin = { contents: 'export { connect } from "cachelet/remote";', resolveDir: import.meta.dirname };
    const options = { stdin, conditions, platform: "browser", format: "esm", bundle: true, minify: true, write: false };
    const { outputFiles, warnings } = await build(options);
    assert.deepEqual([warnings, outputFiles[0].text.match(/"node:\w+|\.wasm"/g)], [[], null]);
  }
});
