import { type TokenProblem } from "../../resp/scoped-protocol.js";
import type { RemoteOptions } from "../options.js";
export declare class SignedOutError extends Error {
    readonly name = "SignedOutError";
    constructor(reason?: string);
}
export declare function ownerOf(token: string): string | undefined;
export declare function explainToken(token: unknown): string | undefined;
export declare class Tokens {
    current: string | undefined;
    constructor(source: RemoteOptions["token"], first: string | undefined);
    refuse(token: string, problem: TokenProblem): void;
    get(): Promise<string>;
}
