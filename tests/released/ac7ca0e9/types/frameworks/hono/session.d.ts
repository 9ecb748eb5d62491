export declare class Session {
    isUsed: boolean;
    get id(): string;
    get<T = any>(name: string): T | undefined;
    set(name: string, value: unknown): void;
    delete(name: string): void;
    regenerate(): void;
    destroy(): void;
}
