// The WebSocket protocol between a client with a scoped token and its server. It is RESP3, with these additions.
//
//   Request                     Reply
//   TOKEN token                 none. A `ready` or `token` push follows
//   ACK nonce                   none
//   FOLLOW key                  the ttl: milliseconds until the key or a field expires, or -1. Other changes are pushed
//   FOLLOW key command args…    the reply to `command key args…`, as RESP inside a bulk string. Pushes may repeat this read
//   UNFOLLOW key                OK
//   SUBSCRIBE channel           OK. Also UNSUBSCRIBE
//
//   Push                        Meaning
//   ready heartbeats            the token was accepted. `heartbeats` is 1 if they cost the server nothing
//   token reason                the token is `expired`, `revoked` or `invalid`. Replies and pushes wait for another
//   changed key ttl (id reply)… all earlier replies for the key are outdated. An `id` is `[command, args…]` in JSON
//   message channel payload
//   ack nonce                   answer with ACK, which proves that everything before it was read
//   error message               the reason why the connection closes
//
// A token is `cachelet1.SLOT.CLAIMS.SIGNATURE`. The client offers its hash slot as a second subprotocol, by which a cluster
// routes the connection.
import { fromBase64Url } from "./base64.js";

export const SCOPED_PROTOCOL = "cachelet.scoped.1";
export const SLOT_PROTOCOL = "cachelet.slot.";
export const TOKEN_PREFIX = "cachelet1.";

/** Text messages that Cloudflare exchanges without waking the object. */
export const HEARTBEAT = "cachelet.heartbeat\r\n";
export const HEARTBEAT_REPLY = ">1\r\n+heartbeat\r\n";

/** The maximum length of one encoded command. */
export const MAX_REQUEST_BYTES = 16 << 10;

export type TokenProblem = "expired" | "revoked" | "invalid";

export const isScopedToken = (token: unknown): token is string =>
  typeof token === "string" && token.startsWith(TOKEN_PREFIX);

/** The JSON of a token's claims, in UTF-8. Nothing is verified, and a malformed token throws. */
export const rawClaimsOf = (token: string): Uint8Array => fromBase64Url(token.split(".")[2]!);
