export declare class Lock {
    readonly number: number;
    readonly isAbandoned: boolean;
    static take(directory: string, description: string, takeOver: boolean): Lock;
    static checkUnused(directory: string, description: string): number;
    isMine(): boolean;
    release(inOrder: boolean): void;
}
