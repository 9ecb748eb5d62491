import type { Arg } from "../resp/codec.js";
export declare function isValue(given: unknown): given is Arg;
export declare function isPlain(given: unknown): given is Record<string, unknown>;
export declare class Command {
    readonly method: string;
    readonly words: readonly string[];
    readonly isFlat: boolean;
    readonly isBinary: boolean;
    constructor(line: string);
    hasOption(name: string): boolean;
    optionAfterTwo(name: string): string | undefined;
    encode(args: readonly unknown[]): Arg[];
}
export declare function commandsOf(table: string): Command[];
export declare const takesOver: (args: readonly Arg[]) => boolean;
export declare function checkArgs(args: readonly unknown[]): readonly Arg[];
