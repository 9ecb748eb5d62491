// Every response of the REST API forbids caching, on every host.
import assert from "node:assert/strict";
import { once } from "node:events";
import { get } from "node:http";
import { test } from "node:test";
import { denoProgram } from "../../scripts/npm.mjs";
import { startServer } from "../clients/_server.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const AUTHORIZED = { authorization: "Bearer secret" };
const post = (body) => ({ method: "POST", headers: AUTHORIZED, body: JSON.stringify(body) });

/** Each with its path and options. Their status differs between hosts, because not all have every route. */
const REQUESTS = [
  ["/get/key?_token=secret"],
  ["/get/key?_token=secret", { method: "HEAD" }],
  ["/get/key?_token=secret", { headers: { "upstash-response-format": "resp2" } }],
  ["/get/key?_token=wrong"],
  ["/nosuch?_token=secret"],
  ["/"],
  ["/metrics?_token=secret"],
  ["/subscribe/news?_token=secret"],
  ["/get/key", { method: "DELETE" }],
  ["/get/key", { method: "OPTIONS", headers: { "access-control-request-method": "GET" } }],
  ["/", post({})],
  ["/pipeline", post([["SETRANGE", "large", 2_000_000, "x"]])],
  ["/get/large?_token=secret"],
  ["/multi-exec", post([["PING"]])],
  ["/revoke-tokens", post({ user: "7" })],
];

/** Returns the statuses. */
async function assertNoStore(send) {
  const statuses = [];
  for (const [path, init] of REQUESTS) {
    const response = await send(path, init);
    await response.body?.cancel();
    assert.equal(response.headers.get("cache-control"), "no-store", `${init?.method ?? "GET"} ${path}`);
    statuses.push(response.status);
  }
  return statuses;
}

const COMMON_STATUSES = [200, 200, 200, 401, 400, 200];

for (const [name, runner] of Object.entries({ Node: [process.execPath], Deno: [denoProgram(), "run", "-A"] }))
  test(`a server in ${name}`, async (t) => {
    const server = await startServer({ runner, args: ["--http-token", "secret"] });
    t.after(() => server.stop());
    const statuses = await assertNoStore((path, init) => fetch(server.url + path, init));
    assert.deepEqual(statuses.slice(0, COMMON_STATUSES.length), COMMON_STATUSES);
    const headers = { connection: "upgrade", upgrade: "websocket" };
    const [refusal] = await once(get(`${server.url}/?_token=wrong`, { headers }), "response");
    assert.deepEqual([refusal.resume().statusCode >= 400, refusal.headers["cache-control"]], [true, "no-store"]);
  });

test("a Worker, a Durable Object and a cluster, also without a configured token", async (t) => {
  const bundle = await bundleWorker(`
    import { open } from "cachelet";
    import { CacheletObject, cluster } from "cachelet/durable-object";
    import { restHandler } from "cachelet/http";

    export class Store extends CacheletObject { token = "secret"; }
    export class Unconfigured extends CacheletObject {}

    const rest = restHandler(() => open(), { token: "secret" });
    const hosts = {
      worker: (request, env, ctx) => rest(request, ctx),
      object: (request, env) => env.STORE.getByName("main").fetch(request),
      cluster: (request, env) => cluster(env.STORE, { shards: 2, token: "secret" }).fetch(request),
      "unconfigured-object": (request, env) => env.UNCONFIGURED.getByName("main").fetch(request),
      "unconfigured-cluster": (request, env) => cluster(env.STORE, { shards: 2 }).fetch(request),
    };
    export default { fetch: (request, env, ctx) => hosts[new URL(request.url).hostname](request, env, ctx) };`);
  const workerd = startWorker(bundle, { durableObjects: { STORE: "Store", UNCONFIGURED: "Unconfigured" } });
  t.after(() => workerd.dispose());
  const statusesOf = (host) => assertNoStore((path, init) => workerd.dispatchFetch(`http://${host}${path}`, init));
  for (const host of ["worker", "object", "cluster"])
    assert.deepEqual((await statusesOf(host)).slice(0, COMMON_STATUSES.length), COMMON_STATUSES, host);
  for (const host of ["unconfigured-object", "unconfigured-cluster"])
    assert.deepEqual(new Set(await statusesOf(host)), new Set([503]), host);
});
