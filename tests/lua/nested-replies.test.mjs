// @ts-check
// Cyclic, exponentially shared and deeply nested script replies on every client.
// needs: redis-server
import assert from "node:assert/strict";
import { test } from "node:test";
import { open, openSync } from "../../dist/platform/node.js";
import { servedRedis } from "../clients/_redis.mjs";
import { Raw, startServer } from "../clients/_server.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const { redis } = servedRedis();

/** @param {number} depth */
const nested = (depth, table = "{t}") => `local t=1 for i=1,${depth} do t=${table} end return t`;

/** @param {(script: string) => unknown} evaluate Returns the reply or throws the error. */
async function checkReplies(evaluate) {
  for (const script of [
    "local t={} t[1]=t t[2]=t return t",
    "local t={} t.map={[t]=t} return t",
    nested(40, "{t,t}"),
    nested(1001),
    nested(100_000),
    `for i=1,5e6 do end ${nested(1001)}`,
  ]) {
    await assert.rejects(async () => evaluate(script), { name: "ReplyError", message: /^ERR .*the script's reply/ });
  }
  assert.equal(JSON.stringify(await evaluate(nested(1000))), `${"[".repeat(1000)}1${"]".repeat(1000)}`);
  assert.ok(await evaluate(nested(1000, "{map={a=t}}")));
  assert.ok(await evaluate("return {map={[{map={}}]=1}}"));
  assert.equal(await evaluate("return {big_number='x'}"), "x");
  assert.equal(await evaluate("return {verbatim_string={format='markdown',string='x'}}"), "x");
}

/** @param {{ json(): Promise<any> }} response */
async function resultOf(response) {
  const { result, error, name = "ReplyError" } = await response.json();
  if (error) throw Object.assign(new Error(error), { name });
  return result;
}

for (const [name, openDatabase] of Object.entries({ open, openSync })) {
  test(`${name}()`, async (t) => {
    const db = await openDatabase();
    t.after(() => db.close());
    await checkReplies((script) => db.call("EVAL", script, 0));
  });
}

test("RESP2, RESP3 and REST", async (t) => {
  const server = await startServer({ args: ["--http-token", "test"] });
  t.after(() => server.stop());
  const connection = await Raw.open(server.port);
  for (const protocol of [2, 3]) {
    await connection.call("HELLO", protocol);
    await checkReplies(async (script) => {
      const reply = await connection.call("EVAL", script, 0);
      if (reply instanceof Error) throw reply;
      return reply;
    });
  }
  await connection.close();
  const request = { method: "POST", headers: { authorization: "Bearer test" } };
  await checkReplies((script) =>
    fetch(server.url, { ...request, body: JSON.stringify(["EVAL", script, 0]) }).then(resultOf),
  );
});

test("Durable Object RPC", async (t) => {
  const source = `
    import { cacheletClient, CacheletObject } from "cachelet/durable-object";
    export class Cache extends CacheletObject {}
    export default {
      async fetch(request, env) {
        return cacheletClient(env.CACHE.getByName("a")).call("EVAL", await request.text(), 0).then(
          (result) => Response.json({ result }),
          (error) => Response.json({ name: error.name, error: error.message }),
        );
      },
    };`;
  const worker = startWorker(await bundleWorker(source), {
    durableObjects: { CACHE: "Cache" },
  });
  t.after(() => worker.dispose());
  await checkReplies((body) => worker.dispatchFetch("http://localhost/", { method: "POST", body }).then(resultOf));
});

test("a deep reply from Redis is an error, and the next reply is intact", async () => {
  const connection = await Raw.open((await redis()).port);
  await connection.call("HELLO", 3);
  for (const script of ["local t={} t[1]=t return t", nested(5000, "{1,t,{2}}"), nested(2000, "{map={a=t,b=1}}")]) {
    assert.match(String(await connection.call("EVAL", script, 0)), /^ReplyError: ERR the reply is nested too deeply/);
    assert.deepEqual(await connection.call("EVAL", "return {1}", 0), [1]);
  }
  await connection.close();
});
