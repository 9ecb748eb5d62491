// @ts-check
// The first reply in a new isolate, for the current build and for release 0.4.0. Every sample is a new workerd.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { root } from "../../../scripts/shell.mjs";
import { bundleWorker } from "../../support/workerd.mjs";
import { withWorkerd } from "../cloudflare/runtime.mjs";
import { median, ratio } from "../measure.mjs";

const ROUNDS = 15;
const RELEASE = "7b237e98";

/** @param {string} extension */
const released = (extension) =>
  brotliDecompressSync(readFileSync(join(root, `tests/released/builds/${RELEASE}.${extension}.br`)));

/** @param {string} specifier */
const sourceFor = (specifier) => `
import { DurableObject } from "cloudflare:workers";
import { cacheletClient, CacheletObject } from ${JSON.stringify(specifier)};
export class Cache extends CacheletObject {}
export class Plain extends DurableObject {
  get() {
    return this.ctx.storage.sql.exec("SELECT NULL AS value").one().value;
  }
}
export default {
  async fetch(request, env) {
    const { action, argument } = await request.json();
    const client = action === "plain" ? env.PLAIN.getByName(argument) : cacheletClient(env.CACHE, argument);
    return Response.json(await client.get("key"));
  },
};`;

async function bundleRelease() {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-release-"));
  try {
    writeFileSync(
      join(directory, "release.mjs"),
      String(released("js")).replaceAll(`${RELEASE}.wasm`, "cachelet.wasm"),
    );
    return await bundleWorker(sourceFor("./release.mjs"), { directory, wasm: released("wasm") });
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/**
 * The CPU time of the isolate's first reply, and of a second object's, for which V8 has compiled the code.
 * @param {object} bundle
 * @returns {Promise<[number, number]>}
 */
const sample = (bundle) =>
  withWorkerd(
    /** @param {{ time(action: string, name: string): Promise<number> }} workerd */
    async ({ time }) => {
      // This starts the parts of workerd that any Durable Object needs.
      await time("plain", "first");
      return [await time("cachelet", "first"), await time("cachelet", "second")];
    },
    { bundle },
  );

/** Two copies of a Worker's JavaScript, which share its engine. The action "copy" goes to the second. */
const TWO_COPIES = `
import first from "./first.mjs";
import second from "./second.mjs";
export { Cache, Plain } from "./first.mjs";
export { Cache as Copy } from "./second.mjs";
export default {
  async fetch(request, env) {
    const { action } = await request.clone().json();
    return action === "copy" ? second.fetch(request, { CACHE: env.COPY }) : first.fetch(request, env);
  },
};`;

/**
 * The floor for any change to the engine: the first reply of new JavaScript, after a copy has made V8 compile the engine.
 * @param {Awaited<ReturnType<typeof bundleWorker>>} bundle
 * @returns {Promise<number>}
 */
function sampleWithCompiledEngine({ modules: [script, wasm], ...rest }) {
  const copies = ["first", "second"].map((name) => ({ ...script, path: `platform/${name}.mjs` }));
  return withWorkerd(
    /** @param {{ time(action: string, name: string): Promise<number> }} workerd */
    async ({ time }) => {
      await time("plain", "first");
      await time("copy", "first");
      return time("cachelet", "first");
    },
    {
      bundle: { ...rest, modules: [{ ...script, contents: TWO_COPIES }, ...copies, wasm] },
      durableObjects: { CACHE: "Cache", COPY: "Copy", PLAIN: "Plain" },
    },
  );
}

export async function firstReply() {
  const wasm = readFileSync(join(root, "dist/wasm/cachelet.wasm"));
  const current = await bundleWorker(sourceFor("cachelet/durable-object"), { directory: root, wasm });
  const release = await bundleRelease();
  const samples = [];
  for (let round = 0; round < ROUNDS; round++) {
    samples.push([await sampleWithCompiledEngine(current), ...(await sample(current)), ...(await sample(release))]);
  }
  const [floor, first, second, before] = [0, 1, 2, 3].map((column) => median(samples.map((row) => row[column])));
  const ratios = [ratio(first, before), ratio(floor, before)];
  return [
    ["New isolate", "0.4.0, ms", "Cachelet, ms", "× 0.4.0", "engine compiled, × 0.4.0", "second object, ms"],
    ["first reply", before.toFixed(1), first.toFixed(1), ...ratios, second.toFixed(1)],
  ];
}
