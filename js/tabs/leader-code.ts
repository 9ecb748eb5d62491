// The JavaScript that is of no use without the engine. openSharedLazy() downloads the two in parallel, so other modules
// of a tab import only its types. Nothing that signing out needs belongs here.
import { openUnchecked } from "../client/open.js";
import { EarlyReads } from "./early-reads.js";
import { Host } from "./host.js";
import { LocalPlace } from "./local-place.js";

export const leaderCode = { openUnchecked, EarlyReads, Host, LocalPlace };

/** Everything that a tab needs in order to lead. */
export interface Engine {
  readonly module: WebAssembly.Module;
  readonly code: typeof leaderCode;
}
