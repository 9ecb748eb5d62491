// Serves a tab of openSharedLazy() while it has no engine: it reads the store's summary, and replaces the database.
//
// The keys of a database that was started without an engine exist only in the summary, as its seed. Every tab that
// knows the seed sends it to the first engine of that generation, ahead of its other commands.
import type { Args, StartupAccess, StringValues } from "../client/core/endpoint.js";
import { StorageTakenError } from "../errors/index.js";
import { warnOnce } from "../errors/options.js";
import type { Reply } from "../resp/codec.js";
import type { Storage } from "../storage/adapter.js";
import { unthrottledSleep } from "../timing/unthrottled.js";
import type { Clearing } from "./clearing.js";
import { runDirectly } from "./direct.js";
import { type Erased, eraseShared } from "./eraser.js";
import type { Member, User } from "./member.js";
import type { Place } from "./place.js";
import { newId, SILENCE, type Preview } from "./protocol.js";
import { fits } from "./summary.js";

type Replacing = ReturnType<StartupAccess["replace"]>;

export class Startup implements User, StartupAccess {
  /** Resolves with the first preview or leader. */
  readonly opened: Promise<unknown>;
  /** True until this tab has both a leader and the client's code. */
  isStarting = true;
  readonly #started = Promise.withResolvers<void>();
  readonly started = this.#started.promise;
  #hasCode = false;
  readonly #member: Member;
  readonly #clearing: Clearing;
  readonly #storage: Storage;
  readonly #listeners = new Set<() => void>();
  readonly #previewed = Promise.withResolvers<void>();
  #preview: Preview | undefined;
  #seed: { generation: string | undefined; values: StringValues } | undefined;
  replacing: Replacing | undefined;

  /** It must become a user of the member after `clearing`, and before any endpoint. */
  constructor(member: Member, clearing: Clearing, storage: Storage) {
    this.#member = member;
    this.#clearing = clearing;
    this.#storage = storage;
    member.users.add(this);
    this.opened = Promise.race([member.reached(), this.#previewed.promise]);
  }

  get isCold(): boolean {
    return this.isStarting && this.#preview?.isEmpty === true;
  }

  get needsDownload(): boolean {
    return this.#preview?.needsDownload === true;
  }

  get values(): StringValues | undefined {
    return this.#preview?.summary?.values;
  }

  watch(keys: readonly string[], listener: () => void): () => void {
    this.#member.summaryKeys = keys;
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  runEarly(args: Args): Promise<Reply> | undefined {
    const { place } = this.#member;
    return place && !this.#hasCode ? runDirectly(this.#member, place, [args]).then(([reply]) => reply!) : undefined;
  }

  codeArrived(): void {
    this.#hasCode = true;
    if (this.#member.place) this.#start();
  }

  #start(): void {
    this.isStarting = false;
    this.#started.resolve();
  }

  replace(seed: StringValues): Replacing {
    if (this.replacing) return this.replacing.then(() => "changed");
    return (this.replacing = this.#replace(seed).finally(() => (this.replacing = undefined)));
  }

  async #replace(seed: StringValues): Replacing {
    const { generation, summary } = this.#preview ?? {};
    if (!summary || !fits(seed)) return "unavailable";
    if (this.#clearing.isWiping) return this.#clearing.wipeKnown().then(() => "changed");
    const erasure = { id: newId(), only: generation!.id, expected: summary, seed };
    try {
      const erased = await eraseShared(this.#member, this.#storage, erasure);
      this.#member.erased(erased);
      if (erased.generation.id === erasure.id) return "replaced";
    } catch (error) {
      if (!(error instanceof StorageTakenError)) throw error;
      // Tabs reach a session's deadline together, and must not keep interrupting each other.
      await unthrottledSleep(SILENCE * (1 + Math.random()));
    }
    // The next leader provides a current preview, unless the erasure has.
    if (this.#preview?.summary === summary) this.#preview = undefined;
    return "changed";
  }

  /** Resolves when no replacement is running. Its failure is reported to its caller. */
  async close(): Promise<void> {
    this.#preview = undefined;
    await this.replacing?.catch(() => {});
  }

  erased({ preview }: Erased): void {
    this.previewed(preview);
  }

  previewed(preview: Preview | undefined): void {
    if (!preview) return void (this.#preview = undefined);
    const { generation, summary } = preview;
    const { place, isJoined } = this.#member;
    if (place || !isJoined || JSON.stringify(preview) === JSON.stringify(this.#preview)) return;
    if (!this.#clearing.adopt(generation)) return;
    if (summary?.isSeed) this.#seed = { generation: generation?.id, values: summary.values };
    // A leader may have been lost before it stored the seed. Its summary would deny a session that this tab will restore.
    const lacksSeed = this.#seed && this.#seed.generation === generation?.id && !summary?.isSeed;
    this.#preview = lacksSeed ? { ...preview, summary: undefined } : preview;
    this.#previewed.resolve();
    if (this.values) this.#tellListeners();
  }

  #tellListeners(): void {
    for (const listener of Array.from(this.#listeners)) listener();
  }

  moved(place: Place): void {
    if (this.#hasCode) this.#start();
    this.#preview = undefined;
    void this.#storeSeed(place);
    if (!this.#hasCode) this.#tellListeners();
  }

  async #storeSeed(place: Place): Promise<void> {
    const seed = this.#seed;
    const pairs = seed && seed.generation === place.generation?.id ? Object.entries(seed.values).flat() : [];
    try {
      if (pairs.length > 0) await runDirectly(this.#member, place, [["MSETNX", ...pairs]]);
    } catch (error) {
      // The next leader gets the seed.
      if (this.#member.place !== place || (error as Error).name === "InterruptedError") return;
      warnOnce(`the session could not be stored: ${String(error)}`);
    }
    if (this.#seed === seed) this.#seed = undefined;
  }

  lost(): void {}

  failed(): void {}
}
