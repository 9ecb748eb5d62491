// Timers that keep time in hidden tabs, too: browsers run those of hidden pages once a second, which is too late to tell a leader that is
// silent from this tab being slow. Those of workers run on time, so a hidden page has a small worker wake it.
import { nextTask } from "../engine/timers.js";

const SOURCE = "onmessage = ({ data: [id, ms] }) => setTimeout(() => postMessage(id), ms);";

let source: string | undefined;
let worker: Worker | undefined;
/** The page's policy may refuse such a worker. */
let isRefused = false;
let last = 0;
const waiting = new Map<number, () => void>();

const isHidden = () => typeof document !== "undefined" && document.hidden;

/** Whether timers may come a second late. */
export const areSlow = () => isRefused && isHidden();

/** Runs work after so many milliseconds. */
export function after(ms: number, work: () => void): void {
  const id = ++last;
  waiting.set(id, work);
  // Whichever is first: a worker that was frozen with its page need not go on when that does.
  setTimeout(() => run(id), ms);
  if (isHidden() && !isRefused) start()?.postMessage([id, ms]);
}

/** Resolves after so many milliseconds. */
export const delay = (ms: number) => new Promise<void>((done) => after(ms, done));

/**
 * Runs work at once, if this page still does anything but hear others: Chromium may freeze its timers and its storage, and go on
 * delivering what comes on a BroadcastChannel. A message to itself is held back then.
 */
export function ifAwake(work: () => void): void {
  nextTask(work);
}

function run(id: number): void {
  const work = waiting.get(id);
  waiting.delete(id);
  work?.();
  // While the page is hidden it stays: starting takes longer than an answer may.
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
