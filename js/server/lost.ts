// Reports the loss of an engine, whatever it was doing when it trapped.
import type { Instance } from "../database/instance.js";
import { EngineLostError } from "../errors/index.js";

/**
 * Calls `report` if the engine traps. A listener sees only the traps that its own clients cause, and none from a master,
 * another node or a timer. Returns a function that stops watching.
 */
export function watchEngine(instance: Instance, report: (error: EngineLostError) => void): () => void {
  const onClosing = () => {
    try {
      instance.door.nextTick();
    } catch (error) {
      // Only a trap sets a timer, so an ordinary close() leaves none behind. The call that trapped must unwind first.
      if (error instanceof EngineLostError) setTimeout(() => report(error));
    }
  };
  instance.closing.add(onClosing);
  return () => void instance.closing.delete(onClosing);
}

/** Wraps a callback so that it gets the loss of the engine once, however many places notice it. Other errors pass. */
export function reportingOnce(report: (error: unknown) => void): (error: unknown) => void {
  let isReported = false;
  return (error) => {
    if (error instanceof EngineLostError) {
      if (isReported) return;
      isReported = true;
    }
    report(error);
  };
}
