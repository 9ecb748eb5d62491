export declare let platformNow: (() => number) | undefined;
export declare class Clock {
    onReading: (now: number, isShared: boolean) => void;
    constructor(read?: () => number);
    now(): number;
    expire(): void;
}
