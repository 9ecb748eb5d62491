// Imports the modules in tests/released/builds that need no engine.
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";

export function importBuild(commit, name) {
  const file = new URL(`../../released/builds/${commit}.${name}.js.br`, import.meta.url);
  return import(`data:text/javascript;base64,${brotliDecompressSync(readFileSync(file)).toBase64()}`);
}
