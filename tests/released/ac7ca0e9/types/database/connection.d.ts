export interface Transport {
    write(bytes: Uint8Array): boolean;
    hasDrained?(): boolean;
    tryWrite?(bytes: Uint8Array): number;
    gathers?(): boolean;
    close(): void;
}
export interface Connection {
    receive(bytes: Uint8Array): void;
    drained(): void;
    readonly id?: number;
    close(): void;
}
export interface Peer {
    address?: string;
    local?: string;
    internal?: boolean;
    node?: boolean;
    trusted?: boolean;
}
