// Workers cancel a request's background work unless it is passed to `waitUntil()`.
let workers: { waitUntil?(work: Promise<unknown>): void } | undefined;

// A static import would break bundlers and test runners that use the `workerd` condition but lack this module.
import(/* webpackIgnore: true */ "cloudflare:workers").then((module) => (workers = module)).catch(() => {});

/** Keeps the current request alive until `work` has settled. */
export function waitUntil(work: Promise<unknown>): void {
  try {
    workers?.waitUntil?.(work);
  } catch {
    // Global scope has no request to extend.
  }
}
