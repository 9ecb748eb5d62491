// Messages and progress lines of import and export.
import type { Batches, Item } from "../../redis-files/items.js";
import { watched } from "./progress.js";
import { redact } from "./secrets.js";

const MB = 1 << 20;

interface Options {
  /** Reports progress even if standard error is not a terminal. */
  progress: boolean;
}

export const warn = (text: string): void => void process.stderr.write(`cachelet: ${redact(text)}\n`);

export const watchKeys = (batches: Batches, label: string, total: number, options: Options): AsyncGenerator<Item[]> =>
  watched(batches, { label: redact(label), total, unit: "keys", of: ({ length }) => length, logs: options.progress });

/** `total` is in bytes, or 0 if it is unknown. */
export function watchBytes(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  label: string,
  total: number,
  options: Options,
): AsyncGenerator<Uint8Array> {
  const of = ({ length }: Uint8Array) => length / MB;
  return watched(chunks, { label: redact(label), total: total / MB, unit: "MB", of, logs: options.progress });
}
