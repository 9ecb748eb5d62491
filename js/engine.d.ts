// The type of `cachelet/engine.wasm`, as imported through bundlers for Workers and Deno.
declare const module: WebAssembly.Module;
export default module;
