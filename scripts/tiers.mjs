// @ts-check
// Finds the test files, and assigns each to a tier.
// A file that no tier lists is an integration test. Data safety tests stay in CI: give a slow one a short form.
import { globSync, readFileSync } from "node:fs";
import { join, resolve, sep } from "node:path";
import { Advice, root } from "./shell.mjs";

/** @typedef {{ path: string, tier: string, needs: string[] }} TestFile */

/** Glob patterns of the test files, below tests/. */
const PATTERNS = [
  "*/*.test.mjs",
  "*/*/*.test.mjs",
  // These files predate the name `*.test.mjs`.
  "clients/[!_]*.mjs",
  "js/run-*.mjs",
  "packaging/{facade,generated,stores,types}.mjs",
];

/**
 * Path prefixes below tests/, by tier. `check` and `core` need only Node and Rust, and not the slim engine.
 * @type {Record<string, string[]>}
 */
const TIERS = {
  check: ["checks/", "packaging/generated.mjs"],
  core: [
    "cargo/commands.test.mjs",
    "clients/api/fake-timers.test.mjs",
    "js/run-deno.mjs",
    "js/run-node.mjs",
    "js/run-workerd.mjs",
    "persistence/windows-files.test.mjs",
    "playground/lessons.test.mjs",
    "tooling/",
  ],
  full: [
    "browser/firefox.test.mjs",
    "browser/storage-cleared.test.mjs",
    "browser/webkit.test.mjs",
    "cargo/bindgen-clippy.test.mjs",
    "cargo/checked.test.mjs",
    "cargo/fuzz.test.mjs",
    "cargo/optimized.test.mjs",
    "cargo/rustdoc.test.mjs",
    "cargo/valgrind.test.mjs",
    "cargo/wasm-chromium.test.mjs",
    "cargo/wasm-node.test.mjs",
    "clients/api/command-methods.test.mjs",
    "clients/cli.mjs",
    "clients/hostile.mjs",
    "clients/libraries/",
    "clients/proxy/tools.test.mjs",
    "clients/remote/websocket-idle.test.mjs",
    "clients/remote/websocket-runtimes.test.mjs",
    "clients/upstash-browser.test.mjs",
    "clients/upstash.mjs",
    "cloudflare/better-auth.test.mjs",
    "cloudflare/production-mode.test.mjs",
    "cloudflare/selfcheck.test.mjs",
    "contract/websocket.test.mjs",
    "deno/denokv.test.mjs",
    "deno/shared-costs-large.test.mjs",
    "frameworks/react.test.mjs",
    "js/run-console.mjs",
    "js/run-oracle.mjs",
    "js/run-reference.mjs",
    "lua/limits.test.mjs",
    "memory/documented-sizes.test.mjs",
    "memory/endurance.test.mjs",
    "packaging/bundled.test.mjs",
    "packaging/docs-site.test.mjs",
    "packaging/examples.test.mjs",
    "packaging/manifest.test.mjs",
    "packaging/peer-dependencies.test.mjs",
    "packaging/projects/",
    "packaging/types.mjs",
    "playground/challenges.test.mjs",
    "playground/code-and-requests.test.mjs",
    "playground/deployment.test.mjs",
    "playground/keyboard.test.mjs",
    "playground/lessons-redis.test.mjs",
    "playground/operations.test.mjs",
    "playground/page.test.mjs",
    "playground/pictures.test.mjs",
    "playground/programs.test.mjs",
    "playground/screen.test.mjs",
    "playground/settings-page.test.mjs",
    "playground/views.test.mjs",
    "scoped/browser.test.mjs",
    "server/tls.test.mjs",
    "soak/",
  ],
};

/** Path prefixes of the files that run Cargo. With the argument `--no-run`, each of them only compiles. */
const COMPILING = ["cargo/", "checks/rust"];

/**
 * The files that do not occupy exactly one of the runner's three lanes.
 * @type {Record<string, number>}
 */
const LANES = {
  // Runs its tests on several threads.
  "cargo/native.test.mjs": 2,
  // They wait for a minute or more, and use little processor time.
  "cloudflare/object-billing.test.mjs": 0,
  "js/run-transcripts.mjs": 0,
  // Their short timeouts suffer from load, so only one other file runs beside each.
  "contract/browser.test.mjs": 1.5,
  "contract/websocket.test.mjs": 1.5,
  "contract/workerd.test.mjs": 1.5,
  // It restarts dozens of Redis servers at once within one deadline, so it runs alone.
  "contract/node.test.mjs": 3,
};

/** @param {string} path */
export const compiles = (path) => COMPILING.some((prefix) => path.includes(`tests/${prefix}`));

/** @param {string} path */
export const lanesOf = (path) => LANES[path.replace(/^tests\//, "")] ?? 1;

/**
 * Whether a file runs more cases with CACHELET_ALL_CASES=1. The full tier includes such files from all other tiers.
 * @param {string} path
 */
export const hasLongForm = (path) =>
  /from "[./\w]*\/support\/selection\.mjs";$/m.test(readFileSync(resolve(root, path), "utf8"));

/** @returns {TestFile[]} */
export function testFiles() {
  const names = globSync(PATTERNS, { cwd: join(root, "tests") })
    .map((name) => name.replaceAll(sep, "/"))
    .sort();
  const stale = [...Object.values(TIERS), COMPILING, Object.keys(LANES)]
    .flat()
    .find((prefix) => !names.some((name) => name.startsWith(prefix)));
  if (stale) throw new Advice(`scripts/tiers.mjs lists tests/${stale}, which does not exist.`);
  return names.map((name) => ({
    path: `tests/${name}`,
    tier: Object.keys(TIERS).find((tier) => TIERS[tier].some((prefix) => name.startsWith(prefix))) ?? "integration",
    needs: /^\/\/ needs: (.*)$/m.exec(readFileSync(join(root, "tests", name), "utf8"))?.[1].split(/, */) ?? [],
  }));
}
