import type { Multi, Pipeline, PortableMulti, PortablePipeline } from "./client/chain.js";
import { Cachelet as Client } from "cachelet";
import { Portable as PromisingClient } from "cachelet";
import type { LeftOut } from "./generated/slim.js";
export * from "./index.js";
export type { LeftOut } from "./generated/slim.js";
type Without = {
    readonly [Name in LeftOut]: never;
};
interface Views<B> {
    binary(): Cachelet<Uint8Array>;
    client(): Cachelet<B>;
    portable(): Portable<B>;
    pipeline(): Pipeline<B> & Without;
    multi(): Multi<B> & Without;
}
interface PortableViews<B> {
    binary(): Portable<Uint8Array>;
    pipeline(): PortablePipeline<B> & Without;
    multi(): PortableMulti<B> & Without;
}
export type Cachelet<B = string> = Without & Views<B> & Client<B>;
export declare const Cachelet: typeof Client;
export type Portable<B = string> = Without & PortableViews<B> & PromisingClient<B>;
export declare const Portable: typeof PromisingClient;
