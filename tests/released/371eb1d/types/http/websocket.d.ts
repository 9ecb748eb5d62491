import { Cachelet } from "cachelet";
import { type RequestContext } from "../database/requests.js";
export interface UpgradeOptions {
    token?: string;
    anyOrigin?: boolean;
    readOnly?: boolean;
    context?: RequestContext;
}
export declare const SUBPROTOCOL = "resp";
export declare function refusedUpgrade(header: (name: string) => string | null, url: URL, options: UpgradeOptions): number;
export declare function upgradeWebSocket(request: Request, db: Cachelet, options?: UpgradeOptions): Response;
export declare function upgradeTracked(request: Request, db: Cachelet, options: UpgradeOptions, open: Set<() => void>): Response;
