export declare const MAX_CONNECTIONS = 10000;
export declare const MAX_CONNECTIONS_PER_USER = 32;
export declare const MAX_FOLLOWED_KEYS = 128;
export declare const MAX_SUBSCRIPTIONS = 32;
export declare const MAX_READS_PER_KEY = 4;
export declare const MAX_CLAIMS_BYTES: number;
export declare const MAX_NAMES_BYTES: number;
export declare const MAX_READS_BYTES: number;
export declare const MAX_PUSHED_REPLY_BYTES: number;
export declare const MAX_QUEUED_INPUT_BYTES: number;
export declare const MAX_QUEUED_MESSAGE_BYTES: number;
export declare const BYTES_PER_UNIT: number;
export declare const OVERSIZED_REPLY_COST = 400;
export declare class Rate {
    constructor(perSecond: number, burst: number);
    get isFull(): boolean;
    get isExhausted(): boolean;
    spend(units: number): void;
}
export declare const userRate: () => Rate;
export declare const floodRate: () => Rate;
