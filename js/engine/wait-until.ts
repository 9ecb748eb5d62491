// `#wait-until` for bundlers without the `workerd` condition, which may be unable to resolve Cloudflare's modules.

/** Does nothing. */
export function waitUntil(_work: Promise<unknown>): void {}
