// Models many short-lived isolates in one, by evaluating the Durable Object clients again for each.
import { join } from "node:path";
import { buildSync } from "esbuild";

const { outputFiles } = buildSync({
  stdin: {
    contents: `export { cacheletClient, dataCenterCache, withSyncToken } from "./cloudflare/durable-object-client.js";
      export { createCache } from "./cache/index.js";`,
    resolveDir: join(import.meta.dirname, "../../dist"),
  },
  bundle: true,
  write: false,
  globalName: "cachelet",
});

/** The source of a function that takes a data center's `caches`, and returns those exports with new module state. */
export const NEW_ISOLATE_SOURCE = `((caches) => { ${outputFiles[0].text}; return cachelet; })`;
