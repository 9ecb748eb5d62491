//! The Redis protocol, RESP2 and RESP3: incremental parsers for requests and replies, a writer that appends replies
//! directly to a session's output, and the common error messages.

mod answer;
mod fault;
#[cfg(feature = "fast-paths")]
mod lookahead;
mod reply;
mod request;

pub use answer::{InvalidReply, Piece, ReplyScanner, own_piece, piece};
pub use fault::{Fault, MAX_QUOTED_BYTES, quoted};
#[cfg(feature = "fast-paths")]
pub use lookahead::upcoming_keys;
pub use reply::{CODE_SIZE, Mark, REPLY_SLACK, Reply, ReplyBounds, bulk_size, is_lost, join, lost, lost_bytes};
pub use request::{Args, Parsed, Parser, ProtocolFault, Span, split_inline};
