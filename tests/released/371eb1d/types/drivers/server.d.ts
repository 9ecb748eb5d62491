import { Cachelet } from "cachelet";
export declare class LocalServer {
    readonly db: Cachelet;
    constructor();
    advance(ms: number): void;
    reset(): void;
    close(): Promise<void>;
    admit(user: string | null | undefined, password: string | null | undefined): void;
}
export declare const addressOf: (host?: string, port?: number | string) => string;
export declare function serverAt(address?: string): LocalServer;
