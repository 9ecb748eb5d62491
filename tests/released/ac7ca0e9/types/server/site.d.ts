import type { Rest } from "../http/rest.js";
import type { UpgradeRules } from "../http/websocket.js";
export interface TlsOptions {
    cert: string | Uint8Array;
    key: string | Uint8Array;
    passphrase?: string;
    ca?: string | Uint8Array | readonly (string | Uint8Array)[];
    clients?: "required" | "optional" | "none";
    minVersion?: "TLSv1.2" | "TLSv1.3";
    maxVersion?: "TLSv1.2" | "TLSv1.3";
    ciphers?: string;
    preferServerCiphers?: boolean;
}
export interface Listener {
    readonly host: string;
    readonly port: number;
    renew?(tls: TlsOptions): void;
    close(): Promise<void>;
}
export interface HttpSite {
    rest: Rest;
    pages: URL | undefined;
    upgrade(offered?: readonly string[]): UpgradeRules;
    isAllowedHost(host: string): boolean;
}
