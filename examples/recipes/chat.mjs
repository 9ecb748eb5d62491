// A chat room: who comes late reads the last messages, and nobody misses one between reading and listening.
// Not for messages that must be kept for good: the room forgets the oldest. And where a message may be missed, publish and subscribe cost less.

/**
 * @param {import("cachelet").AsyncClient} db
 * @param {string} [name]
 * @param {{ maxLength?: number, kept?: number }} [options]
 *   `kept` is a deprecated alias of `maxLength`.
 */
export function chatRoom(db, name = "lobby", { kept = 1000, maxLength = kept } = {}) {
  const key = `chat:${name}`;
  const read = (/** @type {[string, string[]][]} */ entries) =>
    entries.map(([id, [, from, , text]]) => ({ id, from, text, at: new Date(Number(id.split("-")[0])) }));
  return {
    /** Says something; answers the message's id. */
    say: (/** @type {string} */ from, /** @type {string} */ text) =>
      db.call("XADD", key, "MAXLEN", "~", maxLength, "*", "from", from, "text", text),
    /** The last messages, oldest first, and then each that comes, until the signal is given. */
    async *listen(/** @type {AbortSignal} */ signal, last = 20) {
      let after = "0";
      let entries = ((await db.xrevrange(key, "+", "-", { count: last })) ?? []).reverse();
      while (true) {
        for (const message of read(entries)) {
          after = message.id;
          yield message;
        }
        if (signal.aborted) return;
        const news = await db.xread({ [key]: after }, { block: 5000, signal }).catch((error) => {
          if (!signal.aborted) throw error;
        });
        entries = news?.[key] ?? [];
      }
    },
  };
}
