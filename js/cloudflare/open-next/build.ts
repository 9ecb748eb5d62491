// Cachelet's part of `opennextjs-cloudflare build`. OpenNext has no build hooks, but that command loads the configuration,
// and so calls openNextCache(), before it starts Next.js.
import type * as FileSystem from "node:fs";
import { warnOnce } from "../../errors/options.js";
import { BUILD_FETCHES_GLOBAL, BUILD_START_GLOBAL, shortKey } from "./runtime.js";

/** Next.js keeps responses here, by key. It would prerender from those of earlier builds, which may be outdated. */
const FETCH_CACHE = ".next/cache/fetch-cache";

/** OpenNext would deploy these responses, with their headers, as static assets. The cache never reads them. */
const BUNDLED_RESPONSES = ".open-next/cache/__fetch";

/** Next.js writes this file before it compiles. With `--skipNextBuild`, that was before this process started. */
const FIRST_NEXT_OUTPUT = ".next/package.json";

/** The Worker imports this module, in which OpenNext records when the build ended. */
const INIT_MODULE = ".open-next/cloudflare/init.js";

/** Does nothing in a Worker, or in any other command. */
export function attachToBuild(): void {
  const [, script = "", ...args] = globalThis.process?.argv ?? [];
  if (!/opennextjs[-/\\]cloudflare/.test(script) || !args.includes("build")) return;
  // OpenNext also bundles this module for a platform on which an import of node:fs does not resolve.
  const fs = process.getBuiltinModule("node:fs");
  const startedAt = Date.now();
  fs.rmSync(FETCH_CACHE, { recursive: true, force: true });
  process.once("exit", (code) => {
    if (code === 0) finishBuild(fs, startedAt);
  });
}

function finishBuild(fs: typeof FileSystem, startedAt: number): void {
  const modifiedAt = (path: string) => fs.statSync(path, { throwIfNoEntry: false })?.mtimeMs;
  const isBuiltHere = (modifiedAt(INIT_MODULE) ?? 0) >= startedAt;
  if (!isBuiltHere) return warnUnfinished();
  fs.rmSync(BUNDLED_RESPONSES, { recursive: true, force: true });
  const beganAt = Math.floor(Math.min(startedAt, modifiedAt(FIRST_NEXT_OUTPUT) ?? Infinity));
  fs.appendFileSync(INIT_MODULE, `\nglobalThis.${BUILD_START_GLOBAL} = ${beganAt};\n`);
  const fetched = fs.existsSync(FETCH_CACHE) ? fs.readdirSync(FETCH_CACHE).map(shortKey) : [];
  fs.appendFileSync(INIT_MODULE, `globalThis.${BUILD_FETCHES_GLOBAL} = new Set(${JSON.stringify(fetched)});\n`);
}

function warnUnfinished(): void {
  warnOnce(
    `openNextCache() did not find this build in ./.open-next. Delete ${BUNDLED_RESPONSES} before you deploy, and ` +
      `${FETCH_CACHE} before the next build. Pages that were revalidated in the hour before the build will render again`,
  );
}
