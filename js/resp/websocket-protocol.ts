// The names that both ends of a trusted WebSocket must agree on.

/** The subprotocol for plain RESP. */
export const RESP_PROTOCOL = "resp";

/** The subprotocol for RESP whose first command is `AUTH default TOKEN`. */
export const TOKEN_PROTOCOL = "cachelet.token";

/**
 * Offered beside one of these by a client that sends an empty message for every {@link ACK_BYTES} that it has read. It is
 * never selected, because servers that do not need those messages ignore them.
 */
export const ACK_PROTOCOL = "cachelet.ack";
export const ACK_BYTES = 256 << 10;

/**
 * The reason with which a waking object closes a socket whose state it could not save. Clients then resend their writes, so
 * it must be used only before any message is read.
 */
export const STATE_LOST = "the object restarted and lost this connection's state. Reconnect";
