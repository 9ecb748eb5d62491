// The lines of `INFO history`, which an object writes and a cluster's client merges.
//
//   history_enabled:1
//   history_start:keys=90,bytes=7200                                     the size before the first hour, if it is known
//   hour_1799186400:hits=12,misses=3,evictions=0,keys=100,bytes=8000     oldest first

export interface Counts {
  readonly hits: number;
  readonly misses: number;
  readonly evictions: number;
}

export interface DataSize {
  readonly keys: number;
  readonly bytes: number;
}

/** The counts of one hour, and its last size. */
export interface Hour extends Counts, DataSize {
  /** Its start, in Unix seconds. */
  readonly start: number;
}

export interface Report {
  readonly before: DataSize | undefined;
  readonly hours: readonly Hour[];
}

export const NO_COUNTS: Counts = { hits: 0, misses: 0, evictions: 0 };
export const NO_DATA: DataSize = { keys: 0, bytes: 0 };

export const addCounts = (one: Counts, other: Counts): Counts => ({
  hits: one.hits + other.hits,
  misses: one.misses + other.misses,
  evictions: one.evictions + other.evictions,
});

const formatSize = ({ keys, bytes }: DataSize): string => `keys=${keys},bytes=${bytes}`;

const formatHour = (hour: Hour): string =>
  `hour_${hour.start}:hits=${hour.hits},misses=${hour.misses},evictions=${hour.evictions},${formatSize(hour)}`;

/** An object that keeps no history has no report. */
export function formatReport(report: Report | undefined): string[] {
  if (!report) return ["history_enabled:0"];
  const start = report.before ? [`history_start:${formatSize(report.before)}`] : [];
  return ["history_enabled:1", ...start, ...report.hours.map(formatHour)];
}

/** Ignores the lines and trailing fields that later releases may add. */
export function parseReport(text: string): Report | undefined {
  if (!/^history_enabled:1\b/m.test(text)) return undefined;
  const start = /^history_start:keys=(\d+),bytes=(\d+)/m.exec(text);
  const lines = text.matchAll(/^hour_(\d+):hits=(\d+),misses=(\d+),evictions=(\d+),keys=(\d+),bytes=(\d+)/gm);
  return {
    before: start ? { keys: Number(start[1]), bytes: Number(start[2]) } : undefined,
    hours: Array.from(lines, (line): Hour => {
      const [start = 0, hits = 0, misses = 0, evictions = 0, keys = 0, bytes = 0] = line.slice(1).map(Number);
      return { start, hits, misses, evictions, keys, bytes };
    }),
  };
}
