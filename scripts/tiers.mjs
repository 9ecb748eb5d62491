// @ts-check
// Finds the files `tests/*/*.test.mjs`, and assigns each to a tier and a queue.
// A file that no tier lists is an integration test.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { exemptFiles } from "./checked-files.mjs";
import { Advice, root } from "./shell.mjs";

/** @typedef {{ path: string, tier: string, needs: string[] }} TestFile */

/** The lint-exempt tests, which predate the name `*.test.mjs`. In these folders, other exempt files are helpers. */
const EXEMPT_TEST = /^(?:js\/run-|clients\/[^_]|packaging\/)/;

/**
 * Path prefixes below tests/, by tier. `check` and `core` need only Node and Rust.
 * @type {Record<string, string[]>}
 */
const TIERS = {
  check: ["checks/", "packaging/generated.mjs"],
  core: [
    "cargo/native.test.mjs",
    "cargo/wasm-node.test.mjs",
    "js/run-deno.mjs",
    "api/fake-timers.test.mjs",
    "playground/lessons.test.mjs",
    "js/run-node.mjs",
    "compatibility/released-data.test.mjs",
    "compatibility/released-programs.test.mjs",
    "api/slim.test.mjs",
    "js/run-workerd.mjs",
    "scripts/",
  ],
  full: [
    "cargo/fuzz.test.mjs",
    "cargo/valgrind.test.mjs",
    "cloudflare/object-rdb.test.mjs",
    "deno/denokv.test.mjs",
    "memory/endurance.test.mjs",
    "browser/firefox.test.mjs",
    "playground/keyboard.test.mjs",
    "playground/lessons-redis.test.mjs",
    "cargo/optimized.test.mjs",
    "deno/shared-costs-large.test.mjs",
    "browser/storage-cleared.test.mjs",
    "browser/webkit.test.mjs",
    "packaging/examples.test.mjs",
    "projects/",
    "soak/",
  ],
};

/**
 * Files that spend much of their time waiting for timers or other processes. They run one at a time, beside the other
 * files, so that they do not leave a core idle. The queue should end before the others do, so list only long waits.
 */
const MOSTLY_WAITING = [
  "js/run-storage-browser.mjs",
  "js/run-tabs.mjs",
  "js/run-oracle.mjs",
  "cluster/worker-threads.test.mjs",
  "cluster/redis-cluster.test.mjs",
  "sentinel/failover.test.mjs",
  "cloudflare/object-replica.test.mjs",
  "cloudflare/object-billing.test.mjs",
  "js/run-transcripts.mjs",
  "deno/kv-store.test.mjs",
];

/** Files whose short timeouts suffer most from load. They run last, when the waiting files are done, longest first. */
const LOAD_SENSITIVE = ["contract/workerd.test.mjs", "contract/node.test.mjs", "contract/browser.test.mjs"];

/**
 * Divides test files into queues that run at the same time.
 * @param {string[]} paths
 * @param {number} concurrency of the main queue. With 1, there is no other queue.
 * @returns {{ files: string[], concurrency: number }[]}
 */
export function testQueues(paths, concurrency) {
  const select = (/** @type {string[]} */ names) =>
    names.map((name) => `tests/${name}`).filter((path) => paths.includes(path));
  const waiting = concurrency > 1 ? select(MOSTLY_WAITING) : [];
  const last = select(LOAD_SENSITIVE);
  const others = paths.filter((path) => !waiting.includes(path) && !last.includes(path)).sort();
  return [
    { files: [...others, ...last], concurrency },
    { files: waiting, concurrency: 1 },
  ].filter(({ files }) => files.length > 0);
}

/** @returns {TestFile[]} */
export function testFiles() {
  const exempt = exemptFiles();
  const names = readdirSync(join(root, "tests"), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .flatMap(({ name: folder }) => readdirSync(join(root, "tests", folder)).map((file) => `${folder}/${file}`))
    .filter((name) => name.endsWith(".test.mjs") || (exempt.has(`tests/${name}`) && EXEMPT_TEST.test(name)));
  const stale = [...Object.values(TIERS), MOSTLY_WAITING, LOAD_SENSITIVE]
    .flat()
    .find((prefix) => !names.some((name) => name.startsWith(prefix)));
  if (stale) throw new Advice(`scripts/tiers.mjs lists tests/${stale}, which does not exist.`);
  return names.map((name) => ({
    path: `tests/${name}`,
    tier: Object.keys(TIERS).find((tier) => TIERS[tier].some((prefix) => name.startsWith(prefix))) ?? "integration",
    needs: /^\/\/ needs: (.*)$/m.exec(readFileSync(join(root, "tests", name), "utf8"))?.[1].split(/, */) ?? [],
  }));
}
