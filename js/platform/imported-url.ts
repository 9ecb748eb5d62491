// Finds the URL that a bundler gave a chunk, which neither browsers nor bundlers report.

/** The path in a dynamic import. A development build may keep comments before it. */
const DYNAMIC_IMPORT = /\bimport\s*\((?:\s|\/\*.*?\*\/)*["'`]([^"'`]+)/;

/**
 * The URL that a function imports. `base` is that of its module. Returns undefined if the bundler has inlined the import,
 * or loads chunks with code of its own.
 */
export function importedUrl(importer: () => unknown, base: string): URL | undefined {
  const path = DYNAMIC_IMPORT.exec(String(importer))?.[1];
  return path === undefined ? undefined : new URL(path, base);
}
