// Answers `INFO history` for a whole cluster.
import type { Args } from "../../client/core/endpoint.js";
import { commandName, word } from "../../client/names.js";
import type { Plan } from "../../client/scatter.js";
import { ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";
import {
  addCounts,
  type DataSize,
  formatReport,
  type Hour,
  NO_COUNTS,
  NO_DATA,
  parseReport,
  type Report,
} from "../history-format.js";

const decoder = new TextDecoder();

export const asksForHistory = (args: Args): boolean =>
  args.length === 2 && commandName(args) === "info" && word(args[1]) === "history";

const totalSize = (sizes: readonly DataSize[]): DataSize =>
  sizes.reduce((sum, { keys, bytes }) => ({ keys: sum.keys + keys, bytes: sum.bytes + bytes }), NO_DATA);

/** Adds up the shards' reports. A shard without a record for some hour was idle, and still had its previous size. */
export function mergeReports(reports: readonly Report[]): Report {
  const sizes = reports.map(({ before }) => before ?? NO_DATA);
  const before = reports.some((report) => report.before) ? totalSize(sizes) : undefined;
  const byStart = reports.map(({ hours }) => new Map(hours.map((hour) => [hour.start, hour])));
  const starts = [...new Set(byStart.flatMap((hours) => [...hours.keys()]))].sort((a, b) => a - b);
  const hours = starts.map((start): Hour => {
    let counts = NO_COUNTS;
    for (const [shard, hours] of byStart.entries()) {
      const hour = hours.get(start);
      if (!hour) continue;
      counts = addCounts(counts, hour);
      sizes[shard] = hour;
    }
    return { start, ...counts, ...totalSize(sizes) };
  });
  return { before, hours };
}

function mergeReplies(replies: readonly Reply[]): Reply {
  const error = replies.find((reply) => reply instanceof ReplyError);
  if (error) return error;
  const texts = replies.map((reply) => (reply instanceof Uint8Array ? decoder.decode(reply) : String(reply)));
  const reports = texts.flatMap((text) => parseReport(text) ?? []);
  const text = ["# History", ...formatReport(reports.length > 0 ? mergeReports(reports) : undefined), ""].join("\r\n");
  return replies[0] instanceof Uint8Array ? encode(text) : text;
}

/** Asks the first `extent` shards, because those that a resharding has removed still have their past hours. */
export const historyPlan = (args: Args, extent: number): Plan<number> => ({
  parts: Array.from({ length: extent }, (_, node) => ({ args, node })),
  join: mergeReplies,
});
