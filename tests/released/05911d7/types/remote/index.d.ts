import type { Dial } from "../database/links.js";
import { Portable } from "cachelet";
export type { ByteStream, Dial } from "../database/links.js";
export interface RemoteOptions {
    kept?: number;
    keptBytes?: number;
    dial?: Dial;
}
export declare function connect(url: string, { kept, keptBytes, dial }?: RemoteOptions): Promise<Portable>;
