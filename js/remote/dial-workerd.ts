// TCP in Workers, where `#tcp` in package.json resolves to this module. Unlike Node's sockets, it needs no `nodejs_compat`.
import type { Dial } from "../database/links.js";

export const dial: Dial = async (hostname, port, options) => {
  // With a rejection handler, esbuild accepts this import even if it is not declared external.
  const sockets = await import(/* webpackIgnore: true */ "cloudflare:sockets").catch(() => undefined);
  if (!sockets) throw new Error("cloudflare:sockets is not available on this platform");
  return sockets.connect({ hostname, port }, { secureTransport: options?.tls ? "on" : "off" });
};
