// Lets a leader serve reads while it is still loading a large store. The engine decides which commands can run, and
// loads their chunks first: see src/engine/storage/loading/early.rs.
import { skipTransaction } from "../client/chain.js";
import type { Args } from "../client/core/endpoint.js";
import type { OpenOptions } from "../client/open.js";
import type { LocalExecutor } from "../client/local-executor.js";
import type { Instance } from "../database/instance.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import type { Reply } from "../resp/codec.js";
import { ifAwake, unthrottledSleep } from "../timing/unthrottled.js";

/** How long loading waits for the first command, so that its chunk does not queue behind an arbitrary one. */
const FIRST_COMMAND_MS = 10;

/** Runs commands on one in-process session. */
export type RunBatch = LocalExecutor["exchange"];

interface Request {
  readonly commands: readonly Args[];
  readonly binary: boolean;
  readonly multiAt: number | undefined;
  readonly onRun: Parameters<RunBatch>[3];
  readonly replies: Reply[];
  resolve(replies: Reply[]): void;
  reject(error: unknown): void;
}

/** One attempt to open a store. */
export class EarlyReads {
  readonly #onReadable: (instance: Instance) => void;
  #instance: Instance | undefined;
  #isLoading = false;
  #onCommand: (() => void) | undefined;
  /** Sessions that are waiting for the next chunk. */
  readonly #waiting: (() => void)[] = [];

  /** `onReadable` is called at most once, and not for a store that is loaded before it can serve anything. */
  constructor(onReadable: (instance: Instance) => void) {
    this.#onReadable = onReadable;
  }

  /** True from `onReadable` until {@link finish}. The instance has no `persistence` meanwhile. */
  get isLoading(): boolean {
    return this.#isLoading;
  }

  /** To be added to the options that open the store. */
  readonly options: Pick<OpenOptions, "prepared" | "onProgress"> = {
    prepared: (instance) => {
      // A second instance replaces one whose store was unreadable, and has nothing to load.
      if (this.#instance) return;
      this.#instance = instance;
      instance.door.rarely((engine) => engine.allow_early_reads());
    },
    onProgress: () => (this.#serve() ? this.#pause() : undefined),
  };

  /** Runs the commands that were waiting. Call it when opening has succeeded or failed. */
  finish(): void {
    if (!this.#isLoading) return;
    this.#isLoading = false;
    this.#serve();
  }

  /** Returns whether the engine is serving reads early. */
  #serve(): boolean {
    const instance = this.#instance!;
    const { door } = instance;
    let isServing = false;
    instance.work(() => (isServing = door.rarely((engine) => engine.serve_early_reads(door.now()))));
    for (const resume of this.#waiting.splice(0)) resume();
    return isServing;
  }

  /** Gives callers their replies, and time to send the next command, before the next chunk is chosen. */
  async #pause(): Promise<void> {
    if (!this.#isLoading) {
      const instance = this.#instance!;
      const { promise: hasCommand, resolve } = Promise.withResolvers<void>();
      this.#onCommand = instance.heard = resolve;
      this.#isLoading = true;
      this.#onReadable(instance);
      await Promise.race([hasCommand, unthrottledSleep(FIRST_COMMAND_MS)]);
      this.#onCommand = instance.heard = undefined;
    } else await new Promise<void>(ifAwake);
    if (this.#instance!.closed) throw new ClosedError();
  }

  /** The engine cannot postpone an in-process command and replies LOADING instead, so this repeats it, in order. */
  ordered(run: RunBatch): RunBatch {
    const queue: Request[] = [];
    return (commands, binary, multiAt, onRun) => {
      if (!this.#isLoading && queue.length === 0) return run(commands, binary, multiAt, onRun);
      return new Promise((resolve, reject) => {
        const request = { commands, binary, multiAt, onRun, replies: [], resolve, reject };
        if (queue.push(request) === 1) void this.#drain(queue, run);
        this.#onCommand?.();
      });
    };
  }

  async #drain(queue: Request[], run: RunBatch): Promise<void> {
    while (queue[0] && this.#isLoading) {
      const { commands, binary, multiAt, replies, resolve, reject } = queue[0];
      try {
        const [reply] = await run(commands.slice(replies.length, replies.length + 1), binary);
        if (reply instanceof ReplyError && reply.code === "LOADING") {
          if (this.#isLoading) await new Promise<void>((resume) => this.#waiting.push(resume));
          continue;
        }
        if (replies.push(reply!) - 1 === multiAt && reply instanceof ReplyError)
          skipTransaction(replies, commands.length);
        if (replies.length < commands.length) continue;
        resolve(replies);
      } catch (error) {
        reject(error);
      }
      queue.shift();
    }
    for (const { commands, binary, multiAt, onRun, replies, resolve, reject } of queue.splice(0)) {
      const done = replies.length;
      const ran = (rest: Reply[], isHeld: boolean) => onRun?.([...replies, ...rest], isHeld);
      const sent = run(commands.slice(done), binary, multiAt === undefined ? undefined : multiAt - done, ran);
      sent.then((rest) => resolve([...replies, ...rest]), reject);
    }
  }
}
