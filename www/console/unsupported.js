// @ts-check
// Recognises the commands of Redis 8 that are outside Cachelet's scope, so that they are not mistaken for typing errors.

/** @type {[RegExp, string][]} */
const FEATURES = [
  [/^_?ft\./i, "search"],
  [/^ts\./i, "time series"],
  [/^(?:bf|cf|cms|topk|tdigest)\./i, "probabilistic types"],
  [/^v(?:add|card|dim|emb|[gs]etattr|info|ismember|links|randmember|range|rem|sim)$/i, "vector sets"],
  [/^ar(?:count|(?:del|get)(?:range)?|grep|info|insert|lastitems|len|m[gs]et|next|op|ring|scan|seek|set)$/i, "arrays"],
];

/**
 * @param {string} error The text of an error reply.
 * @returns {string | undefined} An explanation, if the error is about such a command.
 */
export function explainUnsupported(error) {
  const name = /\bERR unknown command '([^']*)'/.exec(error)?.[1] ?? "";
  const feature = FEATURES.find(([pattern]) => pattern.test(name))?.[1];
  return feature && `Cachelet does not support ${feature}. Use Redis 8 for ${name.toUpperCase()}.`;
}
