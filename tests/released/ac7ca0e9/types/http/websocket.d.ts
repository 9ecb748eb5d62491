import { Cachelet } from "cachelet";
import { type RequestContext } from "../database/requests.js";
import { type Subprotocol } from "./subprotocol.js";
export interface UpgradeOptions {
    token?: string;
    anyOrigin?: boolean;
    readOnly?: boolean;
    context?: RequestContext;
}
export interface UpgradeRules extends UpgradeOptions {
    subprotocol?: Subprotocol;
}
export declare function refusedUpgrade(header: (name: string) => string | null, url: URL, options: UpgradeOptions): number;
export declare function upgradeWebSocket(request: Request, db: Cachelet, options?: UpgradeOptions): Response;
export declare function upgradeTracked(request: Request, db: Cachelet, options: UpgradeRules, open: Set<() => void>): Response;
