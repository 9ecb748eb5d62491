// Downloads the JavaScript that runs commands.
import { importedUrl } from "../platform/imported-url.js";
import { backoff } from "../timing/backoff.js";
import { whenImported } from "../timing/stalls.js";
import { timer } from "../timing/timers.js";
import type { Code } from "./deferred-code.js";

const FIRST_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 4_000;

let importing: Promise<Code> | undefined;
let failures = 0;

const importChunk = () => import("./deferred-code.js");

/** Shares one download between callers. After a failure and a pause, the next call tries again. */
export function importDeferredCode(): Promise<Code> {
  return (importing ??= whenImported("the engine's JavaScript", download()).catch((error: unknown) => {
    timer(() => (importing = undefined), backoff(++failures, FIRST_BACKOFF_MS, MAX_BACKOFF_MS), true);
    const advice =
      (error as Error | undefined)?.name === "TimeoutError"
        ? "Awaiting a command at the top level of a bundle causes this too: use an async function"
        : "Reload the page if this continues";
    throw new TypeError(`openSharedLazy() cannot load its code (${String(error)}). ${advice}`, { cause: error });
  }));
}

async function download(): Promise<Code> {
  try {
    return (await importChunk()).deferredCode;
  } catch (error) {
    // A browser may remember a failed import for the life of the page, so a retry needs another URL.
    const url = failures > 0 ? importedUrl(importChunk, import.meta.url) : undefined;
    if (!url) throw error;
    url.searchParams.set("retry", String(failures));
    const chunk = (await import(/* webpackIgnore: true */ /* @vite-ignore */ url.href)) as object;
    // A bundler may export the module's namespace under a name of its own.
    const candidates = [chunk, ...Object.values(chunk)] as ({ deferredCode?: Code } | undefined)[];
    const code = candidates.find((candidate) => candidate?.deferredCode)?.deferredCode;
    if (!code) throw error;
    return code;
  }
}
