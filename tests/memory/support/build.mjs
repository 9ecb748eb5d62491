// The build under test: this checkout's, unless CACHELET_RELEASE_BUILD names another built checkout.
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { root } from "../../../scripts/shell.mjs";

/** Imports a module by its path below dist/. */
export const built = (path) => import(pathToFileURL(resolve(process.env.CACHELET_RELEASE_BUILD ?? root, "dist", path)));
