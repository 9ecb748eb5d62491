import { AsyncClient } from "cachelet";
import type { RemoteOptions } from "../options.js";
export declare function connectScoped(url: string, options: RemoteOptions, token?: string): Promise<AsyncClient>;
export declare function signOut(client: AsyncClient): Promise<void>;
