// An in-memory Cache API. It never expires a response, so that tests do not depend on expiration for correctness.
export class FakeCaches {
  /** @type {Map<string, Uint8Array>} By URL. */
  bodies = new Map();
  /** @type {string[]} The methods that were called. */
  operations = [];
  /** Replaces an operation, and may use `run` to perform it. */
  intercept = (run, _method) => run();

  async open() {
    const { bodies } = this;
    const perform = async (method, run) => {
      this.operations.push(method);
      return this.intercept(run, method);
    };
    return {
      match: (url) => perform("match", () => bodies.get(url) && new Response(bodies.get(url))),
      delete: (url) => perform("delete", () => bodies.delete(url)),
      async put(url, response) {
        const body = new Uint8Array(await response.arrayBuffer());
        await perform("put", () => bodies.set(url, body));
      },
    };
  }
}

/** Waits for the promises that were passed to `waitUntil()`, including those that they add. */
export async function drain(background) {
  while (background.length > 0) await background.shift();
}
