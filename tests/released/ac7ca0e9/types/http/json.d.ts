import type { Reply } from "../resp/codec.js";
export declare class BadBody extends Error {
}
export declare class BodyReader {
    readonly text: string;
    readonly what: string;
    constructor(text: string, what: string);
    command(): string[];
    commands(): string[][];
}
export declare function itemOf(reply: Reply, base64: boolean): string;
export declare function jsonOf(reply: Reply, base64: boolean): string;
