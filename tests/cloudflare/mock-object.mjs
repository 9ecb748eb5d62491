// A Durable Object namespace for Node, backed by an in-process engine. Tests can count, delay and fail its calls.
import { cacheletClient } from "../../dist/cloudflare/client.js";
import { open } from "../../dist/platform/node.js";
import { concat } from "../../dist/resp/codec.js";

/**
 * `calls` lists the commands of each call. `intercept(run, commands)` replaces a call, and may use `run` to execute it.
 * @param {import("node:test").TestContext} t
 */
export async function mockObject(t) {
  const db = await open();
  t.after(() => db.close());
  const { instance } = db;
  const { door } = instance;
  const run = (commands, database) => {
    const session = door.open(true);
    try {
      const replies = [["SELECT", database], ...commands].map((args) => door.callRaw(session, args));
      return concat(replies.slice(1));
    } finally {
      door.end(session);
    }
  };
  const stub = {
    async execute(commands, database) {
      object.calls.push(commands);
      return object.intercept(() => run(commands, database), commands);
    },
    async durable() {
      object.calls.push("durable");
    },
    attach(write, ended) {
      const session = instance.connect({ write: (bytes) => (write(bytes), true), close: ended }, { internal: true });
      return { receive: async (bytes) => session.receive(bytes), close: async () => session.close() };
    },
  };
  const id = crypto.randomUUID();
  const object = {
    db,
    calls: [],
    intercept: (execute) => execute(),
    /** Intercepts only the next call. */
    once(intercept) {
      const previous = object.intercept;
      object.intercept = (...call) => ((object.intercept = previous), intercept(...call));
    },
    /** Withholds the next call's reply, or with `before` the call itself, until the returned function is called. */
    hold({ before = false } = {}) {
      let release;
      const released = new Promise((resolve) => (release = resolve));
      object.once(async (execute) => {
        const reply = before ? undefined : execute();
        await released;
        return reply ?? execute();
      });
      return release;
    },
    namespace: { idFromName: () => id, get: () => stub },
    client: (options) => cacheletClient(object.namespace, "name", options),
  };
  return object;
}

/** An error with the properties that Cloudflare sets. */
export const platformError = (properties) => Object.assign(new Error("from the platform"), properties);

/** The value of each promise, or the code or name of its error. */
export const outcomes = async (...promises) =>
  (await Promise.allSettled(promises)).map(({ value, reason }) => (reason ? (reason.code ?? reason.name) : value));
