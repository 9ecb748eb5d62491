// What was sent to a place that is gone, and has no reply: may it be sent again?
import { isMarked } from "../client/marks.js";
import type { Arg, Reply } from "../resp/codec.js";
import type { Place } from "./place.js";
import type { Loss } from "./protocol.js";

/** A command's name, as it is compared. */
export const nameOf = (args: readonly Arg[]): string => String(args[0]).toUpperCase();

/** What a command does, as far as it matters when it is sent twice: asked of the engine, once for each name. */
const kinds = new Map<string, "reads" | "writes" | "other">();

/** Whether commands without a reply may be sent again: see {@link InterruptedError}. */
export async function mayRepeat(
  commands: readonly (readonly Arg[])[],
  number: number,
  loss: Loss | undefined,
  place: Place,
): Promise<boolean> {
  // They had not come.
  if (loss && number > loss.taken) return true;
  const wanted = [...new Set(commands.filter((args) => !isMarked(args, "repeats")).map(nameOf))];
  const unknown = wanted.filter((name) => !kinds.has(name));
  if (unknown.length > 0) {
    const session = place.session(() => {});
    const [infos] = (await session.perform([["COMMAND", "INFO", ...unknown]], false, false).done) ?? [];
    session.close();
    unknown.forEach((name, index) => {
      const info = (infos as Reply[] | undefined)?.[index];
      const flags = Array.isArray(info) && Array.isArray(info[2]) ? info[2] : [];
      kinds.set(name, flags.includes("readonly") ? "reads" : flags.includes("write") ? "writes" : "other");
    });
  }
  // What writes is not in what was read back.
  const isOut = number > place.most && !loss?.away;
  return wanted.every((name) => kinds.get(name) === "reads" || (isOut && kinds.get(name) === "writes"));
}
