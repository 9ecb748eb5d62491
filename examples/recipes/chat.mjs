// A chat room on a stream. A new listener gets the latest messages, and misses none that follow, even after a disconnect.
// The room drops its oldest messages, so it is not an archive. If messages may be lost, pub/sub costs less.
// Needs streams.
import { retryUntilAborted } from "./retry.mjs";

/**
 * @param {import("cachelet").AsyncClient} db
 * @param {string} [name]
 * @param {{ maxLength?: number }} [options]
 */
export function chatRoom(db, name = "lobby", { maxLength = 1000, ...unknown } = {}) {
  for (const option in unknown)
    throw new TypeError(`chatRoom() has no option "${option}". Its only option is maxLength`);
  const key = `chat:${name}`;
  const parse = (/** @type {[string, string[]][]} */ entries) =>
    entries.map(([id, [, from, , text]]) => ({ id, from, text, at: new Date(Number(id.split("-")[0])) }));
  return {
    /** Posts a message and returns its ID. After an InterruptedError, the message may have been posted. */
    say: (/** @type {string} */ from, /** @type {string} */ text) =>
      db.call("XADD", key, "MAXLEN", "~", maxLength, "*", "from", from, "text", text),
    /** Yields the `last` messages, oldest first, and then each new one until `signal` aborts. */
    async *listen(/** @type {AbortSignal} */ signal, last = 20) {
      // Even without history, the newest message marks where to continue.
      const history = (await retryUntilAborted(() => db.xrevrange(key, "+", "-", { count: last || 1 }), signal)) ?? [];
      let after = history[0]?.[0] ?? "0";
      yield* parse(history.slice(0, last).reverse());
      while (!signal.aborted) {
        const reply = await retryUntilAborted(() => db.xread({ [key]: after }, { block: 5000, signal }), signal);
        for (const message of parse(reply?.[key] ?? [])) {
          after = message.id;
          yield message;
        }
      }
    },
  };
}
