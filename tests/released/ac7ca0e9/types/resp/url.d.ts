export interface RedisUrl {
    host: string;
    port: number | undefined;
    user: string;
    password: string;
    database: number | undefined;
    tls: boolean;
}
export type Login = Pick<RedisUrl, "user" | "password">;
export interface WebSocketUrl extends Login {
    href: string;
}
export declare const DEFAULT_PORT = 6379;
export declare function parseRedisUrl(text: string): RedisUrl | undefined;
export declare function parseWebSocketUrl(text: string): WebSocketUrl | undefined;
export declare const invalidUrl: (text: string, expected?: string) => string;
