import { type Size } from "../errors/options.js";
import type { Backend } from "./backend.js";
import { type Answer, type Call } from "./request.js";
import { type Revocation } from "./scoped/revocation.js";
interface RouterOptions {
    token: string | null | (() => string | null);
    readOnlyToken?: string;
    asDefaultUser?: boolean;
    maxBody?: Size;
}
export type Revoke = (revocation: Revocation) => void | Promise<void>;
export declare class Router {
    constructor(backend: Backend, options: RouterOptions, revoke?: Revoke);
    answer(call: Call): Promise<Answer>;
    answerTrusted(call: Call): Promise<Answer>;
}
export {};
