// @ts-check
// The page's end of the protocol with one worker. It does not rely on the worker to respect the limits.
import { MAX_LOG_LENGTH, MAX_LOG_LINES, MAX_TURN_MESSAGES } from "./protocol.js";

/** @import { Input, Output } from "./protocol.js" */
/** @typedef {{ port: MessagePort, terminate: () => void }} Thread */

/** How long code may compute without awaiting anything, in real time. */
const TURN_TIMEOUT_MS = 20_000;

/** The message when the user stops a run. */
export const STOPPED = "Stopped.";

/** The code exceeded a limit or left an error uncaught, which ended its worker. */
export class CodeError extends Error {}

export class Sandbox {
  /** Whether the code waits for a reply or has a subscription. */
  isWaiting = false;
  /** Called when the worker is terminated. */
  onStop = () => {};
  /** @type {{ resolve: (outputs: Output[]) => void, reject: (error: Error) => void } | undefined} */
  #turn;
  /** @type {Output[]} */
  #outputs = [];
  /** @type {Error | undefined} */
  #stopReason;
  #thread;

  /**
   * @param {Thread} thread
   * @param {(text: string) => void} onLog
   */
  constructor(thread, onLog) {
    this.#thread = thread;
    let logLines = 0;
    thread.port.onmessage = (/** @type {MessageEvent<Output>} */ { data }) => {
      if (data?.type === "log" && ++logLines <= MAX_LOG_LINES) onLog(String(data.text).slice(0, MAX_LOG_LENGTH));
      else if (data?.type === "fail") this.stop(String(data.text).slice(0, MAX_LOG_LENGTH));
      else if (data?.type === "idle" && this.#turn) {
        this.isWaiting = data.isWaiting;
        this.#turn.resolve(this.#outputs.splice(0));
      } else if (this.#outputs.push(data) > MAX_TURN_MESSAGES) this.stop("Stopped: too many messages at once.");
    };
  }

  /**
   * Delivers inputs, and resolves to everything that the code does before it is idle again.
   * @param {Input[]} inputs
   * @param {number} now The result of Date.now() in the worker.
   * @returns {Promise<Output[]>}
   */
  async exchange(inputs, now) {
    if (this.#stopReason) throw this.#stopReason;
    const timer = setTimeout(
      () => this.stop(`Stopped: the code was busy for ${TURN_TIMEOUT_MS / 1000} seconds. Look for an endless loop.`),
      TURN_TIMEOUT_MS,
    );
    try {
      this.#thread.port.postMessage({ inputs, now });
      return await new Promise((resolve, reject) => (this.#turn = { resolve, reject }));
    } finally {
      clearTimeout(timer);
      this.#turn = undefined;
    }
  }

  /**
   * Terminates the worker. The current exchange and all later ones fail.
   * @param {string} [reason] The fault of the code, if it was not the user who stopped it.
   */
  stop(reason) {
    if (this.#stopReason) return;
    this.#stopReason = reason === undefined ? new Error(STOPPED) : new CodeError(reason);
    this.#thread.port.onmessage = null;
    this.#thread.port.close();
    this.#thread.terminate();
    this.#turn?.reject(this.#stopReason);
    this.onStop();
  }
}
