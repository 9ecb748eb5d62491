//! RESP2 and RESP3 on both sides: requests cut out of bytes as they arrive, replies written straight into a
//! session's output, and the one list of error texts.

mod answer;
mod fault;
#[cfg(feature = "fast-paths")]
mod lookahead;
mod reply;
mod request;

pub use answer::{own_piece, piece, Ending, NoReply, Piece};
pub use fault::{quoted, Fault, QUOTED};
#[cfg(feature = "fast-paths")]
pub use lookahead::upcoming_keys;
pub use reply::{bulk_size, is_lost, join, lost, lost_bytes, Mark, Reply, ReplyBounds, CODE_SIZE, REPLY_SLACK};
pub use request::{split_inline, Args, Parsed, Parser, ProtocolFault, Span};
