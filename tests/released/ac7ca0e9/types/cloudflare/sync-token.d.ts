export declare const MAX_CLOCK_SKEW_MS = 5000;
export interface Moment {
    readonly time: number;
    readonly order: number;
}
export declare const FOREIGN_ORDER = 0;
export declare const currentMoment: () => Moment;
export declare class SyncState {
    constructor(token: unknown);
    requireFreshReads(): void;
    get restrictsReads(): boolean;
    accepts(requested: Moment): boolean;
    get maxAge(): number;
    wrote(): void;
    get token(): string;
}
