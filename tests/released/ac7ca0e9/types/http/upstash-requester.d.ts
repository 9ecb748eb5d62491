import { Cachelet } from "cachelet";
import { AsyncClient } from "cachelet";
interface UpstashRequest {
    path?: string[] | undefined;
    body?: unknown;
    onMessage?: ((data: string) => void) | undefined;
    signal?: AbortSignal | undefined;
}
interface UpstashResponse<T> {
    result?: T;
    error?: string;
}
export interface UpstashRequester {
    request: <T = unknown>(request: UpstashRequest) => Promise<UpstashResponse<T>>;
    upstashSyncToken?: string;
}
type Client<B> = AsyncClient<B> | Cachelet<B>;
export declare function upstashRequester(client: Client<string> | Client<Uint8Array>): UpstashRequester;
export {};
