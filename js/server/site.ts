// What listens, and what its HTTP port serves, whatever the platform.
import type { Rest } from "../http/rest.js";
import type { UpgradeOptions } from "../http/websocket.js";

/** By what a port speaks TLS; texts and bytes are PEM. */
export interface TlsOptions {
  /** The server's certificate, with those between it and its authority. */
  cert: string | Uint8Array;
  /** Its private key, and what that is locked with. */
  key: string | Uint8Array;
  passphrase?: string;
  /** The authorities whose certificates clients may show. */
  ca?: string | Uint8Array | readonly (string | Uint8Array)[];
  /** Whether clients show a certificate; by default they must where there is a `ca`. */
  clients?: "required" | "optional" | "none";
  minVersion?: "TLSv1.2" | "TLSv1.3";
  maxVersion?: "TLSv1.2" | "TLSv1.3";
  /** Names of ciphers, as OpenSSL lists them. */
  ciphers?: string;
  preferServerCiphers?: boolean;
}

/** A socket that listens. */
export interface Listener {
  /** The address it got; the path of a Unix socket. */
  readonly host: string;
  readonly port: number;
  /** Has those who connect by TLS from now on see other certificates; only where that is spoken. Throws where they are none. */
  renew?(tls: TlsOptions): void;
  /** Stops listening and closes every connection. */
  close(): Promise<void>;
}

/** What the platforms' HTTP servers serve. */
export interface HttpSite {
  rest: Rest;
  /** The package's folder, when its pages are served. */
  pages: URL | undefined;
  /** Who may open a WebSocket now. */
  upgrade(): UpgradeOptions;
  /** Whether requests that name this host are answered. */
  isAllowedHost(host: string): boolean;
}
