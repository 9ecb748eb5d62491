// Helpers for the tests of cachelet/hono.

/** Starts a request. `finish()` reads the body and waits for the middleware's background work. */
export async function start(app, url, headers = {}, init = {}) {
  const background = [];
  const context = { waitUntil: (work) => background.push(work) };
  const response = await app.request(url, { headers, ...init }, {}, context);
  async function finish() {
    const text = await response.text();
    while (background.length > 0) await background.shift();
    const cookie = response.headers.get("set-cookie")?.split(";")[0];
    return { text, cookie, status: response.status, headers: Object.fromEntries(response.headers) };
  }
  return { response, finish };
}

export const send = async (...args) => (await start(...args)).finish();

/** A response whose body is the string that `produce` resolves to. Unlike with Hono's `stream()`, an error aborts it. */
export const streamed = (c, produce) =>
  c.body(
    new ReadableStream({
      async start(controller) {
        controller.enqueue(new TextEncoder().encode(await produce()));
        controller.close();
      },
    }),
  );

/** Pauses a handler at `await gate.pass()`. `reached` resolves when it is there, and `open()` lets it continue. */
export function createGate() {
  const gate = {};
  const opened = new Promise((resolve) => (gate.open = resolve));
  gate.reached = new Promise((resolve) => (gate.pass = () => (resolve(), opened)));
  return gate;
}
