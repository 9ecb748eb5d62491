// The strings that a cache stores. Each is a line of JSON and a body:
//
//   [STALE, [KIND, STAMPS?], ID?] \n BODY
//
//   STALE   how many of the key's last milliseconds the value is stale
//   STAMPS  the record's tags, each with the stamp that it had before the value was loaded
//   ID      distinguishes records with the same body
//
//   KIND  BODY
//   0     a value, as written by a custom serializer
//   1     a value, as JSON
//   2     a value, as written by devalue
//   3     a lock: its holder's `loadTimeout`
//   4     the outcome of a load that stored no value, as JSON. ID is that of its lock
//
// Older records have the header `[STALE, STAMPS]`, or an empty line if they have neither. They are read as kind 0.

const KINDS = ["plain", "json", "devalue", "lock", "outcome"] as const;

/** The stamp of each tag. */
export type Stamps = Readonly<Record<string, string>>;

export interface CacheRecord {
  readonly kind: (typeof KINDS)[number];
  readonly body: string;
  readonly stale?: number | undefined;
  readonly stamps?: Stamps | undefined;
  readonly id?: string | undefined;
}

/** The header of most records. */
const JSON_HEADER = "[0,[1]]\n";

export function encode({ kind, body, stale = 0, stamps, id }: CacheRecord): string {
  const tagged = stamps && Object.keys(stamps).length > 0 ? [stamps] : [];
  const about = [KINDS.indexOf(kind), ...tagged];
  return `${JSON.stringify(id === undefined ? [stale, about] : [stale, about, id])}\n${body}`;
}

/** Throws if the string is not a record. */
export function decode(text: string): CacheRecord {
  if (text.startsWith(JSON_HEADER)) return { kind: "json", body: text.slice(JSON_HEADER.length) };
  const end = text.indexOf("\n");
  const body = text.slice(end + 1);
  if (end === 0) return { kind: "plain", body };
  const header: unknown = JSON.parse(text.slice(0, Math.max(end, 0)));
  const [stale, about, id] = (Array.isArray(header) ? header : []) as [number?, unknown?, string?];
  const [number, stamps = {}] = (Array.isArray(about) ? about : [0, about ?? null]) as [number, unknown?];
  const kind = typeof number === "number" ? KINDS[number] : undefined;
  if (!kind || typeof stale !== "number" || typeof stamps !== "object" || stamps === null)
    throw new SyntaxError("the cache entry has an invalid header");
  return { kind, body, stale, stamps: stamps as Stamps, id };
}
