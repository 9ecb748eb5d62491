// Runs a Worker of docs/recipes.md in workerd, as the page prints it.
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";
import { transformSync } from "esbuild";
import { root } from "../../scripts/shell.mjs";
import { parseExamples } from "../packaging/doc-examples.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const ROUTER = `
  export default {
    async fetch(request, env) {
      if (new URL(request.url).pathname !== "/act") return printed.fetch(request, env);
      const [action, name, ...args] = await request.json();
      return Response.json((await actions[action](env.CACHE.getByName(name), ...args)) ?? null);
    },
  };`;

/**
 * Starts the Worker that imports a recipe, until the tests end. `send()` makes a request to it, and `act(action, name, ...args)`
 * calls one of the test's `actions` with the object of that name. Both return the JSON of the response.
 * @param {string} file The recipe's name in examples/recipes.
 * @param {string} testCode Follows the printed code, and declares `actions`.
 * @param {string} className The class of the binding `CACHE`.
 */
export async function startRecipe(file, testCode, className) {
  const { examples } = parseExamples(readFileSync(join(root, "docs/recipes.md"), "utf8"));
  const { code } = examples.find((example) => example.runtime === "worker" && example.code.includes(file));
  const printed = transformSync(code.replace("export default", "const printed ="), { loader: "ts" }).code;
  const bundle = await bundleWorker(printed + testCode + ROUTER, {
    directory: join(root, "examples"),
    wasm: readFileSync(join(root, "dist/wasm/cachelet.wasm")),
  });
  const worker = startWorker(bundle, { durableObjects: { CACHE: className } });
  after(() => worker.dispose());

  async function send(path, init) {
    const response = await worker.dispatchFetch(`http://worker${path}`, init);
    const body = await response.text();
    assert.ok(response.ok, body);
    return JSON.parse(body);
  }
  return { send, act: (...action) => send("/act", { method: "POST", body: JSON.stringify(action) }) };
}
