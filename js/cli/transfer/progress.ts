// How far something is that takes a while: a bar with its rate and the time left, where a person looks at it.

/** The part of a terminal that is used here. */
interface Terminal {
  isTTY?: boolean;
  write(text: string): unknown;
}

/** What comes by, and how it is counted. */
interface Count<T> {
  /** What is being done. */
  label: string;
  /** What all of it comes to; 0 where nobody knows. */
  total: number;
  unit: "keys" | "MB";
  of(item: T): number;
  /** Prints plain lines if the output is not a terminal. */
  logs?: boolean;
}

/** Before the first line, and between two, in milliseconds. */
const FIRST = 500,
  NEXT = 100;

const LOG_INTERVAL_MS = 5_000;

const WIDTH = 20;

/** Passes items on as they come. On a terminal, a line says how far they have come; it is gone at the end. */
export async function* watched<T>(
  items: AsyncIterable<T> | Iterable<T>,
  { label, total, unit, of, logs }: Count<NoInfer<T>>,
  out: Terminal = process.stderr,
  now = () => performance.now(),
): AsyncGenerator<T> {
  if (!out.isTTY && !logs) return yield* items;
  const begun = now();
  let at = begun + FIRST;
  let count = 0;
  const show = (time: number) => {
    const rate = (1000 * count) / Math.max(time - begun, 1);
    const part = Math.min(1, count / total);
    const bar = "#".repeat(Math.round(WIDTH * part)).padEnd(WIDTH, ".");
    const done = total > 0 ? `[${bar}] ${Math.floor(100 * part)} %` : `${Math.round(count)} ${unit}`;
    const left = total > 0 && rate > 0 ? `  ${Math.ceil(Math.max(0, total - count) / rate)} s left` : "";
    const line = `${label}  ${done}  ${Math.round(rate)} ${unit}/s${left}`;
    out.write(out.isTTY ? `\r${line}\x1b[K` : `${line}\n`);
  };
  try {
    for await (const item of items) {
      yield item;
      count += of(item);
      const time = now();
      if (time < at) continue;
      at = time + (out.isTTY ? NEXT : LOG_INTERVAL_MS);
      show(time);
    }
    if (!out.isTTY) show(now());
  } finally {
    if (out.isTTY) out.write("\r\x1b[K");
  }
}
