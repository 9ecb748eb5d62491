// Opens the sessions for blocking commands and subscriptions on an engine in this thread.
import type { Instance } from "../database/instance.js";
import { waitersOf } from "../database/waiters.js";
import { ClosedError, EngineLostError } from "../errors/index.js";
import { MAX_TIMER_MS, timer } from "../timing/timers.js";
import type { Sessions } from "./subscription.js";

/** The sessions of an engine in this program. */
export function sessionsOf(instance: Instance): Sessions {
  return {
    isForRequests: instance.isForRequests,
    connect(transport) {
      const connection = instance.connect(transport, { internal: true });
      instance.onClientSession?.(connection.id!);
      if (instance.isForRequests) instance.door.rarely((engine) => engine.set_asking(connection.id!));
      return connection;
    },
    hasOutput: ({ id }) => !instance.closed && instance.door.output(id!, 1).length > 0,
    whyEnded() {
      if (!instance.closed) return new ClosedError("this session");
      try {
        instance.door.nextTick();
      } catch (error) {
        if (error instanceof EngineLostError) return error;
      }
      return undefined;
    },
    attend(waiter) {
      if (waiter && instance.isForRequests) return waitersOf(instance).attend(waiter);
      let callOff: (() => void) | undefined;
      let isOver = false;
      const arm = () => {
        if (isOver || instance.closed) return;
        const at = instance.door.nextTick();
        const pass = () => {
          if (!instance.closed) instance.tick();
          arm();
        };
        try {
          // Also without a deadline: Workers cancel a request that waits for nothing of their own.
          callOff = timer(pass, at < 0 ? MAX_TIMER_MS : Math.min(Math.max(at - Date.now(), 1), MAX_TIMER_MS));
        } catch {
          // Outside of a request Workers have no timers.
        }
      };
      arm();
      return () => {
        isOver = true;
        callOff?.();
      };
    },
  };
}
