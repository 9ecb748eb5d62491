// @ts-check
// Runs worker.mjs in workerd. The Worker and its objects share an isolate, whose heap the inspector reports.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { fetch } from "miniflare";
import { freePort } from "../../js/ports.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";

const OPERATIONS_PER_REQUEST = 100;

/**
 * Takes a heap snapshot, which collects garbage, and adds up its objects without compiled code.
 * @param {number} port
 */
async function heapSize(port) {
  const { webSocket } = await fetch(`http://127.0.0.1:${port}/core:user:`, { headers: { upgrade: "websocket" } });
  assert(webSocket, "the inspector refused the connection");
  let json = "";
  await new Promise((resolve) => {
    webSocket.addEventListener("message", ({ data }) => {
      const { id, method, params } = JSON.parse(String(data));
      if (method === "HeapProfiler.addHeapSnapshotChunk") json += params.chunk;
      else if (id === 1) resolve(undefined);
    });
    webSocket.accept();
    webSocket.send(JSON.stringify({ id: 1, method: "HeapProfiler.takeHeapSnapshot" }));
  });
  webSocket.close();
  const { snapshot, nodes } = JSON.parse(json);
  const { node_fields: fields, node_types: types } = snapshot.meta;
  const [type, size] = [fields.indexOf("type"), fields.indexOf("self_size")];
  let total = 0;
  for (let at = 0; at < nodes.length; at += fields.length) {
    // Native nodes include the wasm memory, which is measured separately.
    if (!["code", "native"].includes(types[type][nodes[at + type]])) total += nodes[at + size];
  }
  return total;
}

/** @returns {Promise<import("./growth.mjs").Subject>} */
export async function startInWorkerd() {
  const entry = JSON.stringify(fileURLToPath(new URL("worker.mjs", import.meta.url)));
  const inspectorPort = await freePort();
  const miniflare = startWorker(await bundleWorker(`export { Cache, default } from ${entry};`), {
    durableObjects: { CACHE: { className: "Cache", unsafePreventEviction: true } },
    inspectorPort,
  });
  /** @param {import("miniflare").RequestInit} [init] */
  const request = async (init) => {
    const response = await miniflare.dispatchFetch("http://localhost/", init);
    const body = await response.text();
    assert(response.ok, body);
    return JSON.parse(body);
  };
  let [peak, firstId] = [0, ""];
  return {
    async run(first, end) {
      for (let from = first; from < end; from += OPERATIONS_PER_REQUEST) {
        const to = Math.min(from + OPERATIONS_PER_REQUEST, end);
        const { id, store } = await request({ method: "POST", body: JSON.stringify({ from, to }) });
        assert.equal(id, (firstId ||= id), "the object restarted");
        peak = Math.max(peak, store);
      }
    },
    async measure() {
      const { limit, ...sizes } = await request();
      assert(peak <= limit, `the store grew to ${peak} bytes for ${sizes.store} bytes of data`);
      return { ...sizes, heap: await heapSize(inspectorPort) };
    },
    storePeak: () => peak,
    close: () => miniflare.dispose(),
  };
}
