// Runs Python test programs. pip installs their libraries once, into the cache.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { locate } from "../../scripts/needs.mjs";
import { cacheDir } from "../../scripts/shell.mjs";
import { root, startServer } from "../clients/_server.mjs";

/**
 * Returns the cache folder `name` with these wheels installed. Each wheel is a line of a requirements file, with its
 * hash.
 */
function library(python, name, wheels) {
  const folder = join(cacheDir, name);
  if (existsSync(folder)) return folder;
  mkdirSync(cacheDir, { recursive: true });
  const making = mkdtempSync(`${folder}-`);
  try {
    writeFileSync(join(making, "wheels.txt"), wheels);
    const done = spawnSync(
      python,
      [
        "-m",
        "pip",
        "install",
        "--quiet",
        "--no-deps",
        "--require-hashes",
        "--only-binary=:all:",
        "--target",
        join(making, "library"),
        "--requirement",
        join(making, "wheels.txt"),
      ],
      { stdio: "inherit", env: { ...process.env, PIP_ROOT_USER_ACTION: "ignore" } },
    );
    if (done.status !== 0) throw new Error(`pip could not fetch ${name}; its message stands above`);
    // Another checkout may have installed them first.
    if (!existsSync(folder)) renameSync(join(making, "library"), folder);
  } finally {
    rmSync(making, { recursive: true, force: true });
  }
  return folder;
}

/** Returns the Python executable, and an environment in which it finds these wheels. */
export function pythonWith({ name, wheels }) {
  const python = locate("python");
  if (!python) throw new Error("Python with pip is not installed (Debian: apt-get install python3-pip)");
  return { python, env: { ...process.env, PYTHONPATH: library(python, name, wheels), PYTHONDONTWRITEBYTECODE: "1" } };
}

/** The pinned version of redis-py. */
export const redisPy = {
  name: "redis-py-8.2.1",
  wheels: "redis==8.2.1 --hash=sha256:950fa56fe0e16d12f82ab793875f7516dcb3d0d42151accbdfed5a8775c971b1",
};

/** Runs a program, given by its path from the root, with the port of a new server. A failure sets the exit code. */
export async function runPython(program, { name, wheels, args = [], workers = 0 }) {
  const { python, env } = pythonWith({ name, wheels });
  const server = await startServer({ args, workers });
  const done = spawnSync(python, [join(root, program), String(server.port)], {
    stdio: "inherit",
    env,
  });
  const ended = await server.stop();
  if (done.status !== 0 || ended !== 0) process.exitCode = 1;
}
