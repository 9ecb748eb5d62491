// Starts a Worker that uses metered-object.mjs.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after } from "node:test";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

/**
 * Tracks the pending timers, and lets the clock skip ahead. A timer is postponed while `clock.postpones(delay)` is true.
 * It runs before the package captures these functions.
 */
export const PRELUDE = `
globalThis.clock = { offset: 0 };
globalThis.timers = new Map();
{
  const { setTimeout, clearTimeout } = globalThis;
  const { now } = Date;
  Date.now = () => now() + clock.offset;
  globalThis.setTimeout = (work, delay) => {
    const fire = () => {
      if (clock.postpones?.(delay)) setTimeout(() => timers.has(id) && fire(), 20);
      else (timers.delete(id), work());
    };
    const id = setTimeout(fire, delay);
    timers.set(id, Date.now() + delay);
    return id;
  };
  globalThis.clearTimeout = (id) => (timers.delete(id), clearTimeout(id));
}
`;

/** `file` is the Worker's module in this directory. Each of its `classes` is bound under its own name. */
export async function startMeteredWorker(file, classes, bindings = {}) {
  const path = JSON.stringify(join(import.meta.dirname, file));
  const bundle = await bundleWorker(`export * from ${path}; export { default } from ${path};`);
  bundle.modules[0].contents = PRELUDE + bundle.modules[0].contents;
  const durableObjects = Object.fromEntries(classes.map((name) => [name, name]));
  const worker = startWorker(bundle, { durableObjects, bindings });
  after(() => worker.dispose());
  return {
    async act(...action) {
      const response = await worker.dispatchFetch("http://worker/", { method: "POST", body: JSON.stringify(action) });
      assert.ok(response.ok, `${action}: ${await response.clone().text()}`);
      return response.json();
    },
    /** Connects a WebSocket to `{ account, binding, name }`, and sends an inline command if one is given. */
    async connect(target, command) {
      const url = `http://worker/?${new URLSearchParams(target)}`;
      const { webSocket } = await worker.dispatchFetch(url, { headers: { upgrade: "websocket" } });
      const socket = { text: "", isClosed: false };
      webSocket.addEventListener("message", ({ data }) => (socket.text += Buffer.from(data)));
      webSocket.addEventListener("close", () => (socket.isClosed = true));
      webSocket.accept();
      if (command) webSocket.send(`${command}\r\n`);
      return socket;
    },
  };
}
