import { AsyncClient } from "cachelet";
import type { Sessions, SessionsOptions } from "./session/types.js";
export * from "../client/errors.js";
export type { Duration } from "../errors/duration.js";
export type { Session, Sessions, SessionsOptions, SessionState, SessionWarning, SignInOptions, } from "./session/types.js";
type SharedClient = AsyncClient & {
    wipe(): Promise<void>;
};
export declare function openSessions<Data = undefined>(shared: SharedClient | Promise<SharedClient>, options?: SessionsOptions): Promise<Sessions<Data>>;
