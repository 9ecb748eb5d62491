// Tells the errors of an unavailable database from those of a wrong request.

const TRANSIENT = /^(?:ClosedError|InterruptedError|TimeoutError|LOADING|BUSY|TRYAGAIN|CLUSTERDOWN|MASTERDOWN)$/;

/** These errors have no class of their own. The last one is Chromium's, for a download that is interrupted. */
const DOWNLOAD_FAILURE = /cannot load (?:the WebAssembly file|its code)|did not download|compilation aborted/;

/** Whether a shared database has failed to download its engine. It keeps trying. */
export const isEngineMissing = (error: unknown): boolean =>
  error instanceof Error && DOWNLOAD_FAILURE.test(error.message);

/** Whether an error means that the database is unavailable, rather than that the request is wrong. */
export function isTransient(error: unknown): boolean {
  const { name, code } = Object(error) as { name?: string; code?: string };
  return TRANSIENT.test(String(name === "ReplyError" ? code : name)) || isEngineMissing(error);
}
