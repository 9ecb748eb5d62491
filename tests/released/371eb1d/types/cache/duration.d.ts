export type Duration = number | `${number}${"ms" | "s" | "m" | "h" | "d"}`;
export declare function milliseconds(given: Duration, name: string): number;
