export declare const WRITTEN = 48;
export declare const LONG: number;
type Reader = (bytes: Uint8Array, start: number, end: number) => string;
export interface TextCodec {
    read: Reader;
    write(bytes: Uint8Array, at: number, text: string): number;
}
export declare function useNodeReader(buffer: {
    prototype: unknown;
}): void;
export declare function readAscii(bytes: Uint8Array, start: number, end: number): string;
export declare function readText(bytes: Uint8Array, start: number, end: number): string;
export declare function readName(bytes: Uint8Array, start: number, end: number): string;
export declare function writeText(bytes: Uint8Array, at: number, text: string): number;
export declare const BEYOND_ASCII: RegExp;
export declare function roomFor(text: string): number;
export declare function countBytes(text: string): number;
export declare function writeNumber(bytes: Uint8Array, at: number, number: number | bigint): number;
export declare function encode(text: string): Uint8Array;
export {};
