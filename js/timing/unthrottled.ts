// Timers that stay accurate in hidden tabs. Browsers run a hidden page's timers only once a second, which is too coarse
// to distinguish a silent leader from a slow tab. Workers are not throttled, so a hidden page uses a small worker's
// timers.
import { nextTask } from "./timers.js";

const SOURCE = "onmessage = ({ data: [id, ms] }) => setTimeout(() => postMessage(id), ms);";

let source: string | undefined;
let worker: Worker | undefined;
/** Set if the worker could not start, for example because of a Content Security Policy. */
let isRefused = false;
let last = 0;
const waiting = new Map<number, () => void>();

const isHidden = () => typeof document !== "undefined" && document.hidden;

/** Whether timers may fire up to a second late. */
export const areSlow = () => isRefused && isHidden();

/** Calls `work` after `ms`. */
export function afterUnthrottled(ms: number, work: () => void): void {
  const id = ++last;
  waiting.set(id, work);
  // The first of the two timers wins, because a worker that was frozen with its page may not resume with it.
  setTimeout(() => run(id), ms);
  if (isHidden() && !isRefused) start()?.postMessage([id, ms]);
}

/** Resolves after `ms`. */
export const unthrottledSleep = (ms: number): Promise<void> => new Promise((done) => afterUnthrottled(ms, done));

/**
 * Runs `work` in the next task, unless the page is frozen. Chromium may freeze a page's timers and storage while it
 * still delivers BroadcastChannel messages, but it holds back the page's messages to itself.
 */
export function ifAwake(work: () => void): void {
  nextTask(work);
}

function run(id: number): void {
  const work = waiting.get(id);
  waiting.delete(id);
  work?.();
  // A hidden page keeps its worker, because starting one takes longer than the timeout for a reply.
  if (waiting.size > 0 || !worker || isHidden()) return;
  worker.terminate();
  worker = undefined;
}

function start(): Worker | undefined {
  if (worker) return worker;
  const refuse = () => {
    isRefused = true;
    worker = undefined;
  };
  source ??= URL.createObjectURL(new Blob([SOURCE], { type: "text/javascript" }));
  try {
    worker = new Worker(source, { name: "cachelet timers" });
    worker.onerror = refuse;
    worker.onmessage = ({ data }: MessageEvent<number>) => run(data);
  } catch {
    refuse();
  }
  return worker;
}
