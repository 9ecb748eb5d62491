export declare function stripPrefix(prefix: string, request: Request): Request | undefined;
