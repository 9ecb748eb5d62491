// A progress bar for long operations, with the rate and the remaining time.

/** The part of a terminal that is used here. */
interface Terminal {
  isTTY?: boolean;
  write(text: string): unknown;
}

/** How to measure the progress of a sequence of items. */
interface Count<T> {
  /** Names the operation. */
  label: string;
  /** The total in `unit`, or 0 if it is unknown. */
  total: number;
  unit: "keys" | "MB";
  of(item: T): number;
  /** Prints plain lines if the output is not a terminal. */
  logs?: boolean;
}

/** The delay before the first update, and the interval between updates on a terminal. */
const FIRST_UPDATE_MS = 500,
  UPDATE_INTERVAL_MS = 100;

const LOG_INTERVAL_MS = 5_000;

const WIDTH = 20;

/** Yields the items unchanged. On a terminal, it shows a progress line, and erases it at the end. */
export async function* watched<T>(
  items: AsyncIterable<T> | Iterable<T>,
  { label, total, unit, of, logs }: Count<NoInfer<T>>,
  out: Terminal = process.stderr,
  now = () => performance.now(),
): AsyncGenerator<T> {
  if (!out.isTTY && !logs) return yield* items;
  const begun = now();
  let at = begun + FIRST_UPDATE_MS;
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
      at = time + (out.isTTY ? UPDATE_INTERVAL_MS : LOG_INTERVAL_MS);
      show(time);
    }
    if (!out.isTTY) show(now());
  } finally {
    if (out.isTTY) out.write("\r\x1b[K");
  }
}
