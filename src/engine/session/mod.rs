//! Sessions: network connections, in-process clients and links to other servers.
//!
//! This module only holds state. It knows nothing of the commands and subsystems that act on a session.

mod describe;
mod follower;
mod limits;
mod link;
mod memory;
mod overflow;
mod registry;
mod state;

pub(super) use describe::address;
pub(super) use follower::{End, Follower, FollowerStage, Sending};
pub use limits::{OutputLimit, SessionLimits};
pub(super) use link::{Link, Purpose, ASKED};
pub(super) use memory::registration_bytes;
pub use registry::Sessions;
pub(super) use state::{Blocked, ClientRef, KeptArgs, Said, Tracks, Transaction};

use super::table::Command;
use crate::commands::spec::flags::LOADING;
use crate::resp::Parser;
use crate::structures::ordered::OrderedSet;
use memory::HostBuffer;

/// Names a session inside one engine. Reused after the session is closed.
pub type SessionId = u32;

/// A user's place. Taken again when the user is gone and nobody is it any more.
pub(crate) type UserId = u32;

/// The user that everybody is before they authenticate.
pub(crate) const DEFAULT: UserId = 0;

/// What sessions in this program are: no user at all, bound by nothing.
pub(crate) const NOBODY: UserId = UserId::MAX;

/// Whether replies are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReplyMode {
    /// They are.
    #[default]
    On,
    /// They are not, until CLIENT REPLY ON.
    Off,
    /// The one after the running command is not.
    SkipNext,
    /// The running command's is not.
    Skip,
}

/// State of one session. The transport owns the id and moves the bytes; all else is here.
pub struct Session {
    /// CLIENT ID: never reused.
    pub client_id: i64,
    /// CLIENT SETNAME.
    pub name: Vec<u8>,
    /// CLIENT SETINFO lib-name and lib-ver.
    pub library: (Vec<u8>, Vec<u8>),
    /// Where the client is, `ip:port`; empty for one in the same program.
    pub address: String,
    /// Where it connected to.
    pub local_address: String,
    /// Selected database.
    pub db: usize,
    /// Speaks RESP3.
    pub resp3: bool,
    /// Has authenticated, or need not have when it came.
    pub authenticated: bool,
    /// Whose it is.
    pub(crate) user: UserId,
    /// No permission needs to be checked. Set it with [`Session::set_user`].
    pub(crate) unrestricted: bool,
    /// It can only read the keys that it names, whatever its user may do. Never cleared.
    pub(crate) is_read_only: bool,
    /// It belongs to the host itself, so INFO and CLIENT LIST leave it out.
    pub(crate) is_hidden: bool,
    /// Whether replies are written.
    pub reply_mode: ReplyMode,
    /// When it was opened, in milliseconds since 1970.
    pub created: i64,
    /// When it last sent a command.
    pub active: i64,
    /// Index of its last command in the table's names, for CLIENT LIST.
    pub last_command: &'static str,
    /// How many commands it has run.
    pub commands: u64,
    /// Bytes received and bytes sent.
    pub traffic: (u64, u64),
    /// CLIENT NO-EVICT.
    pub no_evict: bool,
    /// CLIENT NO-TOUCH.
    pub no_touch: bool,
    /// CLIENT TRACKING, while it is on.
    pub(crate) tracks: Option<Box<Tracks>>,
    /// MONITOR.
    pub(crate) monitor: bool,
    /// Open transaction.
    pub(crate) transaction: Option<Transaction>,
    /// Watched keys with their databases.
    pub(crate) watched: Vec<(usize, Box<[u8]>)>,
    /// A watched key has changed. The keys are no longer watched then.
    pub(crate) watch_broken: bool,
    /// The sums of [`registration_bytes`] over the watched keys and over the subscriptions.
    pub(crate) watched_bytes: usize,
    pub(crate) subscribed_bytes: usize,
    /// Its share of the running total for `maxmemory-clients`.
    counted_bytes: usize,
    /// Its share of [`Sessions::buffer_bytes`].
    noted_buffer_bytes: usize,
    /// Subscribed channels, patterns, shard channels.
    pub(crate) channels: OrderedSet<Box<[u8]>>,
    pub(crate) patterns: OrderedSet<Box<[u8]>>,
    pub(crate) shard_channels: OrderedSet<Box<[u8]>>,
    /// The command that waits, if one does.
    pub(crate) blocked: Option<Blocked>,
    /// It is a link: the engine called its other side.
    pub(crate) link: Option<Box<Link>>,
    /// Its client is a replica, or says that it will be.
    pub(crate) follower: Option<Box<Follower>>,
    /// Input that is not processed yet.
    pub(crate) pending: Vec<u8>,
    /// Bytes at the start of `pending` that are processed, and not yet removed.
    pub(crate) processed: usize,
    /// Away while requests are cut out of input.
    pub(crate) parser: Option<Box<Parser>>,
    /// Output that the host has not taken yet. While a command of this session runs its replies go elsewhere and
    /// what lands here are pushes, which follow the reply.
    pub(crate) out: Vec<u8>,
    /// Bytes of `out` that the host has already taken.
    pub(crate) out_sent: usize,
    /// Output that waits in the host.
    pub(crate) host_buffer: HostBuffer,
    /// When the output first exceeded its soft limit.
    pub(crate) over_soft_limit_since: Option<i64>,
    /// Close once the output is sent.
    pub(crate) closing: bool,
    /// Close at once and forget the output.
    pub(crate) killed: bool,
    /// It is on the engine's list of sessions with something for the host.
    pub(crate) listed: bool,
    /// ASKING and READONLY.
    pub(super) said: Said,
    /// It stands still until the host has taken output.
    pub(crate) stalled: bool,
    /// It stands still until others have had their turn.
    pub(crate) yields: bool,
    /// A pause holds its next command back.
    pub(crate) paused: bool,
    /// Input that arrived during a pause, when memory was short.
    pub(crate) overflow: overflow::Overflow,
    /// It was turned away when it came: there were too many.
    pub(crate) refused: bool,
    /// It speaks Upstash's REST protocol, whose scripts may have a flag more.
    pub(crate) is_request: bool,
    /// A client in this program: no transport, exempt from authentication and from CLIENT PAUSE.
    pub(crate) internal: bool,
    /// The last effect that one of its commands had, by its number in the log; and which of its commands that was.
    pub(crate) logged: (u64, u64),
    /// Where the stream for replicas stood behind its last effect.
    pub(crate) written: u64,
    /// Its host may be gone without a word: what it waits for is given to it only when it asks, see [`Engine::ask_again`].
    ///
    /// [`Engine::ask_again`]: super::Engine::ask_again
    pub(crate) asks: bool,
}

impl Session {
    pub(crate) fn new(client_id: i64, now: i64) -> Self {
        Session {
            client_id,
            name: Vec::new(),
            library: Default::default(),
            address: String::new(),
            local_address: String::new(),
            db: 0,
            resp3: false,
            authenticated: false,
            user: DEFAULT,
            unrestricted: false,
            is_read_only: false,
            is_hidden: false,
            reply_mode: ReplyMode::On,
            created: now,
            active: now,
            last_command: "NULL",
            commands: 0,
            traffic: (0, 0),
            no_evict: false,
            no_touch: false,
            tracks: None,
            monitor: false,
            transaction: None,
            watched: Vec::new(),
            watch_broken: false,
            watched_bytes: 0,
            subscribed_bytes: 0,
            counted_bytes: 0,
            noted_buffer_bytes: 0,
            channels: OrderedSet::new(),
            patterns: OrderedSet::new(),
            shard_channels: OrderedSet::new(),
            blocked: None,
            link: None,
            follower: None,
            pending: Vec::new(),
            processed: 0,
            parser: Some(Box::default()),
            out: Vec::new(),
            out_sent: 0,
            host_buffer: HostBuffer::default(),
            over_soft_limit_since: None,
            closing: false,
            killed: false,
            listed: false,
            said: Said::default(),
            stalled: false,
            yields: false,
            paused: false,
            overflow: Default::default(),
            refused: false,
            is_request: false,
            internal: false,
            logged: (0, 0),
            written: 0,
            asks: false,
        }
    }

    /// Sets the user. `is_unrestricted` says whether that user may do everything.
    pub(crate) fn set_user(&mut self, user: UserId, is_unrestricted: bool) {
        (self.user, self.unrestricted) = (user, is_unrestricted && !self.is_read_only);
    }

    /// Whether INFO and CLIENT LIST count it. As in Redis, the link to a master is a client, but other links are not.
    pub(crate) fn is_client(&self) -> bool {
        !self.killed && !self.is_hidden && matches!(self.purpose(), None | Some(Purpose::Master))
    }

    /// Whether its client follows this server.
    pub(crate) fn is_replica(&self) -> bool {
        self.follower.as_ref().is_some_and(|follower| follower.is_served())
    }

    /// How many channels, patterns and shard channels it listens to.
    pub fn subscriptions(&self) -> usize {
        self.channels.len() + self.patterns.len() + self.shard_channels.len()
    }

    /// Whether RESP2's rule for subscribers holds: only (un)subscribing, PING, QUIT and RESET are allowed.
    pub fn only_listens(&self) -> bool {
        !self.resp3 && self.subscriptions() > 0
    }

    /// Whether it may run `command` while an import is under way.
    pub(crate) fn loads(&self, command: Command) -> bool {
        let queued = self.transaction.iter().filter(|_| command.spec.name == "exec").flat_map(|open| &open.queue);
        command.spec.has(LOADING) && queued.into_iter().all(|(command, _)| command.spec.has(LOADING))
    }

    /// Bytes of input that are not processed yet.
    pub fn unprocessed(&self) -> usize {
        self.pending.len() - self.processed
    }

    /// Bytes of output that the host has not taken.
    pub fn unsent(&self) -> usize {
        self.out.len() - self.out_sent
    }

    /// Takes the unsent output out, for commands to append to; pushes land in its place meanwhile.
    pub(crate) fn take_output(&mut self) -> Vec<u8> {
        if self.out_sent > 0 {
            self.out.drain(..self.out_sent);
            self.out_sent = 0;
        }
        std::mem::take(&mut self.out)
    }

    /// Whether its input has to wait.
    #[inline]
    pub(crate) fn holds_input(&self) -> bool {
        self.blocked.is_some() || self.closing || self.killed || self.paused || self.yields
    }

    /// Whether it is the session of a client that waits for this kind of event.
    pub(super) fn is_blocked_on(&self, kind: &str) -> bool {
        self.blocked.as_ref().is_some_and(|blocked| blocked.wait.kind == kind)
    }

    /// What it is for, if it is a link to another server.
    pub(super) fn purpose(&self) -> Option<&Purpose> {
        self.link.as_ref().map(|link| &link.purpose)
    }
}
