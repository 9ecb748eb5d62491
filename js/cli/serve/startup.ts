// The types that finding and converting a starting server's data share.
import type { Door } from "../../engine/door.js";
import type { HostSettings } from "../options.js";
import type { WorkerDirectory } from "../transfer/layout.js";
import type { Say } from "./log.js";
import type { Parameter } from "./redis-data.js";

/** Data that a server could load. */
export type Source =
  | { kind: "single"; path: string }
  | { kind: "workers"; path: string; workers: WorkerDirectory[] }
  | { kind: "redis"; path: string };

/** A server that has read its options. `door` is its engine. */
export interface Startup {
  module: WebAssembly.Module;
  door: Door;
  parameter: Parameter;
  settings: HostSettings;
  say: Say;
}
