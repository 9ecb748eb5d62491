// @ts-check
// Sets up, builds, and runs test files: `node scripts/test.mjs TIER[,TIER] [WORD...]`.
// With words, it runs the files of any tier whose paths contain one of them. tests/README.md describes the tiers.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { build } from "./build.mjs";
import { provide } from "./needs.mjs";
import { denoProgram } from "./npm.mjs";
import { variable } from "./servers.mjs";
import { Advice, onCi, program, root, say } from "./shell.mjs";
import { hasLongForm, testFiles } from "./tiers.mjs";
import { nativeRust, wasmRust } from "./toolchain.mjs";

/** A test file that runs longer is considered hung. */
const TIMEOUT_MINUTES = { default: 15, full: 180 };

await program(async () => {
  const [tiers = "", ...words] = process.argv.slice(2);
  const isFull = tiers.split(",").includes("full");
  if (isFull) process.env.CACHELET_ALL_CASES = "1";
  const files = testFiles().filter(({ path, tier }) => {
    if (words.length > 0) return words.some((word) => path.includes(word));
    return tiers.split(",").includes(tier) || (isFull && hasLongForm(path));
  });
  if (files.length === 0) throw new Advice(`no test file matches "${words.join('" or "') || tiers}".`);

  const programs = await provide([...new Set(files.flatMap(({ needs }) => needs))]);
  const runnable = files.filter(({ needs }) => needs.every((name) => programs[name]));
  if (runnable.length < files.length && onCi) throw new Advice("a program that the tests need is missing; see above.");

  const isCore = files.every(({ tier }) => tier === "check" || tier === "core");
  await build({
    serverOnly: files.every(({ tier }) => tier === "check"),
    withSlim: isCore ? false : files.some(({ path }) => path.includes("slim")) || undefined,
  });
  // Installs Clippy and rustfmt if needed, before test files could race to do so.
  await nativeRust(await wasmRust());
  const passed = runnable.length > 0 && (await runFiles(runnable, programs));
  for (const { path, needs } of files.filter((file) => !runnable.includes(file))) {
    say(`NOT RUN: ${path} needs ${needs.filter((name) => !programs[name]).join(", ")}`);
  }
  return passed && runnable.length === files.length ? 0 : 1;
});

/**
 * @param {import("./tiers.mjs").TestFile[]} files
 * @param {Record<string, string>} programs paths by name, passed to the tests as environment variables
 * @returns {Promise<boolean>} whether all tests passed
 */
async function runFiles(files, programs) {
  const paths = Object.entries({ ...programs, deno: denoProgram() });
  const env = { ...Object.fromEntries(paths.map(([name, path]) => [variable(name), path])), ...process.env };
  const isLong = process.env.CACHELET_ALL_CASES === "1" || files.some(({ tier }) => tier === "full");
  const minutes = TIMEOUT_MINUTES[isLong ? "full" : "default"];
  const args = ["scripts/run-files.mjs", String(minutes * 60_000), ...files.map(({ path }) => path)];
  // A separate process group lets us stop the servers that a hung or interrupted test leaves behind.
  const detached = process.platform !== "win32";
  const child = spawn(process.execPath, args, { cwd: root, env, stdio: ["ignore", "inherit", "inherit"], detached });
  /** @param {NodeJS.Signals} signal */
  const stop = (signal) => {
    try {
      // On Windows, Node's children end with it. Its process ID may be reused by then, so this uses the handle.
      if (!detached) child.kill();
      else if (child.pid) process.kill(-child.pid, signal);
    } catch {
      // Every process has already exited.
    }
  };
  process.on("SIGINT", stop).on("SIGTERM", stop).on("SIGHUP", stop);
  const [code] = await once(child, "exit");
  stop("SIGKILL");
  return code === 0;
}
