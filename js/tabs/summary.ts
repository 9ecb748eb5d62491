// A copy of a few keys, such as the session's, that a tab can read from the store without an engine.
//
// A leader adds the summary to each write, with the position that the store has after that write. open() writes without
// updating it, but each change adds a log piece or replaces the manifest, which moves the position and so invalidates the
// summary. It may include a write that is still unacknowledged, but never lacks a stored one.
import type { StringValues } from "../client/core/endpoint.js";
import type { Instance } from "../database/instance.js";
import { MANIFEST_NAME } from "../generated/numbers.js";
import type { Operation, Store } from "../storage/adapter.js";

/** In UTF-16 units of JSON. The summary has to fit into the room that each write leaves for the record. */
const MAX_LENGTH = 8 << 10;

export interface Position {
  /** A hash of the manifest, or 0 without one. */
  readonly manifest: number;
  /** The name of the last log piece, or "" without one. */
  readonly log: string;
}

export const EMPTY_POSITION: Position = { manifest: 0, log: "" };

export interface Summary {
  readonly position: Position;
  readonly values: StringValues;
  /** Whether the values exist only here, because no engine has run since the wipe that stored them. */
  readonly isSeed?: boolean;
}

export const fits = (values: StringValues): boolean => JSON.stringify(values).length <= MAX_LENGTH;

const isLog = (name: string): boolean => name.startsWith("log/");

export const holdsData = (name: string): boolean => isLog(name) || name.startsWith("chunk/");

/** FNV-1a. */
const hash = (bytes: Uint8Array): number => bytes.reduce((sum, byte) => Math.imul(sum ^ byte, 0x01000193), 0x811c9dc5);

/** Undefined for a store in which a write can be torn, or can leave the names unchanged. */
export async function readPosition(store: Store, names: readonly string[]): Promise<Position | undefined> {
  if (!store.atomic || store.appends || !store.clear) return undefined;
  const manifest = await store.get(MANIFEST_NAME);
  return { manifest: manifest ? hash(manifest) : 0, log: names.filter(isLog).at(-1) ?? "" };
}

export function advance({ manifest, log }: Position, operations: readonly Operation[]): Position {
  for (const operation of operations) {
    if (operation.kind === "delete") continue;
    if (operation.name === MANIFEST_NAME) manifest = hash(operation.bytes);
    else if (isLog(operation.name)) log = operation.name;
  }
  return { manifest, log };
}

/** The log is deleted after a snapshot, in a write without a summary. */
export const describes = (summary: Summary | undefined, { manifest, log }: Position): boolean =>
  summary?.position?.manifest === manifest && (summary.position.log === log || log === "");

/** Returns undefined if the values are too large, or the engine cannot reply now, as during a script. */
export function readValues({ door }: Instance, keys: readonly string[]): StringValues | undefined {
  let session: number;
  try {
    session = door.open(true);
  } catch {
    // A full engine must still be able to write to its store.
    return undefined;
  }
  // Instance.call() would start another write, from within the one that is being prepared.
  const reply = door.call(session, ["MGET", ...keys]);
  door.end(session);
  if (!Array.isArray(reply)) return undefined;
  const values = Object.fromEntries(
    keys.flatMap((key, at) => (reply[at] === null ? [] : [[key, reply[at] as string]])),
  );
  return fits(values) ? values : undefined;
}
