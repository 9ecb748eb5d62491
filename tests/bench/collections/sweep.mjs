// Measures a write for each type and size. Each has its own workerd, because the objects of an isolate share its memory.
import assert from "node:assert/strict";
import { count, IDLE_MS, inTurns, sum, verdict, withWorkerd } from "../maxstorage/workerd.mjs";
import { ratio } from "../measure.mjs";
import { MESSAGE_BYTES } from "./data.mjs";

/** The collections total at least this much, which exceeds the `memoryLimit` of 32 MB. */
const DATA_BYTES = 40e6;

const MESSAGES_PER_FILL = 50_000;
const WRITES_PER_REQUEST = 100;
const WARM_UP_REQUESTS = 10;

const MAX_RATIO = 4;

/** A write takes one row for the log. A value that does not stay in memory takes two more, to store and to delete it. */
const MAX_ROWS = { folded: 2, whole: 3.5 };

/** From this size on, collections are folded, and the roots of {@link DATA_BYTES} fit in memory. */
const FOLDED_KB = 16;

async function fill({ call }, target, length) {
  const total = target.collections * length;
  for (let first = 0; first < total; first += MESSAGES_PER_FILL)
    await call("fill", target, { first, count: Math.min(MESSAGES_PER_FILL, total - first), length });
}

/** Returns the rows of a write, including the deletions that it leaves to a sweep. The meter stays on. */
async function rowsOf({ call }, target, write, writes) {
  const sweep = async () => {
    await call("idle", null, { ms: IDLE_MS });
    await call("sweep", target);
    await call("idle", null, { ms: IDLE_MS });
  };
  await call("stop", target);
  await call("meter", null, { isOn: true });
  await call("firstLength", target);
  await sweep();
  await call("counts");
  await call("write", target, write(writes));
  await sweep();
  const { rowsWritten, bytesRead } = await call("counts");
  return { rows: rowsWritten / writes, bytesRead: bytesRead / writes };
}

async function measure(workerd, type, kilobytes, writes) {
  const length = Math.ceil((kilobytes * 1_000) / MESSAGE_BYTES);
  const collections = Math.ceil(DATA_BYTES / (kilobytes * 1_000));
  const stored = { kind: "Stored", name: "histories", type, collections };
  const plain = { ...stored, kind: "Plain" };
  await fill(workerd, stored, length);

  let next = collections * length;
  const write = (messages) => ({ first: (next += messages) - messages, count: messages });
  const samplers = [
    () => workerd.time("write", plain, { first: next, count: WRITES_PER_REQUEST }),
    () => workerd.time("write", stored, write(WRITES_PER_REQUEST)),
  ];
  const [insertMs, writeMs] = await inTurns(workerd, samplers, {
    rounds: Math.ceil(writes / WRITES_PER_REQUEST),
    warmUp: WARM_UP_REQUESTS,
    // A median would leave out the checkpoints.
    summarize: (samples) => sum(samples) / samples.length / WRITES_PER_REQUEST,
  });
  const cost = await rowsOf(workerd, stored, write, writes);
  assert.equal(await workerd.call("firstLength", stored), Math.ceil(next / collections));
  return { label: `${type}, ${count(collections)} × ${count(kilobytes)} KB`, insertMs, writeMs, ...cost };
}

/**
 * Yields the rows of the table.
 * @param {object} worker The options of `withWorkerd()`.
 * @param {{ types: string[], sizes: number[], writes: number }} sweep
 */
export async function* measureSweep(worker, { types, sizes, writes }) {
  yield ["A write in turn", "INSERT, ms", "Cachelet, ms", "ratio", "KB read", "rows", "target"];
  let worst = { times: 0 };
  for (const type of types) {
    for (const kilobytes of sizes) {
      const result = await withWorkerd(worker, (workerd) => measure(workerd, type, kilobytes, writes));
      const { label, insertMs, writeMs, rows, bytesRead } = result;
      const times = writeMs / insertMs;
      if (times > worst.times) worst = { times, label };
      const maxRows = kilobytes >= FOLDED_KB ? MAX_ROWS.folded : MAX_ROWS.whole;
      yield [
        label,
        insertMs.toFixed(2),
        writeMs.toFixed(2),
        ratio(writeMs, insertMs),
        (bytesRead / 1_000).toFixed(1),
        rows.toFixed(2),
        verdict(`${maxRows} rows`, rows <= maxRows),
      ];
    }
  }
  const target = verdict(`${MAX_RATIO} × INSERT`, worst.times <= MAX_RATIO);
  yield [`Worst ratio: ${worst.label}`, "", "", worst.times.toFixed(2), "", "", target];
}
