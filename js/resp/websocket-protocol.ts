// The names that both ends of a trusted WebSocket must agree on.

/** The subprotocol for plain RESP. */
export const RESP_PROTOCOL = "resp";

/** The subprotocol for RESP whose first command is `AUTH default TOKEN`. */
export const TOKEN_PROTOCOL = "cachelet.token";

/**
 * The reason with which a waking object closes a socket whose state it could not save. Clients then resend their writes, so
 * it must be used only before any message is read.
 */
export const STATE_LOST = "the object restarted and lost this connection's state. Reconnect";

/** The interval of the empty messages that keep an object awake: half of the idle time after which it hibernates. */
export const KEEP_AWAKE_MS = 5_000;
