// A leaderboard on a sorted set, for any number of players.
// Players with equal scores are ordered by name. To order them by time instead, add a fraction to the score.

/** @param {import("cachelet").AsyncClient} db */
export function leaderboard(db, key = "leaderboard") {
  const named = (/** @type {[string, number][]} */ entries, first = 0) =>
    entries.map(([player, score], at) => ({ place: first + at + 1, player, score }));
  return {
    /** Adds points and returns the player's score. After an InterruptedError, they may have been added. */
    add: async (/** @type {string} */ player, /** @type {number} */ points) =>
      Number(await db.zincrby(key, points, player)),
    /** Returns the best players, starting with the first place. */
    top: async (count = 10) => named(await db.zrange(key, 0, count - 1, { rev: true, withscores: true })),
    /** Returns a player and those ranked just above and below, or [] if the player has no score. */
    async around(/** @type {string} */ player, neighbours = 2) {
      const place = await db.zrevrank(key, player);
      if (place === null) return [];
      const first = Math.max(place - neighbours, 0);
      return named(await db.zrange(key, first, place + neighbours, { rev: true, withscores: true }), first);
    },
  };
}
