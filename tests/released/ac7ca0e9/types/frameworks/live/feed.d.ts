import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
export type Follower = (isReset: boolean) => void;
export declare const isEngineMissing: (error: unknown) => boolean;
export declare function isTransient(error: unknown): boolean;
export declare class Feed {
    constructor(client: AsyncClient);
    get hasEnded(): boolean;
    follow(key: string, follower: Follower): () => void;
    whenCleared(listener: () => void): () => void;
    retry(work: () => void): () => void;
}
export declare function feedOf(db: Cachelet | AsyncClient): Feed;
