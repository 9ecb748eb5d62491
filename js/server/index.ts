// A database as a server: RESP over TCP on one port; REST, WebSockets and the console page on another. For Node and
// Deno; Workers take what they need from cachelet/http.
import { checkOptions, type OptionNames } from "../errors/options.js";
import type { Cachelet } from "../client/client.js";
import { isLoopback, isOpen, UnsafeAddressError } from "../http/guard.js";
import { Rest } from "../http/rest.js";
import { ScopedHub } from "../http/scoped/hub.js";
import { hideHostClient, makeReadOnly } from "../http/session-control.js";
import { requireToken, type Subprotocol } from "../http/subprotocol.js";
import { reportingOnce, watchEngine } from "./lost.js";
import { ServerRevocations } from "./revocations.js";
import type { HttpSite } from "./site.js";
import { type Listener, listen, throwLater, type TlsOptions } from "./tcp.js";
import { requireInProcess } from "../client/in-process.js";
import { TOKEN_PROTOCOL } from "../resp/websocket-protocol.js";

export { UnsafeAddressError } from "../http/guard.js";
export type { HttpSite } from "./site.js";
export { type RestOptions, restHandler, type Source } from "../http/rest.js";
export { type Listener, listen, type ListenOptions, type TlsOptions } from "./tcp.js";
export { upgradeWebSocket, type UpgradeOptions } from "../http/websocket.js";

/** A port, or a word in its place. */
export type Port = number | "any" | "none" | false;

const numberOf = (port: Port): number | false => (port === "any" ? 0 : port === "none" ? false : port);

/** What is served where. */
export interface ServeOptions {
  /** Port for RESP; 6380 by default, `any` for one that is free, `none` for none: so `--port` has it, too. 0 is `any` here, false `none`. */
  port?: Port;
  /** Port for RESP behind TLS, and what that takes; there is none by default. */
  tlsPort?: number;
  tls?: TlsOptions;
  /** Port of the cluster's bus, for a database that is a node: `cluster-enabled`. */
  clusterPort?: number;
  /** A Unix socket for RESP, and the rights of its file: `0o700`. */
  unixSocket?: string;
  unixSocketMode?: number;
  /** Port for HTTP in the same words; 8787 by default. */
  httpPort?: Port;
  /** Addresses to bind; 127.0.0.1 by default. One with `-` before it may be missing; `*` is every address. */
  bind?: string | readonly string[];
  /** Connections that may wait to be accepted on a port for RESP; 4096 by default. */
  backlog?: number;
  /** Sets the database's password, which clients over TCP and WebSocket need. */
  requirepass?: string;
  /**
   * The token that REST requests need; it may do everything. Without one a request presents the default user's password as
   * its token, where that user has one, and may do what that user may.
   */
  httpToken?: string;
  /** A REST token that can only read the keys that it names. Without `httpToken` or a password, the whole HTTP port requires it, and is read-only. */
  httpReadOnlyToken?: string;
  /** The file that stores revocations of scoped tokens. Without it, a restart revokes every token that names a user. */
  revocationsFile?: string;
  /** Serves the console page; true by default. */
  console?: boolean;
  /** Called once if the engine crashes, which closes all connections. Without it, a crash in a client's command is an uncaught error. */
  onLost?: (error: unknown) => void;
}

const SERVE_OPTIONS: OptionNames<ServeOptions> = {
  port: 1,
  tlsPort: 1,
  tls: 1,
  clusterPort: 1,
  unixSocket: 1,
  unixSocketMode: 1,
  httpPort: 1,
  bind: 1,
  backlog: 1,
  requirepass: 1,
  httpToken: 1,
  httpReadOnlyToken: 1,
  revocationsFile: 1,
  console: 1,
  onLost: 1,
};

/** A running server. */
export interface Server {
  /** Where RESP is spoken. */
  readonly resp: readonly Listener[];
  /** Where HTTP is. */
  readonly http: readonly Listener[];
  /** Stops listening and closes every connection. The database stays open. */
  close(): Promise<void>;
}

/** Serves `db`. Rejects, with nothing left open, when an address cannot be had or reaches beyond this machine unprotected. */
export async function serve(db: Cachelet, options: ServeOptions = {}): Promise<Server> {
  requireInProcess("serve", db);
  checkOptions("serve", options, SERVE_OPTIONS);
  if (options.requirepass) {
    const reply = db.call("CONFIG", "SET", "requirepass", options.requirepass);
    if (reply !== "OK") throw new Error(String(reply));
  }
  const hosts = addresses(options.bind ?? "127.0.0.1");
  const lost = reportingOnce(options.onLost ?? throwLater);
  const isGuarded = () => Boolean(options.httpToken || options.httpReadOnlyToken) || !isOpen(db);
  const port = numberOf(options.port ?? 6380);
  const httpPort = numberOf(options.httpPort ?? 8787);
  const { tlsPort, tls, clusterPort, backlog, unixSocket: path, unixSocketMode: mode } = options;
  if (tlsPort !== undefined && !tls) throw new TypeError("tlsPort requires the tls option, with a certificate and a private key");
  if (isOpen(db)) refuseUnset(options, "requirepass");
  if (httpPort !== false && !isGuarded()) for (const name of ["httpToken", "httpReadOnlyToken"] as const) refuseUnset(options, name);
  const far = hosts.find(({ host }) => !isLoopback(host))?.host;
  if (far !== undefined) {
    // Both are asked for by name: who opens a port to the world should know by what it is kept.
    const missing = [];
    if (isOpen(db)) missing.push("a password (set requirepass or a password for the default user)");
    if (httpPort !== false && !options.httpToken) missing.push("an HTTP token (set http-token, or disable HTTP with http-port 0)");
    if (missing.length > 0) throw new UnsafeAddressError(`${far} can be reached from other machines, so it requires ${missing.join(" and ")}`);
  }

  const revocations = new ServerRevocations(options.httpToken ? options.revocationsFile : undefined);
  const scoped = new ScopedHub({ instance: db.instance, secret: () => options.httpToken, revocations });
  const resp: Listener[] = [];
  const http: Listener[] = [];
  const bus: Listener[] = [];
  // Without the option, a crash in one of the application's own calls is only thrown to that caller.
  const unwatch = options.onLost && watchEngine(db.instance, lost);
  const close = async () => {
    unwatch?.();
    await Promise.all([...resp, ...http, ...bus].map((listener) => listener.close()));
  };
  const site: HttpSite = {
    rest: new Rest(db, { token: options.httpToken || null, asDefaultUser: !options.httpToken, ...(options.httpReadOnlyToken ? { readOnlyToken: options.httpReadOnlyToken } : {}) }, (revocation) => scoped.revoke(revocation)),
    // A CommonJS bundle has no URL, and no pages beside it.
    pages: options.console === false ? undefined : (URL.parse("../../", import.meta.url) ?? undefined),
    upgrade: (offered = []) => {
      if (offered.includes(scoped.name)) return { anyOrigin: true, subprotocol: scoped };
      // The read-only token opens WebSockets only where it is the only credential.
      const token = options.httpToken || (isOpen(db) ? options.httpReadOnlyToken : undefined);
      const readOnly = Boolean(token) && !options.httpToken;
      if (token && offered.includes(TOKEN_PROTOCOL)) {
        const connect: Subprotocol["connect"] = (transport, peer) =>
          requireToken(token, transport, () => {
            const connection = db.instance.connect(transport, { ...peer, trusted: true });
            if (readOnly) makeReadOnly(db.instance, connection.id!);
            return connection;
          });
        return { anyOrigin: true, subprotocol: { name: TOKEN_PROTOCOL, connect } };
      }
      // What a password or token protects, pages from elsewhere may reach: they do not have it.
      return { anyOrigin: isGuarded(), readOnly, ...(token && isOpen(db) ? { token } : {}) };
    },
    // Without a token a page could give its own name this machine's address, and so pass for one of ours.
    isAllowedHost: (host) => isGuarded() || isLoopback(host.replace(/:\d*$/, "")),
  };
  try {
    if (path !== undefined) resp.push(await listen(db, { path, mode, onLost: lost }));
    for (const { host, optional } of hosts) {
      try {
        if (port !== false) resp.push(await listen(db, { host, port, backlog, onLost: lost }));
        if (tlsPort !== undefined) resp.push(await listen(db, { host, port: tlsPort, tls, backlog, onLost: lost }));
        if (clusterPort !== undefined) bus.push(await listen(db, { host, port: clusterPort, isBus: true, onLost: lost }));
        if (httpPort !== false) http.push(await listenHttp(db, site, host, httpPort, lost));
      } catch (error) {
        if (!optional || !isMissingAddress(error)) throw error;
      }
    }
  } catch (error) {
    await close();
    throw error;
  }
  hideHostClient(db);
  // A replica announces this port, and FAILOVER and Sentinel connect to it.
  const plain = port !== false && resp.find((listener) => listener.port > 0);
  if (plain) db.instance.door.setHostParameter("port", String(plain.port));
  return { resp, http, close };
}

/** An option such as `httpToken: process.env.TOKEN` must not leave the port open when the variable is missing. */
function refuseUnset(options: ServeOptions, name: "requirepass" | "httpToken" | "httpReadOnlyToken"): void {
  if (name in options && (options[name] === undefined || options[name] === "")) {
    throw new TypeError(`the ${name} option of serve() is undefined or empty. Set it to a secret, or omit it to serve without one`);
  }
}

async function listenHttp(db: Cachelet, site: HttpSite, host: string, port: number, lost: (error: unknown) => void): Promise<Listener> {
  try {
    if ("Deno" in globalThis) return await (await import("./http-deno.js")).serveHttp(db, site, host, port);
    return await (await import("./http-node.js")).serveHttp(db.instance, site, host, port, lost);
  } catch (error) {
    // For those who can do without.
    throw Object.assign(error as Error, { isHttp: true, address: host, port });
  }
}

function addresses(bind: string | readonly string[]): { host: string; optional: boolean }[] {
  const names = (typeof bind === "string" ? bind.split(/\s+/) : bind).filter((name) => name !== "");
  return names.flatMap((name) => {
    const optional = name.startsWith("-");
    const host = optional ? name.slice(1) : name;
    return host === "*" ? [{ host: "0.0.0.0", optional }, { host: "::", optional: true }] : [{ host, optional }];
  });
}

function isMissingAddress(error: unknown): boolean {
  const { code, name } = error as { code?: string; name?: string };
  return code === "EADDRNOTAVAIL" || code === "EAFNOSUPPORT" || code === "EADDRINUSE" || name === "AddrNotAvailable";
}
