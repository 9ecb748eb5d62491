// Where the data of a Redis server is: a file, or the folder that it was started in.
import { createReadStream, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { textOf } from "../input.js";
import { UsageError } from "../options.js";
import { splitLine } from "../../resp/split.js";

/** One file, to be read from its beginning. */
export interface DataFile {
  path: string;
  bytes(): AsyncIterable<Uint8Array>;
}

const decoder = new TextDecoder();

/** macOS adds a `._` file beside each file that it copies to an archive or another file system. */
const isManifest = (name: string): boolean => /^(?!\._).*\.manifest$/i.test(name);

/**
 * The files that a path stands for, in the order in which they are read. A file is one, and a manifest those that it names. In a
 * folder the append log comes first, as it does when a server starts: in several files, or in one, and then dump.rdb.
 */
export function dataFiles(path: string): DataFile[] {
  if (!existsSync(path)) throw new UsageError(`${path} does not exist`);
  if (!statSync(path).isDirectory()) return isManifest(basename(path)) ? manifest(path) : [file(path)];
  for (const folder of [path, join(path, "appendonlydir")]) {
    const manifests = existsSync(folder) ? readdirSync(folder).filter(isManifest) : [];
    if (manifests.length > 1) throw new UsageError(`${folder} has more than one manifest. Specify one of: ${manifests.join(", ")}`);
    if (manifests.length === 1) return manifest(join(folder, manifests[0]!));
  }
  const found = ["appendonly.aof", "dump.rdb"].map((name) => join(path, name)).find((name) => existsSync(name));
  if (!found) throw new UsageError(`${path} contains no appendonlydir, appendonly.aof or dump.rdb`);
  return [file(found)];
}

/** Throws if `files`, which {@link dataFiles} chose for `path`, are older than the dump.rdb in that directory. */
export function checkLogIsCurrent(path: string, files: readonly DataFile[]): void {
  const snapshot = join(path, "dump.rdb");
  if (!existsSync(snapshot)) return;
  const modified = (name: string) => statSync(name).mtimeMs;
  const log = files.map((part) => part.path).reduce((newest, other) => (modified(other) >= modified(newest) ? other : newest));
  if (modified(snapshot) <= modified(log)) return;
  const dated = (name: string) => `${name} (${new Date(modified(name)).toISOString()})`;
  throw new UsageError(`${dated(snapshot)} is newer than the append-only file ${dated(log)}, which may be stale. Import ${snapshot}, or name the log or its manifest if Redis ran with appendonly yes`);
}

const file = (path: string): DataFile => ({ path, bytes: () => createReadStream(path, { highWaterMark: 1 << 20 }) as AsyncIterable<Uint8Array> });

/** The parts of an append log: what its manifest names as the base, and then what was appended since. */
function manifest(path: string): DataFile[] {
  const parts: { name: string; seq: number; type: string }[] = [];
  for (const [index, line] of decoder.decode(textOf(readFileSync(path))).split(/\r?\n/).entries()) {
    if (/^\s*(?:#|$)/.test(line)) continue;
    const words = splitLine(line)?.map((word) => decoder.decode(word)) ?? [];
    const entry: Record<string, string> = {};
    for (let at = 0; at + 1 < words.length; at += 2) entry[words[at]!.toLowerCase()] = words[at + 1]!;
    const { file: name, seq, type } = entry;
    if (words.length % 2 !== 0 || !name || name !== basename(name) || !/^\d+$/.test(seq ?? "") || !/^[bhi]$/.test(type ?? "")) {
      throw new UsageError(`${path}, line ${index + 1}: invalid manifest line`);
    }
    // What is history was replaced, and is only not deleted yet.
    if (type !== "h") parts.push({ name, seq: Number(seq), type: type! });
  }
  const bases = parts.filter(({ type }) => type === "b");
  if (bases.length > 1) throw new UsageError(`${path} lists more than one base file`);
  const increments = parts.filter(({ type }) => type === "i");
  if (increments.some(({ seq }, at) => at > 0 && seq <= increments[at - 1]!.seq)) throw new UsageError(`${path} lists incremental files out of order`);
  if (parts.length === 0) throw new UsageError(`${path} lists no files`);
  return [...bases, ...increments].map(({ name }) => {
    const part = join(dirname(path), name);
    if (!existsSync(part)) throw new UsageError(`${path} lists ${name}, which does not exist`);
    return file(part);
  });
}
