// The input of an import, as files that can be read more than once. A pipe or a live database is spooled first.
import { closeSync, fstatSync, openSync, statSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { TransferError } from "../../redis-files/items.js";
import { toRdb } from "../../redis-files/writer.js";
import type { Options } from "./arguments.js";
import { checkLogIsCurrent, type DataFile, dataFiles } from "./log-files.js";
import { warn, watchBytes } from "./report.js";
import { LiveSource } from "./source/source.js";
import { readAll, Spool } from "./spool.js";

const CHUNK_BYTES = 256 << 10;

/** Each call of `bytes()` starts at the beginning. */
export interface InputFile extends DataFile {
  size: number;
}

export class Input {
  readonly #options: Options;
  readonly #source: LiveSource | undefined;
  readonly #paths: DataFile[];
  readonly #closers: (() => void)[] = [];
  #hasOmissions = false;
  #files: Promise<InputFile[]> | undefined;

  /** Throws if the path has no data. Nothing is read yet. */
  constructor(options: Options) {
    const { path, source } = options;
    const isPath = !source && path !== "-";
    this.#options = options;
    this.#source = source && new LiveSource(source, options);
    this.#paths = isPath ? dataFiles(path) : [];
    if (isPath) checkLogIsCurrent(path, this.#paths);
  }

  /** Whether the input has data that is not imported, although the user did not choose to skip it. */
  get isIncomplete(): boolean {
    return this.#hasOmissions || (this.#source?.isIncomplete ?? false);
  }

  /** Names data that is not imported, which makes the command fail after it has imported the rest. */
  omit(subject: string): void {
    this.#hasOmissions = true;
    warn(`not imported: ${subject}`);
  }

  files(): Promise<InputFile[]> {
    return (this.#files ??= this.#open());
  }

  close(): void {
    for (const close of this.#closers.splice(0)) close();
  }

  async #open(): Promise<InputFile[]> {
    if (this.#source) return [await this.#download(this.#source)];
    if (this.#paths.length === 0) return [await this.#spoolPipe("standard input", process.stdin)];
    const files: InputFile[] = [];
    for (const { path, bytes } of this.#paths)
      files.push(statSync(path).isFile() ? this.#openFile(path) : await this.#spoolPipe(path, bytes()));
    return files;
  }

  /** The file stays open, because a running Redis may rename another one to its path between two passes. */
  #openFile(path: string): InputFile {
    const file = openSync(path, "r");
    this.#closers.push(() => closeSync(file));
    return { path, size: fstatSync(file).size, bytes: () => chunksOf((target, at) => readAll(file, target, at)) };
  }

  async #download(source: LiveSource): Promise<InputFile> {
    try {
      const file = await this.#spool(`the copy of ${source.name}`, toRdb(source.keys(), source.libraries));
      source.summarize();
      return file;
    } catch (error) {
      if (error instanceof TransferError) error.message = `${error.message.replace(/\.$/, "")}. Nothing was imported`;
      throw error;
    }
  }

  #spoolPipe(path: string, chunks: AsyncIterable<Uint8Array>): Promise<InputFile> {
    return this.#spool(path, watchBytes(chunks, `receiving ${path}`, 0, this.#options));
  }

  async #spool(path: string, chunks: AsyncIterable<Uint8Array>): Promise<InputFile> {
    const spool = new Spool();
    this.#closers.push(() => spool.close());
    for await (const chunk of chunks) spool.write(chunk);
    return { path, size: spool.size, bytes: () => chunksOf((target, at) => spool.read(target, at)) };
  }
}

async function* chunksOf(read: (target: Uint8Array, position: number) => number): AsyncGenerator<Uint8Array> {
  for (let position = 0; ;) {
    // Timers must run meanwhile, such as the one that renews the lock of a data directory.
    await nextTurn();
    const chunk = new Uint8Array(CHUNK_BYTES);
    const length = read(chunk, position);
    if (length === 0) return;
    position += length;
    yield chunk.subarray(0, length);
  }
}
