// The programs that tests need besides Rust and npm. Servers come from servers.mjs and denokv.mjs. The others are taken
// from PATH, or installed with apt after one confirmation.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { install } from "./apt.mjs";
import { denokv } from "./denokv.mjs";
import { redisJsonModule } from "./redis-json.mjs";
import { redisProgram, referenceServer, SERVERS, variable } from "./servers.mjs";
import { Advice, ask, findAll, say } from "./shell.mjs";

const known = {
  ...Object.fromEntries(Object.keys(SERVERS).map((name) => [`${name}-server`, { fetch: () => referenceServer(name) }])),
  "redis-cli": { fetch: () => referenceServer("redis").then(() => redisProgram("redis-cli")) },
  "redis-json": { fetch: redisJsonModule },
  denokv: { fetch: denokv },
  python: { programs: ["python3"], works: (path) => ask(path, ["-m", "pip", "--version"]) !== null, packages: ["python3-pip"], megabytes: 20 },
  cxx: { programs: ["c++", "g++", "clang++"], packages: ["g++"], megabytes: 200 },
  lua: { programs: ["lua5.1"], packages: ["lua5.1"], megabytes: 1 },
  chromium: { programs: ["chromium", "chromium-browser", "google-chrome"], packages: ["chromium"], megabytes: 500 },
  firefox: { programs: ["firefox-esr", "firefox"], packages: ["firefox-esr"], megabytes: 300 },
  webkit: {
    // A library, which Debian's Python drives on a screen that nobody sees.
    programs: ["Xvfb"],
    works: () => ask("/usr/bin/python3", ["-c", "import gi; gi.require_version('WebKit2', '4.1')"]) !== null,
    packages: ["gir1.2-webkit2-4.1", "python3-gi", "xvfb"],
    megabytes: 400,
  },
  libfaketime: { library: "faketime/libfaketimeMT.so.1", packages: ["libfaketime"], megabytes: 1 },
  valgrind: { programs: ["valgrind"], packages: ["valgrind"], megabytes: 100 },
  openssl: { programs: ["openssl"], packages: ["openssl"], megabytes: 2 },
  chromedriver: { programs: ["chromedriver"], packages: ["chromium-driver"], megabytes: 20 },
};

/** Where Debian keeps a library, in the folder of whatever processor this is. */
const libraryPath = (name) =>
  existsSync("/usr/lib") ? (readdirSync("/usr/lib").map((folder) => join("/usr/lib", folder, known[name].library)).find((path) => existsSync(path)) ?? null) : null;

/**
 * The path of a system program or library, or null if it is not installed.
 * @param {string} name
 * @returns {string | null}
 */
export function locate(name) {
  const { programs, library, works = () => true } = known[name];
  return process.env[variable(name)] ?? (library ? libraryPath(name) : (programs.flatMap((program) => findAll(program)).find(works) ?? null));
}

/**
 * Finds or installs programs. Prints why one is unavailable, and leaves it out of the result.
 * @param {string[]} wanted
 * @returns {Promise<Record<string, string>>} paths by name
 */
export async function provide(wanted) {
  const unknown = wanted.find((name) => !known[name]);
  if (unknown) throw new Advice(`unknown program "${unknown}". Use one of: ${Object.keys(known).join(", ")}.`);
  const explain = (error) => {
    if (!(error instanceof Advice)) throw error;
    say(error.message);
  };
  const absent = wanted.filter((name) => known[name].packages && !locate(name));
  if (absent.length > 0) {
    const takes = `about ${absent.reduce((sum, name) => sum + known[name].megabytes, 0)} MB`;
    await install(absent.flatMap((name) => known[name].packages), { why: `The tests need ${absent.join(", ")}.`, takes }).catch(explain);
  }
  const paths = {};
  for (const name of wanted) {
    const path = known[name].fetch ? await known[name].fetch().catch(explain) : locate(name);
    if (path) paths[name] = path;
  }
  return paths;
}
