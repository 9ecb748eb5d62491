export interface Reader {
    live: number;
}
export interface Copy {
    readonly version: number;
    at: number;
    stamp: number;
    value: string;
}
export declare class Copies {
    readonly map: Map<string, Copy>;
    words: Uint32Array<ArrayBuffer>;
    counter: number;
    epochAt: number;
    constructor(onRound: () => void);
    stop(): void;
    see(now: number, isShared: boolean): void;
    clear(): void;
    pass(): void;
    find(reader: Reader, copy: Copy | undefined): string | undefined;
    wants(copy: Copy | undefined): boolean;
    keep(reader: Reader, database: number, key: string, version: number, value: string): void;
}
