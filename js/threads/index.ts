// `cachelet/cluster`: an async client that shards keys across the engines of several worker threads. Each platform's
// entry point supplies the function that starts a thread.
import { checkOptions, type Size, toBytes } from "../errors/options.js";
import { FixedShardsExecutor, fixedTopology } from "../client/core/fixed-shards.js";
import { AsyncClient } from "../client/portable.js";
import { type FromThread, Thread, type ToThread } from "./thread.js";

/** The options of `openCluster()`. */
export interface ClusterOptions {
  /** The number of worker threads. Each has its own engine and a share of the hash slots. */
  workers: number;
  /**
   * Where to persist the keys: a directory in Node and Deno, or a name for the IndexedDB databases in browsers. Stored
   * data must be reopened with the same number of workers. Default: no persistence.
   */
  storage?: string;
  /** CONFIG parameters for each engine. `maxmemory` applies to each worker separately. */
  config?: Readonly<Record<string, string | number>>;
  /** Maximum size of each worker's engine memory, in bytes or as a string such as `"256mb"`. Default: no limit. */
  memoryLimit?: Size;
  /** The compiled engine, for platforms and bundlers that load WebAssembly in their own way. */
  module?: WebAssembly.Module;
}

/**
 * Starts a thread. `hear` receives its messages, and `lost` is called if it fails or exits. `say` sends it a message,
 * and `end` terminates it.
 */
export type Spawn = (
  hear: (message: FromThread) => void,
  lost: (error: unknown) => void,
) => { say(message: ToThread): void; end(): unknown };

/** Opens a cluster on threads that `spawn` starts. */
export async function openOn(
  options: ClusterOptions,
  module: () => Promise<WebAssembly.Module>,
  spawn: Spawn,
): Promise<AsyncClient> {
  checkOptions("openCluster", options, { workers: 1, storage: 1, config: 1, memoryLimit: 1, module: 1 });
  const { workers: parts, storage, config = {} } = options;
  const memoryLimit = toBytes("memoryLimit", options.memoryLimit ?? 0);
  if (!Number.isInteger(parts) || parts < 1 || parts > 1024)
    throw new RangeError(`workers must be an integer from 1 to 1024, got ${parts}`);
  const compiled = await module();
  const threads: Thread[] = [];
  const ends: (() => unknown)[] = [];
  const end = () => Promise.all(ends.map((end) => end()));
  for (let part = 1; part <= parts; part++) {
    const thread: Thread = new Thread((message) => worker.say(message));
    const worker = spawn(
      (message) => thread.hear(message),
      (error) => thread.lose(error),
    );
    threads.push(thread);
    ends.push(() => worker.end());
  }
  const done = await Promise.allSettled(
    threads.map((thread, at) =>
      thread.ask("open", {
        module: compiled,
        config: { databases: 1, ...config },
        memoryLimit,
        storage,
        part: at + 1,
        parts,
      }),
    ),
  );
  const failed = done.find(({ status }) => status === "rejected") as PromiseRejectedResult | undefined;
  if (failed) {
    await Promise.allSettled(threads.map((thread) => thread.ask("close")));
    await end();
    throw failed.reason;
  }
  return new AsyncClient(
    new FixedShardsExecutor(fixedTopology(threads), async () => {
      const closed = await Promise.allSettled(threads.map((thread) => thread.ask("close")));
      await end();
      const failed = closed.find(({ status }) => status === "rejected") as PromiseRejectedResult | undefined;
      if (failed) throw failed.reason;
    }),
  );
}

/** The name of one worker's storage, such as `2-of-4`. */
export const partOf = (part: number, parts: number): string => `${part}-of-${parts}`;

/** Throws if the existing storage `names` show that the data was stored by another number of workers. */
export function checkParts(names: readonly string[], parts: number, storage: string): void {
  for (const name of names) {
    const of = /^\d+-of-(\d+)$/.exec(name)?.[1];
    if (of !== undefined && Number(of) !== parts)
      throw new RangeError(`${storage} was created with ${of} workers, not ${parts}. Open it with workers: ${of}`);
  }
}
