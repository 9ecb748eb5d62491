// Runs a test file with other versions of the peer dependencies:
//
//     CACHELET_PEERS=ioredis=ioredis6,redis=/tmp/old/node_modules/redis node --import ./tests/support/peer-versions.mjs FILE
//
// Each replacement is a package in node_modules or an absolute path.
import Module, { register } from "node:module";
import { dirname, isAbsolute, join } from "node:path";
import { pathToFileURL } from "node:url";
import { isMainThread } from "node:worker_threads";

const replacements = new Map(process.env.CACHELET_PEERS.split(",").map((pair) => pair.split("=")));

/** The replacement for the package of a specifier, and the path within the package. */
function split(specifier) {
  const [name] = specifier.split("/");
  return [replacements.get(name), specifier.slice(name.length)];
}

export function resolve(specifier, context, next) {
  const [target, subpath] = split(specifier);
  if (!target) return next(specifier, context);
  if (!isAbsolute(target)) return next(target + subpath, context);
  // Resolving from beside the package applies its `exports`.
  return next(specifier, { ...context, parentURL: pathToFileURL(join(dirname(target), "../index.js")).href });
}

if (isMainThread) {
  register(import.meta.url);
  const resolveFilename = Module._resolveFilename;
  Module._resolveFilename = function (specifier, ...rest) {
    const [target, subpath] = split(specifier);
    return resolveFilename.call(this, target ? target + subpath : specifier, ...rest);
  };
}
