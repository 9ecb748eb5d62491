export declare class SharedClock {
    constructor(read?: () => number);
    readonly now: () => number;
    elapsed(): number;
    observe(time: number): void;
}
