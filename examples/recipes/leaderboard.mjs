// A leaderboard: places come from the scores, however many players there are.
// Not where equal scores must share a place, or order by time: ties go by name here. Add a fraction to the score for that.

/** @param {import("cachelet").AsyncClient} db */
export function leaderboard(db, key = "leaderboard") {
  const named = (/** @type {[string, number][]} */ entries, first = 0) =>
    entries.map(([player, score], at) => ({ place: first + at + 1, player, score }));
  return {
    /** Adds points; answers the player's score. */
    add: async (/** @type {string} */ player, /** @type {number} */ points) =>
      Number(await db.zincrby(key, points, player)),
    /** The best, from the first place on. */
    top: async (count = 10) => named(await db.zrange(key, 0, count - 1, { rev: true, withscores: true })),
    /** A player among the neighbours above and below; empty for one who has no score. */
    async around(/** @type {string} */ player, neighbours = 2) {
      const place = await db.zrevrank(key, player);
      if (place === null) return [];
      const first = Math.max(place - neighbours, 0);
      return named(await db.zrange(key, first, place + neighbours, { rev: true, withscores: true }), first);
    },
  };
}
