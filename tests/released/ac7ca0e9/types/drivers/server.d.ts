import { Cachelet } from "cachelet";
import { type Duration } from "../errors/duration.js";
export declare class LocalServer {
    readonly db: Cachelet;
    constructor();
    advance(time: Duration): void;
    reset(): void;
    close(): Promise<void>;
    admit(user: string | null | undefined, password: string | null | undefined, mayRotate?: boolean): void;
}
export declare const addressOf: (host?: string, port?: number | string) => string;
export declare function serverAt(address?: string): LocalServer;
