export interface ExportOptions {
    onProgress?: (progress: ExportProgress) => void;
}
export interface ExportProgress {
    bytes: number;
    keys?: number;
}
