// Applies `bind-source-addr` to the server's outgoing connections: replication, the cluster bus, Sentinel and MIGRATE.
import { lookup } from "node:dns/promises";
import type { Instance } from "../../database/instance.js";
import { type Dial, platformDial } from "../../database/links.js";
import { dialNode } from "../../database/sockets.js";

/** Error codes that blame the source address rather than the destination. */
const BIND_ERRORS = new Set(["EADDRNOTAVAIL", "EAFNOSUPPORT", "EINVAL"]);

/** Deno's own `connect()` takes no source address. */
const dialTcp: Dial = (host, port, options) => (options?.localAddress ? dialNode : platformDial)(host, port, options);

/**
 * Wraps `dial` so that each connection starts from the current `bind-source-addr`. As in Redis, a connection that cannot
 * use that address is made without it. This is logged once, since replicas and nodes retry every second.
 */
export function fromSourceAddress(instance: Instance, warn: (text: string) => void, dial: Dial = dialTcp): Dial {
  let reported = "";
  return async (host, port) => {
    const source = instance.door.rarely((engine) => engine.parameter("bind-source-addr"));
    if (!source) return dial(host, port);
    const report = (reason: string) => {
      if (reported !== source) warn(`bind-source-addr ${source} is not used to connect to ${host}:${port}: ${reason}`);
      reported = source;
    };
    let localAddress: string | undefined;
    try {
      localAddress = (await lookup(source)).address;
      const stream = await dial(host, port, { localAddress });
      // Deno only emulates Node's sockets, so the result is checked.
      if ("Deno" in globalThis && !stream.addresses?.[1].startsWith(`${localAddress}:`))
        report("the runtime does not support it");
      return stream;
    } catch (error) {
      const { code = "", message } = error as NodeJS.ErrnoException;
      if (localAddress !== undefined && !BIND_ERRORS.has(code)) throw error;
      report(message);
      return dial(host, port);
    }
  };
}
