// Converts Redis' `tls-*` parameters to options for the server and for Node's sockets.
import { readdirSync, readFileSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { connect, DEFAULT_CIPHERS } from "node:tls";
import type { Dial } from "../../database/links.js";
import { streamOf } from "../../database/sockets.js";
import type { Listener, TlsOptions } from "../../server/index.js";
import { textOf } from "../input.js";
import { UsageError } from "../options.js";

const CLIENTS = { yes: "required", optional: "optional", no: "none" } as const;

/** A server's TLS configuration, for its TLS port and its outgoing connections. CONFIG SET can change it. */
export class TlsConfig {
  #given: Readonly<Record<string, string>>;
  #dial: Dial | undefined;
  /** The TLS listeners. */
  listeners: readonly Listener[] = [];

  /** `given` holds the `tls-*` parameters by name. Throws if they are insufficient for `tls-replication`. */
  constructor(given: Readonly<Record<string, string>>) {
    this.#given = given;
    if (given["tls-replication"] === "yes") this.#dial = tlsDial(given);
  }

  /** Applies new parameters. If they are invalid, it throws and changes nothing. */
  renew(given: Readonly<Record<string, string>>): void {
    const { "tls-replication": replicates } = given;
    const options = this.listeners.length > 0 ? tlsOptions(given) : undefined;
    const dial = replicates === "yes" ? tlsDial(given) : undefined;
    for (const { renew } of this.listeners) renew!(options!);
    ((this.#given = given), (this.#dial = dial));
  }

  /** The options of the TLS port. */
  get options(): TlsOptions {
    return tlsOptions(this.#given);
  }

  readonly dial: Dial = (...address) => (this.#dial ??= tlsDial(this.#given))(...address);
}

/**
 * Connects to other servers for `tls-replication`. Both sides present a certificate from a shared CA, and host names
 * are not checked. The client certificate is `tls-client-cert-file`, or else the server's own.
 */
function tlsDial(given: Readonly<Record<string, string>>): Dial {
  const own: Record<string, string> = given["tls-client-cert-file"]
    ? {
        "tls-cert-file": given["tls-client-cert-file"],
        "tls-key-file": given["tls-client-key-file"] ?? "",
        "tls-key-file-pass": given["tls-client-key-file-pass"] ?? "",
      }
    : {};
  const {
    clients: _,
    preferServerCiphers: __,
    ...options
  } = tlsOptions({ ...given, ...own, "tls-auth-clients": "yes" });
  return async (host, port, { localAddress } = {}) => {
    const source = localAddress && { localAddress, family: isIP(localAddress) };
    const socket = connect({ host, port, ...source, ...(options as object), checkServerIdentity: () => undefined });
    await new Promise<void>((done, fail) => socket.once("secureConnect", done).once("error", fail));
    socket.setNoDelay(true);
    const addresses = [
      `${socket.remoteAddress}:${socket.remotePort}`,
      `${socket.localAddress}:${socket.localPort}`,
    ] as const;
    return { ...streamOf(socket, Duplex.toWeb), addresses };
  };
}

/** Builds the options of a TLS port from the `tls-*` parameters, and reads the files that they name. */
export function tlsOptions(given: Readonly<Record<string, string>>): TlsOptions {
  const fail = (name: string, why: string): never => {
    throw new UsageError(`${name}: ${why}`);
  };
  const read = (name: string, path = given[name] || fail("tls-port", `requires ${name}`)) => {
    try {
      return Buffer.from(textOf(readFileSync(path)));
    } catch (error) {
      return fail(name, (error as Error).message);
    }
  };
  const text = (name: string) => given[name]?.toLowerCase() ?? "";
  const ca = given["tls-ca-cert-file"] ? [read("tls-ca-cert-file")] : [];
  const folder = given["tls-ca-cert-dir"];
  if (folder) for (const file of readdirSync(folder)) ca.push(read("tls-ca-cert-dir", join(folder, file)));
  const clients =
    CLIENTS[(text("tls-auth-clients") || "yes") as keyof typeof CLIENTS] ??
    fail("tls-auth-clients", "expected yes, no or optional");
  if (clients !== "none" && ca.length === 0)
    fail(
      "tls-auth-clients",
      "verifying client certificates requires tls-ca-cert-file or tls-ca-cert-dir. Set one, or set tls-auth-clients to no",
    );

  const versions = (text("tls-protocols") || "tlsv1.2 tlsv1.3").split(/\s+/).sort();
  if (versions.some((version) => version !== "tlsv1.2" && version !== "tlsv1.3"))
    fail("tls-protocols", "only TLSv1.2 and TLSv1.3 are supported");
  const named = (version: string) => version.replace("tls", "TLS") as "TLSv1.2" | "TLSv1.3";
  // Redis has separate cipher lists for TLS 1.2 and 1.3. In OpenSSL, the names for 1.3 start with `TLS_`.
  const usual = (isNew: boolean) =>
    DEFAULT_CIPHERS.split(":")
      .filter((name) => name.startsWith("TLS_") === isNew)
      .join(":");
  return {
    cert: read("tls-cert-file"),
    key: read("tls-key-file"),
    ...(given["tls-key-file-pass"] ? { passphrase: given["tls-key-file-pass"] } : {}),
    ...(ca.length > 0 ? { ca } : {}),
    clients,
    minVersion: named(versions[0]!),
    maxVersion: named(versions.at(-1)!),
    ciphers: `${given["tls-ciphersuites"] || usual(true)}:${given["tls-ciphers"] || usual(false)}`,
    preferServerCiphers: text("tls-prefer-server-ciphers") === "yes",
  };
}
