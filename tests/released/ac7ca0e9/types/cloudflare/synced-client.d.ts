import { type Backend, type ClientTraits } from "../client/backend.js";
import { AsyncClient } from "cachelet";
import type { CallSync } from "../http/sync-header.js";
import { type CreateBackend, PerRequestExecutor } from "./per-request.js";
import { SyncState } from "./sync-token.js";
interface SyncTraits extends ClientTraits {
    readonly synced?: (sync: SyncState) => Backend;
}
type CreateFor = (sync: SyncState, isDerived: boolean) => CreateBackend;
export declare class SyncableExecutor extends PerRequestExecutor {
    constructor(createFor: CreateFor);
    get traits(): SyncTraits;
}
export declare class SyncedClient extends AsyncClient {
    syncToken(): string;
}
export declare function withSyncToken(client: AsyncClient, token?: string | null): SyncedClient;
export declare function restSync(sync: SyncState): CallSync;
export {};
