// Opens BroadcastChannels.
import { unavailable } from "./unavailable.js";

interface Global {
  Deno?: unknown;
  process?: { getBuiltinModule?(name: string): { BroadcastChannel: new (name: string) => { unref?(): void } } };
}

let placeholder: { unref?(): void } | undefined;

/**
 * Deno frees the resource behind all channels shortly after the last one closes, even if another has been opened by
 * then. That one receives nothing, and posting on it throws "expected i32". So one channel stays open there. It comes
 * from Node's API, which can keep it from holding the process open.
 */
export function openChannel(name: string): BroadcastChannel {
  const { Deno, process } = globalThis as Global;
  const threads = Deno && !placeholder ? process?.getBuiltinModule?.("node:worker_threads") : undefined;
  if (threads && "unref" in threads.BroadcastChannel.prototype)
    (placeholder = new threads.BroadcastChannel("cachelet-tabs")).unref!();
  try {
    return new BroadcastChannel(name);
  } catch (error) {
    throw unavailable("BroadcastChannel", error);
  }
}
