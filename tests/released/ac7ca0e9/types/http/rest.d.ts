import { type Size } from "../errors/options.js";
import { Cachelet } from "cachelet";
import type { ReplyError } from "../errors/index.js";
import type { Arg } from "../resp/codec.js";
import type { Access } from "./backend.js";
import { type Answer, type Call } from "./request.js";
import { type Revoke } from "./router.js";
export type { Answer, Call } from "./request.js";
export { 
bodyOf, 
queryOf, 
tokenOf, 
tooLong, } from "./request.js";
export { revokeTokens } from "./scoped/revocation.js";
export type { ScopeEntry } from "./scoped/scope.js";
export { createToken, type TokenOptions } from "./scoped/token.js";
export { type UpstashRequester, upstashRequester } from "./upstash-requester.js";
export { upgradeWebSocket, type UpgradeOptions } from "./websocket.js";
export interface RestOptions {
    token: string | null | (() => string | null);
    readOnlyToken?: string;
    asDefaultUser?: boolean;
    maxBody?: Size;
}
export type Source = Cachelet | (() => Cachelet | Promise<Cachelet>);
export declare function restHandler(source: Source, options: RestOptions): (request: Request, ...context: unknown[]) => Promise<Response>;
export declare class Rest {
    constructor(source: Source, options: RestOptions, revoke?: Revoke);
    answer(call: Call): Promise<Answer>;
    refuse(db: Cachelet, access: Access, args: readonly Arg[]): ReplyError | undefined;
}
