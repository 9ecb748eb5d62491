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
}

/** Before the first line, and between two, in milliseconds. */
const FIRST = 500,
  NEXT = 100;

const WIDTH = 20;

/** Passes items on as they come. On a terminal, a line says how far they have come; it is gone at the end. */
export async function* watched<T>(
  items: AsyncIterable<T> | Iterable<T>,
  { label, total, unit, of }: Count<NoInfer<T>>,
  out: Terminal = process.stderr,
  now = () => performance.now(),
): AsyncGenerator<T> {
  if (!out.isTTY) return yield* items;
  const begun = now();
  let at = begun + FIRST;
  let count = 0;
  try {
    for await (const item of items) {
      yield item;
      count += of(item);
      const time = now();
      if (time < at) continue;
      at = time + NEXT;
      const rate = (1000 * count) / (time - begun);
      const part = Math.min(1, count / total);
      const bar = "#".repeat(Math.round(WIDTH * part)).padEnd(WIDTH, ".");
      const told = total > 0 ? `[${bar}] ${Math.floor(100 * part)} %` : `${Math.round(count)} ${unit}`;
      out.write(
        `\r${label}  ${told}  ${Math.round(rate)} ${unit}/s${total > 0 ? `  ${Math.ceil(Math.max(0, total - count) / rate)} s left` : ""}\x1b[K`,
      );
    }
  } finally {
    out.write("\r\x1b[K");
  }
}
