// Puts Cachelet in front of the application's alarm(), so that it runs only for the application's own alarm.
//
// workerd looks up `alarm` once, as soon as the constructor has returned. By then, an accessor on the instance must have
// wrapped the subclass's method, or a function that was assigned later, as instrumentation libraries do. A class field
// replaces that accessor, and nothing can run in between, so it is refused.
import type { AlarmInfo, Alarms } from "./alarms.js";

type Handler = (info?: unknown) => Promise<void>;

export class AlarmHandler {
  readonly #object: object;
  readonly #alarms: Alarms;
  /** The application's handler behind its wrapper, if it has one. */
  #wrapped: Handler | undefined;

  /** `inherited` is the alarm() of CacheletObject. */
  constructor(object: { alarm: Handler }, inherited: Handler, alarms: Alarms) {
    this.#object = object;
    this.#alarms = alarms;
    const set = (handler: Handler) => void (this.#wrapped = handler === inherited ? undefined : this.#wrap(handler));
    set(object.alarm);
    Object.defineProperty(object, "alarm", { get: () => this.#wrapped ?? inherited, set, configurable: true });
  }

  /** Whether the application has its own alarm(). */
  get exists(): boolean {
    return this.#wrapped !== undefined;
  }

  /** Throws if a class field has replaced the accessor. */
  check(): void {
    if (Object.getOwnPropertyDescriptor(this.#object, "alarm")?.get) return;
    throw new TypeError(
      "alarm is a class field, so it would also run for Cachelet's alarms. Declare it as a method: async alarm() { … }",
    );
  }

  /** Only Cloudflare passes `info`. A direct call, as by Vitest's `runDurableObjectAlarm()`, always runs the handler. */
  #wrap(handler: Handler): Handler {
    return (info) => {
      const run = () => handler.call(this.#object, info);
      // An assigned function may call the wrapper that it has replaced.
      return info === undefined || this.#alarms.isHandling ? run() : this.#alarms.handle(run, info as AlarmInfo);
    };
  }
}
