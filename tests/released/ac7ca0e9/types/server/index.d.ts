import { Cachelet } from "cachelet";
import { type Listener, type TlsOptions } from "./tcp.js";
export { UnsafeAddressError } from "../http/guard.js";
export type { HttpSite } from "./site.js";
export { type RestOptions, restHandler, type Source } from "../http/rest.js";
export { type Listener, listen, type ListenOptions, type TlsOptions } from "./tcp.js";
export { upgradeWebSocket, type UpgradeOptions } from "../http/websocket.js";
export type Port = number | "any" | "none" | false;
export interface ServeOptions {
    port?: Port;
    tlsPort?: number;
    tls?: TlsOptions;
    clusterPort?: number;
    unixSocket?: string;
    unixSocketMode?: number;
    httpPort?: Port;
    bind?: string | readonly string[];
    backlog?: number;
    requirepass?: string;
    httpToken?: string;
    httpReadOnlyToken?: string;
    revocationsFile?: string;
    console?: boolean;
    onLost?: (error: unknown) => void;
    onWarning?: (message: string) => void;
}
export interface Server {
    readonly resp: readonly Listener[];
    readonly http: readonly Listener[];
    close(): Promise<void>;
}
export declare function serve(db: Cachelet, options?: ServeOptions): Promise<Server>;
