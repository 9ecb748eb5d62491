export type Short = string | number;
export declare const SMALL_REQUEST: number;
export declare const isShort: (given: unknown) => given is Short;
