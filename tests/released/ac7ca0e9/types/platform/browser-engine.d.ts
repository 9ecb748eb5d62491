export declare let compiled: WebAssembly.Module | undefined;
export declare function loadEngine(source?: string | URL): Promise<WebAssembly.Module>;
export declare function loadEngineToOpen(): Promise<WebAssembly.Module>;
