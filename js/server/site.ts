// The platform-independent types of a server's listeners: TLS options, listening sockets and the HTTP handlers.
import type { Rest } from "../http/rest.js";
import type { UpgradeRules } from "../http/websocket.js";

/** The TLS options of a port. Certificates and keys are in PEM format, as strings or bytes. */
export interface TlsOptions {
  /** The server's certificate, followed by any intermediate certificates. */
  cert: string | Uint8Array;
  /** The certificate's private key. `passphrase` decrypts it. */
  key: string | Uint8Array;
  passphrase?: string;
  /** The certificate authorities that are trusted for client certificates. */
  ca?: string | Uint8Array | readonly (string | Uint8Array)[];
  /** Whether clients must present a certificate. Default: `"required"` if `ca` is set, and otherwise `"none"`. */
  clients?: "required" | "optional" | "none";
  minVersion?: "TLSv1.2" | "TLSv1.3";
  maxVersion?: "TLSv1.2" | "TLSv1.3";
  /** The allowed ciphers, in OpenSSL's cipher list format. */
  ciphers?: string;
  preferServerCiphers?: boolean;
}

/** A listening socket. */
export interface Listener {
  /** The bound address, or the path of a Unix socket. */
  readonly host: string;
  readonly port: number;
  /**
   * Replaces the certificates for new connections, and throws if they are invalid. Only TLS listeners have this method.
   */
  renew?(tls: TlsOptions): void;
  /** Stops listening and closes every connection. */
  close(): Promise<void>;
}

/** The handlers and settings that each platform's HTTP server uses. */
export interface HttpSite {
  rest: Rest;
  /** The package's directory, if its web pages are served. */
  pages: URL | undefined;
  /** Returns the current access rules for a WebSocket upgrade that offers these subprotocols. */
  upgrade(offered?: readonly string[]): UpgradeRules;
  /** Whether requests with this Host header are accepted. */
  isAllowedHost(host: string): boolean;
}
