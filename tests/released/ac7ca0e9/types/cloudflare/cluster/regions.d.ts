declare const REGIONS: readonly ["wnam", "enam", "sam", "weur", "eeur", "apac", "apac-ne", "apac-se", "oc", "afr", "me"];
export type Region = (typeof REGIONS)[number];
export declare function regionOf(place: Region | Request): Region | undefined;
export {};
