//! The Redis protocol, RESP2 and RESP3: incremental parsers for requests and replies, a writer that appends replies
//! directly to a session's output, and the common error messages.

mod answer;
mod fault;
#[cfg(feature = "fast-paths")]
mod lookahead;
mod reply;
mod request;

pub use answer::{own_piece, piece, Ending, InvalidReply, Piece};
pub use fault::{quoted, Fault, QUOTED};
#[cfg(feature = "fast-paths")]
pub use lookahead::upcoming_keys;
pub use reply::{bulk_size, is_lost, join, lost, lost_bytes, Mark, Reply, ReplyBounds, CODE_SIZE, REPLY_SLACK};
pub use request::{split_inline, Args, Parsed, Parser, ProtocolFault, Span};
