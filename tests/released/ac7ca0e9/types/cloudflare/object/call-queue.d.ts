import type { Awaitable } from "../../http/backend.js";
import { ReplyStreams } from "../../http/reply-streams.js";
export declare class CallQueue {
    readonly streams: ReplyStreams;
    constructor(committed: () => Promise<void>);
    ticket(): number;
    inTurn<T>(work: () => Awaitable<T>, ticket?: number): Awaitable<T>;
    block(): () => void;
    produced(bytes: number): void;
}
