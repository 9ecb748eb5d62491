//! The path of a command, from a client's bytes to its reply. Calls go down this list.
//!
//! | Module | Purpose |
//! | --- | --- |
//! | [`input`] | Buffers and parses requests |
//! | [`dispatch`] | Finds the command in the [`table`], has it admitted, and queues or runs it |
//! | [`admission`] | The checks before a command, of which [`may_write`] defines the most common |
//! | [`maxmemory`], [`reservation`], [`space_check`] | Its checks of `maxmemory`, of `memoryLimit` and of a full store |
//! | [`execute`] | Has the command's data loaded, passes a [`call`] to its handler, and records its effects |
//! | [`retry`] | Runs a handler again that has run short of memory |
//! | [`changes`] | Passes changed keys on to WATCH, blocked clients, tracking and keyspace notifications |
//! | [`output`] | Writes pushes and late replies to sessions |
//! | [`release`] | Frees the state that a session holds in other parts |
//!
//! [`replay`] enters this path after admission, for commands that no client sent. [`buffers`] finds the memory for requests
//! and replies.

pub(super) mod admission;
pub(super) mod buffers;
pub(super) mod call;
pub(super) mod changes;
pub(super) mod dispatch;
pub(super) mod execute;
pub(super) mod input;
pub(super) mod maxmemory;
pub(super) mod may_write;
pub(super) mod output;
pub(super) mod release;
pub(super) mod replay;
pub(super) mod reservation;
pub(super) mod retry;
pub(super) mod space_check;
pub(super) mod table;
