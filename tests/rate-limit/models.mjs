// Models of the algorithms, for a limit of LIMIT per WINDOW milliseconds.
export const LIMIT = 70;
export const WINDOW = 6_000;
export const usedSince = (history, time) => history.reduce((sum, { at, cost }) => sum + (at > time ? cost : 0), 0);

/** Each model returns the lowest and the highest quota that may be in use, given the allowed requests. */
export const MODELS = {
  "sliding-window": (history, now) => [WINDOW, WINDOW + WINDOW / 60].map((age) => usedSince(history, now - age)),
  "fixed-window"(history, now) {
    const began = history.reduce((time, { at }) => (at >= time + WINDOW ? at : time), 0);
    return Array(2).fill(now < began + WINDOW ? usedSince(history, began - 1) : 0);
  },
  "token-bucket"(history, now) {
    const fullAt = history.reduce((time, { at, cost }) => Math.max(time, at * LIMIT) + cost * WINDOW, 0);
    return Array(2).fill(Math.max(Math.ceil((fullAt - now * LIMIT) / WINDOW), 0));
  },
};
