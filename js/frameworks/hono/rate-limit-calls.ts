// Throws if two calls of rateLimit() without a prefix would share a counter.
//
// Separating them automatically would loosen limits. A key that named the route would split one middleware with several
// paths, and one that named the call would differ between isolates and deploys.
//
// A middleware cannot see its application, which may be created twice or for each request. So a call is identified by its
// place in the source, and there are two checks:
//
//   when it is created   Another place has just created one with the same arguments.
//   when it runs         Another call has used this counter, and the two have no route in common. This finds the calls
//                        of a helper function or a loop, and arguments that only look different.
import type { Context } from "hono";
import { ReplyStore, type StoredEntry } from "../../client/core/reply-store.js";
import { soon } from "../../timing/timers.js";
import { currentRoute } from "./routes.js";

/** A call of `rateLimit()`. When an application is created again later, its calls are the same objects. */
export interface Call {
  /** The routes on which it has run. */
  readonly routes: Set<string>;
}

const REMEDY =
  'Give each call its own prefix, such as { prefix: "rate:login:" }. To share the counter, give them the same prefix';

const calls = new Map<string, Call>();

/** The calls of the current tick since a middleware last ran: the place for each signature, and the count for each place. */
let registration: { readonly places: Map<string, string>; readonly counts: Map<string, number> } | undefined;

/** The last call that used each counter. */
const users = /* @__PURE__ */ new ReplyStore<StoredEntry & { readonly call: Call }>();
const USER_LIMITS = { maxEntries: 1_000, maxBytes: 1 << 20 };

/** Notes a call from `place`. `signature` is equal for calls whose arguments lead to the same counters. */
export function registerCall(place: string, signature: string): Call {
  if (!registration) soon(endRegistration);
  const { places, counts } = (registration ??= { places: new Map(), counts: new Map() });
  const other = places.get(signature) ?? place;
  if (other !== place) throw new TypeError(`rateLimit() would share its counters with the call at ${other}. ${REMEDY}`);
  places.set(signature, place);
  counts.set(place, (counts.get(place) ?? 0) + 1);
  const name = `${place} ${counts.get(place)}`;
  const call = calls.get(name) ?? { routes: new Set<string>() };
  calls.set(name, call);
  return call;
}

/** Later calls may belong to another instance of the application. */
export function endRegistration(): void {
  registration = undefined;
}

/** Notes that a call is about to use a counter for this request. */
export function claimCounter(call: Call, counter: string, c: Context): void {
  const route = currentRoute(c);
  call.routes.add(route);
  const other = users.get(counter)?.call;
  if (other === call) return;
  if (other && ![...other.routes].some((one) => call.routes.has(one)))
    throw new TypeError(`rateLimit() on ${route} would share its counters with ${[...other.routes][0]}. ${REMEDY}`);
  users.add({ id: counter, keys: [], size: 0, call }, USER_LIMITS);
}
