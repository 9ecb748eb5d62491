import type { Arg } from "../engine/resp.js";
export declare function isPlain(given: unknown): given is Record<string, unknown>;
export declare class Command {
    readonly method: string;
    readonly words: readonly string[];
    readonly isFlat: boolean;
    readonly isBinary: boolean;
    constructor(line: string);
    encode(args: readonly unknown[]): Arg[];
}
export declare function commandsOf(table: string): Command[];
export declare function checkArgs(args: readonly unknown[]): readonly Arg[];
