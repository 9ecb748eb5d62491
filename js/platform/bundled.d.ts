// The types for bundler resolution without a platform condition, as in most Vite and Next.js projects. All platforms
// export the same names, but browsers load the engine asynchronously, and accept a URL for it.
export * from "./node.js";
export declare function loadEngine(source?: string | URL): Promise<WebAssembly.Module>;
