//! The state that a session carries from one command to the next: a blocked command, the queue of MULTI, cluster flags
//! and the options of CLIENT TRACKING. Also [`ClientRef`], which identifies a client after it may have disconnected.

use super::SessionId;
use crate::commands::Wait;
use crate::engine::command::table::Command;
use crate::memory::list_growth;
use crate::resp::{Args, Span};
use crate::structures::ordered::OrderedSet;

/// Identifies a client even after its session ID has been reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ClientRef {
    pub(crate) session: SessionId,
    /// CLIENT ID, which is never reused.
    pub(crate) client: i64,
}

/// An owned copy of a command's name and arguments, which outlives the input buffer.
#[derive(Clone, Debug, Default)]
pub(crate) struct OwnedArgs {
    bytes: Vec<u8>,
    spans: Vec<Span>,
}

impl OwnedArgs {
    pub(crate) fn new(args: Args) -> Self {
        Self::of(args.iter_from(0))
    }

    pub(crate) fn of<'a>(args: impl ExactSizeIterator<Item = &'a [u8]> + Clone) -> Self {
        let bytes = Vec::with_capacity(args.clone().map(<[u8]>::len).sum());
        let mut kept = OwnedArgs { bytes, spans: Vec::with_capacity(args.len()) };
        for arg in args {
            kept.spans.push(Span { start: kept.bytes.len() as u32, len: arg.len() as u32 });
            kept.bytes.extend_from_slice(arg);
        }
        kept
    }

    pub(crate) fn args(&self) -> Args<'_> {
        Args::new(&self.bytes, &self.spans)
    }

    pub(crate) fn size(&self) -> usize {
        self.bytes.len()
    }
}

impl crate::memory::Relocate for OwnedArgs {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.bytes);
        mover.vector(&mut self.spans);
    }
}

/// A session's blocking command, while it waits.
#[derive(Clone)]
pub(crate) struct Blocked {
    pub(crate) command: Command,
    pub(crate) args: OwnedArgs,
    pub(crate) wait: Box<Wait>,
    pub(crate) db: usize,
}

impl Blocked {
    /// Its keys are in its arguments, in its `Wait` and in the index of `Waits`.
    pub const COPIES: usize = 3;
}

/// Commands queued since MULTI.
#[derive(Clone, Default)]
pub(crate) struct Transaction {
    pub(crate) queue: Vec<(Command, OwnedArgs)>,
    bytes: usize,
    arguments: usize,
    /// A command could not be queued, so EXEC will fail with EXECABORT.
    pub(crate) is_aborted: bool,
    /// The number of commands that EXEC is running. They see the transaction as still open.
    pub(crate) running: usize,
}

impl Transaction {
    /// The empty transaction that a session has while EXEC runs this many commands.
    pub(crate) fn executing(running: usize) -> Self {
        Transaction { running, ..Transaction::default() }
    }

    /// An empty transaction that EXEC refuses.
    pub(crate) fn aborted() -> Self {
        Transaction { is_aborted: true, ..Transaction::default() }
    }

    pub(crate) fn push(&mut self, command: Command, args: OwnedArgs) {
        self.bytes += args.size();
        self.arguments += args.spans.len();
        self.queue.push((command, args));
    }

    /// Bytes of the queued arguments.
    pub(crate) fn size(&self) -> usize {
        self.bytes
    }

    /// The allocation that the next [`Transaction::push`] makes for the list of commands, or 0.
    pub(crate) fn growth(&self) -> usize {
        list_growth(&self.queue, 1)
    }

    /// Bytes that the queue takes, including its bookkeeping.
    pub(crate) fn heap_bytes(&self) -> usize {
        self.bytes + self.arguments * size_of::<Span>() + self.queue.capacity() * size_of::<(Command, OwnedArgs)>()
    }
}

/// The flags of a session that affect routing in a cluster.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::engine) struct ClusterFlags {
    /// The previous command was ASKING.
    pub asking: bool,
    /// ASKING preceded the running command. It also applies to the commands of a script.
    pub asked: bool,
    /// READONLY.
    pub read_only: bool,
    /// The session belongs to a Durable Object's own client. Its commands do not wait until a waking shard has checked its
    /// slots, so it could write to a slot that has moved.
    pub skips_slot_check: bool,
}

impl ClusterFlags {
    /// Clears the flags that commands set.
    pub fn reset(&mut self) {
        *self = ClusterFlags { skips_slot_check: self.skips_slot_check, ..ClusterFlags::default() };
    }
}

/// A session's CLIENT TRACKING options.
#[derive(Default)]
pub(crate) struct Tracks {
    /// The client that receives the invalidation messages instead of this one.
    pub(crate) redirect: Option<ClientRef>,
    /// The `redirect` client is known to have disconnected.
    pub(crate) broken: bool,
    pub(crate) bcast: bool,
    pub(crate) optin: bool,
    pub(crate) optout: bool,
    pub(crate) noloop: bool,
    /// The session is hidden, and tracks keys for the host's clients with scoped tokens.
    pub(crate) is_for_host: bool,
    /// CLIENT CACHING was sent for the next command.
    pub(crate) caching: bool,
    pub(crate) prefixes: OrderedSet<Box<[u8]>>,
}

impl Tracks {
    /// The ID of the client that invalidation messages are redirected to, or 0 for none.
    pub(crate) fn redirect(&self) -> i64 {
        self.redirect.map_or(0, |target| target.client)
    }
}
