// Runs the suites of run-browser, run-storage-browser, run-tabs and openSharedLazy() in a browser other than Chromium.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const SUITES = {
  browser: "../js/run-browser.mjs",
  "storage-browser": "../js/run-storage-browser.mjs",
  tabs: "../js/run-tabs.mjs",
  lazy: "lazy.test.mjs",
  "early-wrap": "early-wrap.test.mjs",
  "early-invalidation": "early-invalidation.test.mjs",
};

/** Runs the suites in sequence. Arguments select suites, as in `node tests/browser/firefox.test.mjs tabs`. */
export function suitesIn(browser) {
  const words = process.argv.slice(2);
  const suites = Object.keys(SUITES).filter((name) => words.length === 0 || words.includes(name));
  for (const suite of suites) {
    const begun = performance.now();
    const file = fileURLToPath(new URL(SUITES[suite], import.meta.url));
    const { status } = spawnSync(process.execPath, [file], {
      stdio: "inherit",
      env: { ...process.env, CACHELET_BROWSER: browser },
    });
    console.log(`${suite} in ${browser}: ${((performance.now() - begun) / 1000).toFixed(1)} s`);
    if (status !== 0) process.exitCode = 1;
  }
}
