//! The Redis protocol, RESP2 and RESP3: incremental parsers for requests and replies, a writer that appends replies
//! directly to a session's output, and the common error messages.

mod answer;
mod fault;
#[cfg(feature = "fast-paths")]
mod lookahead;
mod reply;
mod request;

pub use answer::{own_piece, piece, InvalidReply, Piece, ReplyScanner};
pub use fault::{quoted, Fault, MAX_QUOTED_BYTES};
#[cfg(feature = "fast-paths")]
pub use lookahead::upcoming_keys;
pub use reply::{bulk_size, is_lost, join, lost, lost_bytes, Mark, Reply, ReplyBounds, CODE_SIZE, REPLY_SLACK};
pub use request::{split_inline, Args, Parsed, Parser, ProtocolFault, Span};
