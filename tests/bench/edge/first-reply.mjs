// @ts-check
// The first reply in a new isolate, for the current build and for release 0.2.0. Every sample is a new workerd.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { root } from "../../../scripts/shell.mjs";
import { bundleWorker } from "../../support/workerd.mjs";
import { withWorkerd } from "../cloudflare/runtime.mjs";
import { median, ratio } from "../measure.mjs";

const ROUNDS = 15;
const RELEASE = "d66b8d7";
const TARGET = 0.5;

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

export async function firstReply() {
  const wasm = readFileSync(join(root, "dist/wasm/cachelet.wasm"));
  const current = await bundleWorker(sourceFor("cachelet/durable-object"), { directory: root, wasm });
  const release = await bundleRelease();
  const samples = [];
  for (let round = 0; round < ROUNDS; round++) samples.push([...(await sample(current)), ...(await sample(release))]);
  const [first, second, before] = [0, 1, 2].map((column) => median(samples.map((row) => row[column])));
  const verdict = `${TARGET}: ${first <= TARGET * before ? "met" : "MISSED"}`;
  return [
    ["New isolate", "0.2.0, ms", "Cachelet, ms", "× 0.2.0", "a second object, ms", "target"],
    ["first reply", before.toFixed(1), first.toFixed(1), ratio(first, before), second.toFixed(1), verdict],
  ];
}
