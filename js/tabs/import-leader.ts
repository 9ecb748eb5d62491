// Downloads the JavaScript that only a leader needs.
import { whenImported } from "../timing/stalls.js";
import type { Engine } from "./leader-code.js";

type Code = Engine["code"];

let importing: Promise<Code> | undefined;
/** The URL that the bundler gave the module. Only the error of a failed download reveals it. */
let failedUrl: string | undefined;
let retries = 0;

/** Shares one download between callers. After a failure, the next call tries again. */
export function importLeaderCode(): Promise<Code> {
  return (importing ??= whenImported("the engine's JavaScript", download()).catch((error: unknown) => {
    importing = undefined;
    failedUrl ??= /^TypeError: .*dynamically imported module: (https?:\S+)$/.exec(String(error))?.[1];
    const advice =
      (error as Error | undefined)?.name === "TimeoutError"
        ? "Awaiting a command at the top level of a bundle causes this too: use an async function"
        : "Reload the page if this continues";
    throw new TypeError(`openSharedLazy() cannot load its code (${String(error)}). ${advice}`, { cause: error });
  }));
}

async function download(): Promise<Code> {
  try {
    return (await import("./leader-code.js")).leaderCode;
  } catch (error) {
    if (failedUrl === undefined) throw error;
    // Chromium remembers a failed import for the life of the page, so a retry needs another URL.
    const url = new URL(failedUrl);
    url.searchParams.set("retry", String(++retries));
    const chunk = (await import(/* webpackIgnore: true */ /* @vite-ignore */ url.href)) as object;
    // A bundler may export the module's namespace under a name of its own.
    const candidates = [chunk, ...Object.values(chunk)] as ({ leaderCode?: Code } | undefined)[];
    const code = candidates.find((candidate) => candidate?.leaderCode)?.leaderCode;
    if (!code) throw error;
    return code;
  }
}
