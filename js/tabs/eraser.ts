// Wipes a shared database without an engine, so that signing out depends on no download and on no other tab.
//
// To other tabs, this is a short leader term: it steals the leader's lock, takes over the store, which fences
// the former leader's writes, and leaves the same record as a leader's wipe. The next leader reports that generation.
import type { StringValues } from "../client/core/endpoint.js";
import { erase } from "../database/erase.js";
import { inTime } from "../database/steps.js";
import { StorageTakenError } from "../errors/index.js";
import type { Storage } from "../storage/adapter.js";
import { FIRST_STALL_MS, withStallTimeout } from "../timing/stalls.js";
import { openChannel } from "./channel.js";
import { type Generation, type Names, newId, type Notice, type Preview } from "./protocol.js";
import { fits, type Summary } from "./summary.js";
import { recorded, Taken } from "./taken.js";
import { unavailable } from "./unavailable.js";

export interface Erasure {
  /** The ID of the generation to start. */
  readonly id: string;
  /** If set, a store with any other generation is left alone, because it has been cleared since. */
  readonly only?: string | undefined;
  /** If set, the store is left alone unless this is still its valid summary. A tab may have extended the session since. */
  readonly expected?: Summary;
  readonly seed?: StringValues | undefined;
}

export interface Erased {
  /** The ID of the store's generation before, and its generation now. */
  readonly previous: string;
  readonly generation: Generation;
  readonly preview?: Preview | undefined;
}

/** Rejects with a `StorageTakenError` if another tab has interrupted it. It can then be repeated. */
export async function eraseShared(
  tab: { names: Names; id: string },
  storage: Storage,
  erasure: Erasure,
): Promise<Erased> {
  const channel = openChannel(tab.names.lead);
  const say: (notice: Notice) => void = channel.postMessage.bind(channel);
  const term = new AbortController();
  const lead = async (): Promise<Erased> => {
    term.signal.throwIfAborted();
    const notice: Notice = { say: "lead", term: newId(), ready: false, claim: { member: tab.id, at: Date.now() } };
    // If this tab's store stalls, its silence lets another tab take over.
    const silentAt = performance.now() + FIRST_STALL_MS;
    channel.addEventListener("message", ({ data }: MessageEvent<Notice>) => {
      if (data?.say === "who" && performance.now() < silentAt) say(notice);
    });
    say(notice);
    const erased = await eraseStore(storage, erasure, term.signal);
    say({ say: "erased", ...erased });
    return erased;
  };
  try {
    return await withStallTimeout("erase the store", navigator.locks.request(tab.names.lead, { steal: true }, lead));
  } catch (error) {
    if (!(error instanceof DOMException)) throw error;
    if (error.name !== "AbortError") throw unavailable(storage.description, error);
    throw new StorageTakenError(`${storage.description} was taken over while it was being erased`, error);
  } finally {
    term.abort();
    channel.close();
  }
}

async function eraseStore(
  storage: Storage,
  { id, only, expected, seed = {} }: Erasure,
  signal: AbortSignal,
): Promise<Erased> {
  const opened = await storage.open({ takeOver: true, discard: true });
  try {
    const taken = new Taken();
    let preview: Preview | undefined;
    const store = await recorded(
      opened,
      { taken, lost() {}, leaving() {}, previewed: (found) => (preview = found) },
      true,
    );
    // A store that opens late may hold the next user's data.
    signal.throwIfAborted();
    const found = taken.isNew ? undefined : taken.generation;
    const previous = found?.id ?? "";
    const isCleared = previous === id || (only !== undefined && previous !== only);
    if (found && isCleared && found.error === undefined) return { previous, generation: found, preview };
    if (expected && JSON.stringify(expected) !== JSON.stringify(preview?.summary) && !taken.isNew) {
      if (!found) throw new StorageTakenError(`${storage.description} was replaced before it could be erased`);
      return { previous, generation: found, preview };
    }
    const generation: Generation = { id, reason: "wiped" };
    taken.renew(generation);
    const values = (taken.seed = fits(seed) ? seed : {});
    await inTime(erase(store));
    await store.confirm?.();
    const summary = taken.position && { position: taken.position, values, isSeed: true };
    return { previous, generation, preview: { generation, isEmpty: true, summary } };
  } finally {
    await opened.close();
  }
}
