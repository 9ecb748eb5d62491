export type Size = number | string;
export type OptionNames<T> = Record<keyof T, 1>;
export declare function warnOnce(message: string): void;
export declare function checkOptions<T>(caller: string, options: T | undefined, known: NoInfer<OptionNames<T>>): void;
export declare function toBytes(name: string, size: Size): number;
