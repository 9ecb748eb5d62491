// A Durable Object whose engine has crashed restarts from its stored data, even if the application catches the error.
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const source = `
import { CacheletObject } from "cachelet/durable-object";

export class Cache extends CacheletObject {
  config = { "enable-debug-command": "yes" };
  attempt(...command) {
    try {
      return this.db.call(...command);
    } catch (error) {
      return error.name;
    }
  }
}

export default {
  async fetch(request, env) {
    const reply = await env.CACHE.getByName("one").attempt(...(await request.json())).catch(() => "restarting");
    return Response.json(reply);
  },
};
`;

test("an object restarts after a crash in one of its own methods", async (t) => {
  const worker = startWorker(await bundleWorker(source), { durableObjects: { CACHE: "Cache" } });
  t.after(() => worker.dispose());
  const call = async (...command) => {
    const response = await worker.dispatchFetch("http://worker/", { method: "POST", body: JSON.stringify(command) });
    return response.json();
  };
  assert.equal(await call("SET", "key", "stored"), "OK");
  assert.match(await call("DEBUG", "PANIC"), /EngineLostError|restarting/);
  await until(async () => (await call("GET", "key")) === "stored");
});
