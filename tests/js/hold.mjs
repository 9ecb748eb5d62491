// Blocks the thread of a page or worker until the test releases it, to simulate a tab that hangs.
//
// In Chromium the thread makes a synchronous request, and the test decides when to respond. Other browsers may deliver
// events during such a request, so there the thread spins for a fixed time instead.
import { name } from "./browser.mjs";
import { sleep, until } from "../support/wait.mjs";

const usesRequest = name === "chromium";
const responses = [];

function request() {
  const request = new globalThis.XMLHttpRequest();
  request.open("POST", "/hold", false);
  request.send();
}

function spin(ms) {
  for (const end = performance.now() + ms; performance.now() < end;);
}

/** The source of `hold(fallbackMs)`, to embed in the script of a page or worker. */
export const holdSource = String(usesRequest ? request : spin);

/** The server's handler for `/hold`. */
export const serveHold = (response) => void responses.push(response);

/** Waits until a thread has called `hold()`, runs `work`, and releases the thread. */
export async function whileHeld(work) {
  const response = await (usesRequest ? until("a thread is blocked", () => responses.shift()) : sleep(50));
  try {
    return await work();
  } finally {
    response?.end();
  }
}
