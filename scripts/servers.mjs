// @ts-check
// The reference servers that tests and benchmarks compare Cachelet with. Expected replies depend on the exact
// version, so a server in PATH is used only if its version matches. Otherwise it comes from conda-forge.
import { dirname, join } from "node:path";
import { condaInstall, condaPrograms } from "./conda.mjs";
import { redisJsonModule } from "./redis-json.mjs";
import { ask, findAll } from "./shell.mjs";

/** @type {Record<string, { program: string, version: string }>} */
export const SERVERS = {
  /** The specification for replies and errors. */
  redis: { program: "redis-server", version: "7.4.7" },
  /** The specification for commands added after 7.4. */
  redis8: { program: "redis-server", version: "8.8.0" },
  /** The oldest version that replication is tested with. */
  redis70: { program: "redis-server", version: "7.0.12" },
  /** The oldest version that `cachelet/remote` is tested with. */
  redis6: { program: "redis-server", version: "6.2.6" },
  valkey: { program: "valkey-server", version: "9.1.0" },
};

/**
 * The environment variable that overrides the path of a program.
 * @param {string} name
 * @returns {string}
 */
export const variable = (name) => `CACHELET_${name.toUpperCase().replaceAll("-", "_")}`;

/**
 * The directory with a server's programs, if they are in the tool cache or in PATH.
 * @param {string} name a key of SERVERS
 * @returns {string | null}
 */
function installedIn(name) {
  const { program, version } = SERVERS[name];
  const cached = condaPrograms(`${program}-${version}`);
  if (cached) return cached;
  const path = findAll(program).find((path) => ask(path, ["--version"])?.includes(`v=${version} `));
  return path ? dirname(path) : null;
}

/**
 * The path of a reference server, which is downloaded first if necessary.
 * @param {string} name a key of SERVERS
 * @returns {Promise<string>}
 */
export async function referenceServer(name) {
  const { program, version } = SERVERS[name];
  const override = variable(`${name}-server`);
  const alternative = `Put ${program} ${version} in PATH, or set ${override} to the path of another version.`;
  const download = () => condaInstall(`${program}-${version}`, [`${program}=${version}`], alternative);
  return process.env[override] ?? join(installedIn(name) ?? (await download()), program);
}

/**
 * The path of one of the programs of Redis 7.4, such as redis-cli. Downloads nothing, and falls back to PATH.
 * @param {string} program
 * @returns {string}
 */
export function redisProgram(program) {
  return process.env[variable(program)] ?? join(installedIn("redis") ?? "", program);
}

/**
 * The program and the arguments that start Redis 7.4 with RedisJSON. Both are downloaded first if necessary.
 * @returns {Promise<{ program: string, args: string[] }>}
 */
export async function redisJsonServer() {
  return { program: await referenceServer("redis"), args: ["--loadmodule", await redisJsonModule()] };
}
