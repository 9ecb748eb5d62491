import type { RequestContext } from "../database/requests.js";
import { BadBody } from "./json.js";
export interface Call {
    method: string;
    target: string;
    host: string;
    header(name: string): string | null;
    body(most: number): Promise<Uint8Array>;
    context?: RequestContext;
}
export interface Answer {
    status: number;
    headers: Record<string, string>;
    body: string | Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array> | null;
}
export declare function bodyOf(request: Request, most: number): Promise<Uint8Array>;
export declare function tooLong(most: number, length: number): BadBody;
export declare function tokenOf(call: {
    header(name: string): string | null;
}, query: readonly [string, string][]): string | undefined;
export declare function queryOf(text: string): [string, string][];
