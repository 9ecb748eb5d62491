// The `ratelimitPrefix` option: adds hash tags to the keys of @upstash/ratelimit, so that keys used together share a slot.
//
//   prefix:alice:5812        prefix:{alice}:5812               a window
//   prefix:alice             prefix:{alice}                    a token bucket
//   prefix:alice:*           prefix:{alice}:*                  the SCAN pattern of resetUsedTokens()
//   prefix:/a?b:5812         prefix:{/ab}/a?b:5812             a tag omits braces and glob characters
//   prefix:denyList:all      prefix:{denyList}denyList:all     the deny list's keys share one tag
//
// Stored keys have these names, so the rules must never change. Engines and migrations see ordinary hash tags.
import { word } from "../../client/marks.js";
import { keysOf } from "../../client/scatter.js";
import { isBytes } from "../../resp/bytes.js";
import type { Arg } from "../../resp/codec.js";

type Args = readonly Arg[];

/** The library escapes glob characters in patterns. Without them, a pattern has the same tag as the keys it matches. */
const NOT_IN_TAG = /[*?[\]\\{}]/g;
const HAS_TAG = /^[^{]*\{[^*?[\]\\}]+\}/;
/** A window number, or the end of a pattern. */
const WINDOW = /:[\d*?[\]\\]*$/;
export const DENY_LIST_KEY = /:(?:denyList:all|denyList:ipDenyList|ipDenyListStatus)$/;

export const isScript = (args: Args): boolean => /^eval(?:sha)?(?:_ro)?$/.test(word(args[0]));

export function checkPrefix(prefix: unknown): void {
  if (typeof prefix !== "string" || !/^[ -~]*[!-9;-~]$/.test(prefix) || prefix.search(NOT_IN_TAG) >= 0)
    throw new TypeError(
      `invalid ratelimitPrefix ${JSON.stringify(prefix)}: it must be ASCII text without braces, glob characters or a trailing colon, such as "@upstash/ratelimit"`,
    );
}

/** The name under which a key is stored. Applying it twice changes nothing. */
export function taggedKey(prefix: string, key: string): string {
  if (!key.startsWith(`${prefix}:`) || HAS_TAG.test(key)) return key;
  const rest = key.slice(prefix.length + 1);
  if (DENY_LIST_KEY.test(key)) return `${prefix}:{denyList}${rest}`;
  const identifier = rest.replace(WINDOW, "");
  const tag = identifier.replace(NOT_IN_TAG, "") || "_";
  return `${prefix}:{${tag}}${tag === identifier ? rest.slice(tag.length) : rest}`;
}

function taggedArg(prefix: string, arg: Arg): Arg {
  if (typeof arg === "string") return taggedKey(prefix, arg);
  if (!isBytes(arg) || arg[prefix.length] !== 0x3a) return arg;
  // One character per byte, because a key need not be valid UTF-8.
  const key = taggedKey(prefix, Array.from(arg, (byte) => String.fromCharCode(byte)).join(""));
  return Uint8Array.from(key, (character) => character.charCodeAt(0));
}

/** A command with the stored names of its keys. */
export function taggedCommand(prefix: string, args: Args): Args {
  // Channels are routed like keys, but subscribers must see their names unchanged.
  if (word(args[0]).includes("pub")) return args;
  const tagged = [...args];
  // CLUSTER KEYSLOT declares no key, but must report the slot in which its argument is stored.
  const isKeySlot = args.length === 3 && word(args[0]) === "cluster" && word(args[1]) === "keyslot";
  for (const at of isKeySlot ? [2] : keysOf(args)) tagged[at] = taggedArg(prefix, args[at]!);
  // resetUsedTokens() passes a pattern as its key, and the start of the matching keys as its argument.
  const [, , , pattern, start] = args;
  const isReset = typeof pattern === "string" && pattern.endsWith(":*") && tagged[3] !== pattern && isScript(args);
  if (isReset && typeof start === "string" && start.endsWith(":")) tagged[4] = taggedKey(prefix, start);
  return tagged;
}
