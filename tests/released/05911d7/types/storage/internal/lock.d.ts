export declare class Lock {
    readonly number: number;
    readonly isAbandoned: boolean;
    static take(directory: string, description: string, takeOver: boolean): Lock;
    isMine(): boolean;
    release(inOrder: boolean): void;
}
