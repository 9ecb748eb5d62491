export interface Recovered {
    found: boolean;
    keys: number;
    snapshotAt: number;
    effects: number;
    bytes: number;
    ms: number;
    cut?: {
        object: string;
        offset: number;
        bytes: number;
    };
    lost: string[];
}
