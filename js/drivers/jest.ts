// Observes the files of the client libraries under Jest, whose loader has no hook for that. Each file of each installed
// copy gets a mock that loads the real file and reports it, so every package keeps the version that it depends on.
import { existsSync, readdirSync, realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";

interface Jest {
  doMock(path: string, factory: () => unknown): void;
  requireActual(path: string): unknown;
}

/** Jest passes this to each CommonJS module. */
declare const jest: Jest | undefined;

type Listener = (filename: string, exports: unknown) => void;

/** The files that the drivers patch, in any version. A package is recognized by them, because it may have an alias. */
const FILES = {
  "built/connectors/StandaloneConnector.js": ["built/Redis.js", "built/redis/index.js", "built/cluster/index.js"],
  "dist/lib/client/commands-queue.js": ["client", "cluster", "sentinel"].map((name) => `dist/lib/${name}/index.js`),
};

/** Yarn's Plug'n'Play has no node_modules directories in which to find the copies. */
export const canMockFiles = (): boolean => typeof jest === "object" && "requireActual" in jest && !process.versions.pnp;

/** The directories of the packages in a node_modules directory, with symbolic links resolved. */
function packagesIn(directory: string): string[] {
  if (!existsSync(directory)) return [];
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.name.startsWith(".") || entry.isFile()) return [];
    if (entry.name.startsWith("@")) return packagesIn(path);
    if (!entry.isSymbolicLink()) return [path];
    return existsSync(path) ? [realpathSync(path)] : [];
  });
}

/** Every package that code in `roots` can load, directly or through other packages, as in pnpm's layout or a workspace. */
function reachablePackages(roots: readonly string[]): string[] {
  // The loop also visits the directories that it adds.
  const directories = new Set(roots);
  for (const directory of directories) {
    directories.add(dirname(directory));
    for (const path of packagesIn(join(directory, "node_modules"))) directories.add(path);
  }
  return [...directories];
}

function libraryFiles(): string[] {
  const testFile = createRequire(import.meta.url).main?.filename;
  const roots = [process.cwd(), dirname(fileURLToPath(import.meta.url)), ...(testFile ? [dirname(testFile)] : [])];
  return reachablePackages(roots).flatMap((directory) =>
    Object.entries(FILES)
      .filter(([landmark]) => existsSync(join(directory, landmark)))
      .flatMap(([, files]) => files.map((file) => join(directory, file)))
      .filter((path) => existsSync(path)),
  );
}

const listeners: Listener[] = [];

function mockFile(path: string): void {
  let isLoading = false;
  jest!.doMock(path, () => {
    // A circular import gets the unfinished exports, as it would without the mock.
    if (isLoading) return jest!.requireActual(path);
    isLoading = true;
    try {
      const exports = jest!.requireActual(path);
      for (const listener of listeners) listener(path, exports);
      return exports;
    } finally {
      isLoading = false;
    }
  });
}

/** Calls `listener` whenever the current test file loads one of the libraries' files, also after `jest.resetModules()`. */
export function onJestLoad(listener: Listener): void {
  if (listeners.length === 0) for (const path of libraryFiles()) mockFile(path);
  listeners.push(listener);
}
