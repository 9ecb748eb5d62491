// @ts-check
// The entry point of the worker that frame.js starts.
import { reportUncaught, serve } from "./runtime.js";

// These would let code flood the frame with messages or threads.
Object.assign(globalThis, { postMessage: undefined, Worker: undefined });

addEventListener("unhandledrejection", (event) => {
  event.preventDefault();
  reportUncaught(event.reason);
});
addEventListener("error", (event) => {
  event.preventDefault();
  reportUncaught(event.error);
});
addEventListener("message", ({ ports }) => serve(ports[0]), { once: true });
