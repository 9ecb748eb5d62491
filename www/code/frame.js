// @ts-check
// Starts a worker for untrusted code. It needs no HTTP headers, so it works on any static host.
//
// - The sandboxed frame has an opaque origin, so the worker cannot reach the page, its storage or its caches.
// - A worker from a blob inherits the frame's content security policy, which allows no network requests.
// - A worker cannot navigate or use WebRTC, and can be terminated in an endless loop.

const POLICY = "default-src 'none'; script-src 'unsafe-inline' 'unsafe-eval'; worker-src blob:";
const DOCUMENT = `<!doctype html><meta http-equiv="Content-Security-Policy" content="${POLICY}"><script>
onmessage = ({ source, data, ports }) => {
  if (source !== parent) return;
  onmessage = null;
  window.worker = new Worker(URL.createObjectURL(new Blob([data], { type: "text/javascript" })));
  worker.postMessage(null, ports);
  onpagehide = () => worker.terminate();
};
</script>`;

/**
 * @param {string} script The bundle of worker.js.
 * @returns {import("./sandbox.js").Thread}
 */
export function startIsolatedWorker(script) {
  const { port1, port2 } = new MessageChannel();
  const frame = document.createElement("iframe");
  frame.sandbox.add("allow-scripts");
  frame.hidden = true;
  frame.srcdoc = DOCUMENT;
  frame.addEventListener("load", () => frame.contentWindow?.postMessage(script, "*", [port2]), { once: true });
  document.body.append(frame);
  return { port: port1, terminate: () => frame.remove() };
}
