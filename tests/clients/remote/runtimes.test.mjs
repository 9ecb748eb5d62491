// connect() and replicaOf on the sockets of each runtime, with and without TLS.
// needs: redis-server, openssl
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { promisify } from "node:util";
import { root } from "../../../scripts/shell.mjs";
import { installed } from "../../js/package.mjs";
import { certify } from "../../support/certificates.mjs";
import { folder, servedRedis } from "../_redis.mjs";
import { freePort } from "../_server.mjs";

const { redis } = servedRedis();
const dir = folder();
const authority = join(dir, "ca.crt");
let urls;

before(async () => {
  certify(dir);
  const tlsPort = await freePort();
  const files = ["--tls-cert-file", join(dir, "server.crt"), "--tls-key-file", join(dir, "server.key")];
  const options = ["--tls-port", tlsPort, "--tls-auth-clients", "no", "--repl-diskless-sync-delay", 0, ...files];
  const { port } = await redis(dir, ...options);
  urls = [`redis://127.0.0.1:${port}`, `rediss://127.0.0.1:${tlsPort}`];
});

const source = () => `
  import { open } from "cachelet";
  import { connect } from "cachelet/remote";

  async function use(url) {
    const [replica, remote] = [await open({ replicaOf: url }), await connect(url)];
    let renewed;
    let subscribes = 0;
    const renewal = new Promise((resolve) => (renewed = resolve));
    const news = await remote.subscribe("news", undefined, { onSubscribe: () => ++subscribes === 2 && renewed() });
    await remote.call("CLIENT", "KILL", "TYPE", "pubsub");
    await renewal;
    await replica.asyncClient().set("url", url);
    await replica.asyncClient().publish("news", "hello");
    const seen = [replica.get("url"), await remote.get("url"), (await news.next()).value.message];
    await Promise.all([replica.close(), remote.close()]);
    return seen;
  }

  const run = async () => JSON.stringify([await use("${urls[0]}"), await use("${urls[1]}")]);`;

const check = (output) =>
  assert.deepEqual(
    JSON.parse(output),
    urls.map((url) => [url, url, "hello"]),
  );

/** The process must exit by itself, which shows that closing releases every socket. */
async function checkProcess(name, program, args, env) {
  const file = join(installed(), `remote-${name}.mjs`);
  writeFileSync(file, `${source()}\nconsole.log(await run());`);
  const options = { cwd: installed(), env: { ...process.env, ...env } };
  check((await promisify(execFile)(program, [...args, file], options)).stdout);
}

test("Node", () => checkProcess("node", process.execPath, [], { NODE_EXTRA_CA_CERTS: authority }));

test("Deno", () => {
  const deno = process.env.CACHELET_DENO ?? join(root, "node_modules/.bin/deno");
  return checkProcess("deno", deno, ["run", "--quiet", "--allow-all"], { DENO_CERT: authority });
});

test("workerd", async (t) => {
  // Miniflare reads this variable once, when it is loaded.
  t.mock.property(process, "env", { ...process.env, NODE_EXTRA_CA_CERTS: authority });
  const { bundleWorker, startWorker } = await import("../../support/workerd.mjs");
  const bundle = await bundleWorker(`${source()}\nexport default { fetch: async () => new Response(await run()) };`);
  const worker = startWorker(bundle, {
    compatibilityFlags: ["nodejs_compat"],
  });
  t.after(() => worker.dispose());
  const response = await worker.dispatchFetch("http://worker/");
  const text = await response.text();
  assert.equal(response.status, 200, text);
  check(text);
});

test("an unknown certificate authority is refused", async () => {
  const { connect } = await import("../../../dist/remote/index.js");
  await assert.rejects(connect(urls[1]), /certificate/);
});
