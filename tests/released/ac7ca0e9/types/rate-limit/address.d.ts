export declare function ipKey(address: string | null | undefined, ipv6Prefix?: number): string;
