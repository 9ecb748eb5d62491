// In-process servers for the clients of other libraries. All clients of one address share a database, as they would
// share a Redis server. Nothing listens on the address: it is only a name.
import type { Cachelet } from "../index.js";
import { openSync } from "../platform/node.js";
import { type Duration, toMilliseconds } from "../errors/duration.js";

/** An in-process server. */
export class LocalServer {
  /** Synchronous access to the server's data: `server.db.get("greeting")`. */
  readonly db: Cachelet;
  #ahead = 0;
  /** The users that {@link admit} created. Others keep the passwords that a test gave them. */
  readonly #admitted = new Set<string>();

  /** Use {@link serverAt}. */
  constructor() {
    // Jest warns about `Date.now` after a test file has finished, and its clients may still be connected then.
    this.db = openSync({ now: () => new Date().getTime() + this.#ahead });
  }

  /**
   * Advances the server's clock, so that keys expire and blocking commands time out. The process's clock is unaffected.
   */
  advance(time: Duration): void {
    const ms = typeof time === "string" ? toMilliseconds(time, "time") : time;
    if (!(ms >= 0 && ms <= Number.MAX_SAFE_INTEGER))
      throw new RangeError(`time can only advance by a finite, non-negative number of milliseconds, got ${ms}`);
    this.#ahead += Math.floor(ms);
    this.db.instance.tick();
    this.db.instance.arrange(true);
  }

  /** Removes all keys and functions, and resets the clock. Clients stay connected. */
  reset(): void {
    this.#ahead = 0;
    this.db.flushall();
    this.db.functionFlush();
  }

  /** Disconnects the clients and frees the memory. The next client of the address gets a new, empty server. */
  close(): Promise<void> {
    for (const [address, server] of servers) if (server === this) servers.delete(address);
    return this.db.close();
  }

  /** Creates the user if necessary, so that an application's credentials work unchanged. */
  admit(user: string | null | undefined, password: string | null | undefined, mayRotate = false): void {
    if (!user || user === "default" || !password || this.db.closed) return;
    if (this.db.call("ACL", "GETUSER", user) === null) {
      this.#admitted.add(user);
      this.db.call("ACL", "SETUSER", user, "on", `>${password}`, "~*", "&*", "+@all");
    } else if (mayRotate && this.#admitted.has(user)) {
      this.db.call("ACL", "SETUSER", user, `>${password}`);
    }
  }
}

const KEY = Symbol.for("cachelet.servers");

/** Shared between the ES module and the CommonJS copy of the package. */
const servers = ((globalThis as { [KEY]?: Map<string, LocalServer> })[KEY] ??= new Map<string, LocalServer>());

/** Formats a host and a port as an address. */
export const addressOf = (host = "", port: number | string = 6379): string =>
  `${host.includes(":") ? `[${host}]` : host}:${port}`;

/** Normalizes an address to the name of a server, such as `127.0.0.1:6379` for `localhost`. */
function normalized(given: string): string {
  const address = given.replace(/^unix:\/\/[^/]*/, "");
  if (address.startsWith("/")) return address;
  const [, , host = "", port = "6379"] =
    /^(?:rediss?:\/\/)?([^@/]*@)?(\[[^\]]*\]|[^:/?]*)(?::(\d+))?/i.exec(address) ?? [];
  const name = host.replace(/^\[(.*)\]$/, "$1").toLowerCase();
  return `${["", "localhost", "::1"].includes(name) ? "127.0.0.1" : name}:${port}`;
}

/**
 * Returns the in-process server for an address, such as `redis://cache/0`, `cache:6379` or `cache`. Default:
 * 127.0.0.1:6379. The server is created on first use, and keeps its data until it is closed or the process exits.
 */
export function serverAt(address = ""): LocalServer {
  const name = normalized(address);
  let server = servers.get(name);
  if (!server || server.db.closed) servers.set(name, (server = new LocalServer()));
  return server;
}
