// Runs a test file with other versions of the peer dependencies:
//
//     CACHELET_PEERS=ioredis=ioredis5,redis=/tmp/old/node_modules/redis node --import ./tests/support/peer-versions.mjs FILE
//
// Each replacement is a package in node_modules or an absolute path.
import { registerHooks } from "node:module";
import { dirname, isAbsolute, join } from "node:path";
import { pathToFileURL } from "node:url";

const replacements = new Map(process.env.CACHELET_PEERS.split(",").map((pair) => pair.split("=")));

registerHooks({
  resolve(specifier, context, next) {
    const [name] = specifier.split("/");
    const target = replacements.get(name);
    if (!target) return next(specifier, context);
    const replaced = target + specifier.slice(name.length);
    // require() ignores `parentURL`, and accepts the path of a directory.
    if (!isAbsolute(target) || context.conditions.includes("require")) return next(replaced, context);
    // Resolving from beside the package applies its `exports`.
    return next(specifier, { ...context, parentURL: pathToFileURL(join(dirname(target), "../index.js")).href });
  },
});
