// The JavaScript that is of no use without the engine. It is part of deferred-code.ts.
import type { OpenOptions } from "../client/open.js";
import { openUnchecked } from "../client/open-unchecked.js";
import { openReplica } from "../client/replica.js";
import { EarlyReads } from "./early-reads.js";
import { HeldOutputs, lastEffect } from "./held-outputs.js";
import { Host } from "./host.js";
import { LocalPlace } from "./local-place.js";

// With a dynamic import, bundlers would move the shared modules to a third chunk, whose download cannot be retried.
const openDatabase = (module: WebAssembly.Module, options: OpenOptions) =>
  openUnchecked(module, options, async () => ({ openReplica }));

export const leaderCode = { openDatabase, EarlyReads, HeldOutputs, Host, LocalPlace, lastEffect };

/** Everything that a tab needs in order to lead. */
export interface Engine {
  readonly module: WebAssembly.Module;
  readonly code: typeof leaderCode;
}
