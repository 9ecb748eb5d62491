// Compares replies by the oracle's table of differences, adjusted for a manual clock and for restarts.
import { Parted, same } from "../js/oracle/compare.mjs";
import { excerpt, Failure } from "./failure.mjs";

/** The oracle allows for two clocks, but here there is only one. */
const TIMES = /^h?p?(?:ttl|expiretime)$/;

/** These describe how one instance stores or has used a key, which depends on its history and eviction policy. */
const PER_INSTANCE = /^(?:object\||json\.debug\||dump(?:part|upto)$)/;
const PER_INSTANCE_FIELDS =
  /^(?:radix-tree-(?:keys|nodes)|idle|inactive|(?:seen|active)-time|iids-(?:added|duplicates))$/;

/** A stream reply without idle times, delivery times and per-instance fields, or without any integer. */
function streamText({ items, text, type }, keepsIntegers) {
  if (!items) return type === ":" && (!keepsIntegers || text.length > 13) ? ":" : text;
  const kept = items.filter((_, at) => !PER_INSTANCE_FIELDS.test(items[at - 1]?.body ?? ""));
  return `${type}[${kept.map((item) => streamText(item, keepsIntegers))}]`;
}

/** A ZSCAN reply in any order, with numeric scores. Redis prints 17 digits once SORT has converted a small sorted set. */
function scoresText({ items: [cursor, page] }) {
  const pairs = page.items.flatMap(({ body }, at) =>
    at % 2 ? `${page.items[at - 1].body} ${Number(body) || body}` : [],
  );
  return [cursor.body, ...pairs.sort()].join();
}

/** When memory is short, an error quotes only the start of a very long argument. */
const isShortenedError = (a, b) =>
  a.type === "-" && b.text.length > 16 << 10 && a.text.length > 128 && b.text.startsWith(a.text.slice(0, 128));

function isSameFrame(a, b, name, argv, { isReloaded }) {
  if (a.text === b.text || isShortenedError(a, b)) return true;
  if (TIMES.test(name)) return false;
  if (PER_INSTANCE.test(name)) return true;
  if (isReloaded && /^(?:xinfo\|(?:stream|consumers)|xreadgroup)$/.test(name)) {
    const keepsIntegers = name !== "xreadgroup";
    return streamText(a, keepsIntegers) === streamText(b, keepsIntegers);
  }
  return same(a, b, name, argv) || (name === "zscan" && !!a.items && !!b.items && scoresText(a) === scoresText(b));
}

/** The first pair of frames that differ, with the index of their command. */
function firstDifference(request, actual, expected, history) {
  const { form, names, commands } = request;
  for (const [at, reply] of actual.entries()) {
    if (reply.text === expected[at].text) continue;
    const [a, b] = [reply.frame, expected[at].frame];
    const holdsAll = form !== "plain" && at === actual.length - 1;
    if (holdsAll && (!a.items || a.items.length !== b.items?.length)) return { a, b, index: 0 };
    const index = form === "multi" ? Math.max(0, at - 1) : at;
    const pairs = holdsAll ? a.items.map((item, index) => ({ a: item, b: b.items[index], index })) : [{ a, b, index }];
    const found = pairs.find(({ a, b, index }) => !isSameFrame(a, b, names[index], commands[index], history));
    if (found) return found;
  }
  return undefined;
}

/**
 * Returns "same", or "parted" if a known difference has left the two sides with different data, or a Failure.
 * `history` says whether `actual` comes from a database that was reloaded.
 */
export function compareReplies(what, request, actual, expected, history = {}) {
  try {
    const difference = firstDifference(request, actual, expected, history);
    if (!difference) return "same";
    const { a, b, index } = difference;
    let at = 0;
    while (at < a.text.length && a.text[at] === b.text[at]) at++;
    const from = at < 200 ? 0 : at - 100;
    const message = `From byte ${from}: ${excerpt(a.text.slice(from))}\ninstead of ${excerpt(b.text.slice(from))}`;
    return new Failure(`${what}: ${request.names[index].toUpperCase()}`, message);
  } catch (error) {
    if (error instanceof Parted) return "parted";
    throw error;
  }
}
