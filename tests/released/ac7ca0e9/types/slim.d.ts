import type { Multi, Pipeline, AsyncMulti, AsyncPipeline } from "./client/chain.js";
import { Cachelet as Client } from "cachelet";
import { AsyncClient as PromisingClient } from "cachelet";
import type { LeftOut } from "./generated/slim.js";
export * from "./index.js";
export type { LeftOut } from "./generated/slim.js";
type Without = {
    readonly [Name in LeftOut]: never;
};
interface Views<B> {
    binary(): Cachelet<Uint8Array>;
    client(): Cachelet<B>;
    asyncClient(): AsyncClient<B>;
    portable(): AsyncClient<B>;
    pipeline(): Pipeline<B> & Without;
    multi(): Multi<B> & Without;
}
interface AsyncViews<B> {
    binary(): AsyncClient<Uint8Array>;
    pipeline(): AsyncPipeline<B> & Without;
    multi(): AsyncMulti<B> & Without;
}
export type Cachelet<B = string> = Without & Views<B> & Client<B>;
export declare const Cachelet: typeof Client;
export type AsyncClient<B = string> = Without & AsyncViews<B> & PromisingClient<B>;
export declare const AsyncClient: typeof PromisingClient;
export type Portable<B = string> = AsyncClient<B>;
export declare const Portable: typeof AsyncClient;
