export interface Moment {
    readonly time: number;
    readonly order: number;
}
export declare const currentMoment: () => Moment;
export declare class SyncState {
    constructor(token: unknown);
    accepts(requested: Moment): boolean;
    get maxAge(): number;
    wrote(): void;
    get token(): string;
}
