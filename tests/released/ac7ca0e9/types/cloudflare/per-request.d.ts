import type { Backend, ClientTraits, SessionBackend, Subscriber, SubscriptionHandle } from "../client/backend.js";
import type { Args } from "../client/core/endpoint.js";
import type { Reply } from "../resp/codec.js";
export type CreateBackend = (role: "shared" | "exclusive", like?: Pick<SessionBackend, "database" | "auth">, isForRest?: boolean) => SessionBackend;
export declare class PerRequestExecutor implements Backend {
    readonly acceptsUpstashScripts = true;
    constructor(create: CreateBackend, role?: "shared" | "exclusive");
    get traits(): ClientTraits;
    get sendsSource(): boolean | undefined;
    get database(): number;
    get auth(): Args | undefined;
    run(args: Args, binary: boolean): Promise<Reply>;
    batch(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null>;
    wait(args: Args, binary: boolean, signal?: AbortSignal): Promise<Reply>;
    listen(args: Args, binary: boolean, subscriber: Subscriber): SubscriptionHandle;
    durable(): Promise<void>;
    client(): Backend;
    resp2(): Backend;
    borrow(): Promise<Backend>;
    close(): Promise<void>;
}
