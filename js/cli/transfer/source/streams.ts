// Reads a stream with its consumer groups, in pieces of bounded size.
//
// XCLAIM recreates a pending entry only if the stream has that entry. So a deleted one gets a temporary placeholder.
import type { ReplyError } from "../../../errors/index.js";
import { textOf } from "../../../redis-files/items.js";
import { isUnavailable } from "../../../redis-files/values.js";
import type { Arg, Reply } from "../../../resp/codec.js";
import { attempt, checked, type Copy, Pager, type Steps } from "./steps.js";

/** A stream ID as one number: the milliseconds, followed by 64 bits of sequence. */
type Id = bigint;

const MAX_ID: Id = (1n << 128n) - 1n;

function parseId(reply: Reply | undefined): Id {
  const [ms, sequence = 0] = textOf(reply).split("-");
  return (BigInt(ms!) << 64n) | BigInt(sequence);
}

const formatId = (id: Id): string => `${id >> 64n}-${BigInt.asUintN(64, id)}`;

type Fields = Map<string, Reply>;

interface Delivery {
  id: Id;
  consumer: Uint8Array;
  /** Undefined if XNACK has released the entry, which then has no consumer. */
  time: number | undefined;
  count: string;
}

/** The idle time that XPENDING reports for a released entry. */
const RELEASED_IDLE = -1;

/** XNACK FATAL sets this delivery count, which the JSON of a REST API rounds up. */
const MAX_DELIVERIES = (1n << 63n) - 1n;

const formatCount = (count: bigint): string => String(count < MAX_DELIVERIES ? count : MAX_DELIVERIES);

interface Group {
  fields: Fields;
  consumers: Uint8Array[];
  deliveries: Delivery[];
}

function fieldsOf(reply: Reply): Fields {
  const items = reply as Reply[];
  const fields: Fields = new Map();
  for (let at = 0; at < items.length; at += 2) fields.set(textOf(items[at]), items[at + 1]!);
  return fields;
}

export function* readStream(copy: Copy): Steps {
  const { key } = copy;
  // Groups come first, so that they refer to no entry that is newer than the copy.
  const groups = yield* readGroups(copy);
  const info = (yield* optional(copy, "its last ID and counters are", ["XINFO", "STREAM", key])) ?? [];
  const state = fieldsOf(info);
  if (Number(state.get("pids-tracked")) > 0) copy.flaws.add("its idempotency records are missing");
  // Only XGROUP can create a stream without entries.
  copy.write(["XGROUP", "CREATE", key, "", 0, "MKSTREAM"]);
  copy.write(["XGROUP", "DESTROY", key, ""]);

  const lastId = state.has("last-generated-id") ? parseId(state.get("last-generated-id")) : undefined;
  const pending = new Set(groups.flatMap(({ deliveries }) => deliveries.map(({ id }) => id)));
  const { placeholders, firstId } = yield* readEntries(copy, lastId ?? MAX_ID, pending);
  for (const group of groups) writeGroup(copy, group);
  // Unlike XDEL, trimming does not count as a deletion in the stream's counters.
  if (placeholders.length > 0)
    copy.write(["XTRIM", key, ...(firstId === undefined ? ["MAXLEN", 0] : ["MINID", formatId(firstId)])]);
  for (const id of placeholders) copy.write(["XDEL", key, formatId(id)]);
  if (lastId === undefined) return;
  const added = state.get("entries-added") as number | undefined;
  const deleted = state.get("max-deleted-entry-id") as Uint8Array | undefined;
  const counters = added !== undefined && deleted ? ["ENTRIESADDED", added, "MAXDELETEDID", deleted] : [];
  copy.write(["XSETID", key, formatId(lastId), ...counters]);
}

/** Runs a command without which the entries can still be copied. */
function* optional(copy: Copy, subject: string, args: Arg[]): Steps<Reply[] | undefined> {
  const reply = yield* attempt(args);
  if (!isUnavailable(reply)) return checked<Reply[]>(reply);
  copy.flaws.add(`${subject} missing: ${(reply as ReplyError).message}`);
  return undefined;
}

/** Passes each row of XRANGE or XPENDING, which starts with its ID, to `visit`. */
function* pages(command: (start: string, count: number) => Arg[], visit: (id: Id, row: Reply[]) => void): Steps {
  const pager = new Pager();
  for (let start: Id = 0n; start <= MAX_ID;) {
    const rows = yield* pager.next<Reply[][]>((count) => command(formatId(start), count));
    for (const row of rows) visit(parseId(row[0]), row);
    // A service may cap COUNT, so only an empty page is the end.
    if (rows.length === 0) return;
    start = parseId(rows.at(-1)![0]) + 1n;
  }
}

function* readGroups(copy: Copy): Steps<Group[]> {
  const { key } = copy;
  const groups: Group[] = [];
  for (const reply of (yield* optional(copy, "any consumer groups are", ["XINFO", "GROUPS", key])) ?? []) {
    const fields = fieldsOf(reply);
    const name = fields.get("name") as Uint8Array;
    const listed = (yield* optional(copy, "idle consumers are", ["XINFO", "CONSUMERS", key, name])) ?? [];
    const consumers = listed.map((consumer) => fieldsOf(consumer).get("name") as Uint8Array);
    const deliveries: Delivery[] = [];
    if (fields.get("pending") !== 0)
      yield* pages(
        (start, count) => ["XPENDING", key, name, start, "+", count],
        (id, [, consumer, idle, count]) =>
          deliveries.push({
            id,
            consumer: consumer as Uint8Array,
            time: idle === RELEASED_IDLE ? undefined : Date.now() - Number(idle),
            count: formatCount(BigInt(count as number | bigint)),
          }),
      );
    groups.push({ fields, consumers, deliveries });
  }
  return groups;
}

/** Adds the entries up to `lastId`, and a placeholder for each pending ID that is not among them. */
function* readEntries(
  copy: Copy,
  lastId: Id,
  pending: Set<Id>,
): Steps<{ placeholders: Id[]; firstId: Id | undefined }> {
  const { key } = copy;
  const descending = [...pending].sort((a, b) => (a < b ? 1 : -1));
  const placeholders: Id[] = [];
  const addPlaceholdersBefore = (limit: Id) => {
    while (descending.length > 0 && descending.at(-1)! <= limit) {
      const id = descending.pop()!;
      if (id === limit) return;
      copy.write(["XADD", key, formatId(id), "", ""]);
      placeholders.push(id);
    }
  };
  let firstId: Id | undefined;
  yield* pages(
    (start, count) => ["XRANGE", key, start, formatId(lastId), "COUNT", count],
    (id, [, fields]) => {
      addPlaceholdersBefore(id);
      copy.write(["XADD", key, formatId(id), ...(fields as Uint8Array[])]);
      firstId ??= id;
    },
  );
  addPlaceholdersBefore(MAX_ID + 1n);
  return { placeholders, firstId };
}

function writeGroup(copy: Copy, { fields, consumers, deliveries }: Group): void {
  const { key } = copy;
  const name = fields.get("name") as Uint8Array;
  const read = fields.get("entries-read");
  const counter = typeof read === "number" ? ["ENTRIESREAD", read] : [];
  copy.write(["XGROUP", "CREATE", key, name, textOf(fields.get("last-delivered-id")), ...counter]);
  for (const consumer of consumers) copy.write(["XGROUP", "CREATECONSUMER", key, name, consumer]);
  for (const { id, consumer, time, count } of deliveries) {
    const options = ["RETRYCOUNT", count, "FORCE"];
    if (time === undefined) copy.write(["XNACK", key, name, "FAIL", "IDS", 1, formatId(id), ...options]);
    else copy.write(["XCLAIM", key, name, consumer, 0, formatId(id), "TIME", time, ...options, "JUSTID"]);
  }
}
