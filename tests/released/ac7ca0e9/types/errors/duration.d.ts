export type Duration = number | `${number}${"ms" | "s" | "m" | "h" | "d"}`;
export declare function milliseconds(given: Duration, name: string): number;
export declare const toMilliseconds: (given: Duration, name: string, unitMs?: number) => number;
