// @ts-check
// Finds the files `*.test.mjs` in tests/SUBJECT and tests/SUBJECT/TOPIC, and assigns each to a tier.
// A file that no tier lists is an integration test. Data safety tests stay in CI: give a slow one a short form.
import { readdirSync, readFileSync } from "node:fs";
import { join, posix, resolve } from "node:path";
import { exemptFiles } from "./checked-files.mjs";
import { Advice, root } from "./shell.mjs";

/** @typedef {{ path: string, tier: string, needs: string[] }} TestFile */

/** The lint-exempt tests, which predate the name `*.test.mjs`. In these folders, other exempt files are helpers. */
const EXEMPT_TEST = /^(?:js\/run-|clients\/[^_]|packaging\/)/;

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
    "cloudflare/upstash-guide.test.mjs",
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

/**
 * @param {string} folder a path below tests/, like the results
 * @returns {string[]}
 */
function subfolders(folder) {
  return readdirSync(join(root, "tests", folder), { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !entry.name.startsWith("."))
    .map(({ name }) => posix.join(folder, name));
}

/** @returns {TestFile[]} */
export function testFiles() {
  const exempt = exemptFiles();
  const names = subfolders("")
    .flatMap((subject) => [subject, ...subfolders(subject)])
    .flatMap((folder) => readdirSync(join(root, "tests", folder)).map((file) => `${folder}/${file}`))
    .filter((name) => name.endsWith(".test.mjs") || (exempt.has(`tests/${name}`) && EXEMPT_TEST.test(name)))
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
