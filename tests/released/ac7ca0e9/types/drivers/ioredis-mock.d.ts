import { Cachelet } from "cachelet";
export interface MockOptions {
    data?: Record<string, unknown>;
    notifyKeyspaceEvents?: string;
    db?: number;
    keyPrefix?: string;
}
export declare function applyMockOptions(options: MockOptions, database: () => Cachelet): void;
