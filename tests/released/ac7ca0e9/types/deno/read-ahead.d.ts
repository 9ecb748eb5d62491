export interface Read<T> {
    readonly bytes: number;
    start(): Promise<T>;
}
export type Stage = "pages" | "parts";
export declare class ReadAhead {
    constructor(timeout: number);
    run<T>(stage: Stage, reads: Iterable<Read<T>> | AsyncIterable<Read<T>>): AsyncGenerator<T, void, undefined>;
}
