// Waits for a condition, in tests that run in Node.

/** Polls `holds` and returns its first truthy result. The timeout only turns a hang into an error that names `what`. */
export async function until(what, holds, timeoutMs = 60_000) {
  const end = Date.now() + timeoutMs;
  for (;;) {
    const found = await holds();
    if (found) return found;
    if (Date.now() > end) throw new Error(`Timed out waiting until ${what}`);
    await new Promise((wake) => setTimeout(wake, 25));
  }
}
