export declare class Slab {
    copy(source: Uint8Array, at: number, length: number): Uint8Array;
}
