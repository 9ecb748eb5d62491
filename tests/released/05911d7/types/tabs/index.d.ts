import { type OpenOptions } from "../index.js";
import { Portable } from "cachelet";
import { type Storage } from "../index.js";
export { InterruptedError } from "./interrupted.js";
export interface SharedOptions extends Omit<OpenOptions, "takeOver"> {
    storage: Storage;
}
export type Shared = Portable & {
    readonly isLeading: boolean;
};
export declare function openShared(name: string, options: SharedOptions): Promise<Shared>;
