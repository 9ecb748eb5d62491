// Waiting for a browser that may never respond. It can drop a request or its events while it deletes a site's data.
//
// A stall does not prove that a request is lost, so the request stays valid. Stalls are counted instead of measuring the
// time, which would also include the time for which the page was frozen.

export const FIRST_STALL_MS = 5_000;

/** A request is given up at this stall, which is 75 seconds after it was made. */
const MAX_STALLS = 4;

/** Calls `onStall` after 5 seconds, and then at doubling intervals, until the returned function is called. */
export function watchStalls(onStall: (stalls: number) => void): () => void {
  let timer: ReturnType<typeof setTimeout>;
  const wait = (stalls: number) => {
    timer = setTimeout(() => (wait(stalls + 1), onStall(stalls + 1)), FIRST_STALL_MS * 2 ** stalls);
  };
  wait(0);
  return () => clearTimeout(timer);
}

/**
 * Settles like `response`, or rejects with a `TimeoutError` after several stalls.
 * @param action completes "the browser did not …"
 * @param retry called at each stall before the last
 * @param subject replaces "the browser"
 */
export function withStallTimeout<T>(
  action: string,
  response: Promise<T>,
  retry?: () => void,
  subject = "the browser",
): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = watchStalls((stalls) => {
      if (stalls < MAX_STALLS) return retry?.();
      stop();
      const seconds = (FIRST_STALL_MS * (2 ** MAX_STALLS - 1)) / 1000;
      reject(new DOMException(`${subject} did not ${action} within ${seconds} s`, "TimeoutError"));
    });
    response.then(resolve, reject).finally(stop);
  });
}

/** Limits the wait for an `import()`, which a browser has to download. */
export function whenImported<T>(name: string, importing: Promise<T>): Promise<T> {
  return "indexedDB" in globalThis ? withStallTimeout(`download ${name}`, importing) : importing;
}
