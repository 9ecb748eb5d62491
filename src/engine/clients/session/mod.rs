//! Sessions: the engine's state for each network connection, in-process client and link (a connection to another
//! server). The host only holds a session's ID and moves its bytes.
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

pub(in crate::engine) use describe::address;
pub(in crate::engine) use follower::{End, Follower, FollowerStage, Sending};
pub use limits::{OutputLimit, SessionLimits};
pub(in crate::engine) use link::{LINK_WAIT, Link, Purpose};
pub(in crate::engine) use memory::registration_bytes;
pub use registry::Sessions;
pub(in crate::engine) use state::{Blocked, ClientRef, ClusterFlags, OwnedArgs, Tracks, Transaction};

use crate::commands::spec::flags::LOADING;
use crate::engine::command::table::Command;
use crate::resp::Parser;
use crate::structures::paged_map::PagedSet;
use memory::HostBuffer;

/// Identifies a session within one engine. It is reused after the session is closed.
pub type SessionId = u32;

/// The index of an ACL user. It is reused once the user has been deleted and no session refers to it.
pub(crate) type UserId = u32;

/// The `default` user, which a session has until it authenticates.
pub(crate) const DEFAULT: UserId = 0;

/// The user ID of in-process and trusted sessions, to which no ACL rules apply.
pub(crate) const NOBODY: UserId = UserId::MAX;

/// The mode that CLIENT REPLY sets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReplyMode {
    /// Replies are sent.
    #[default]
    On,
    /// No replies are sent until CLIENT REPLY ON.
    Off,
    /// The reply to the next command is skipped.
    SkipNext,
    /// The reply to the running command is skipped.
    Skip,
}

/// The state of one session. The transport only holds its ID and moves its bytes.
pub struct Session {
    /// CLIENT ID: never reused.
    pub client_id: i64,
    /// CLIENT SETNAME.
    pub name: Vec<u8>,
    /// CLIENT SETINFO lib-name and lib-ver.
    pub library: (Vec<u8>, Vec<u8>),
    /// The client's address as `ip:port`. Empty for an in-process client.
    pub address: String,
    /// The server address that the client connected to.
    pub local_address: String,
    /// Selected database.
    pub db: usize,
    /// Whether the client uses RESP3.
    pub resp3: bool,
    /// The client has authenticated, or no authentication was required when it connected.
    pub authenticated: bool,
    /// The ACL user.
    pub(crate) user: UserId,
    /// No permission needs to be checked. Set it with [`Session::set_user`].
    pub(crate) unrestricted: bool,
    /// It can only read the keys that it names, whatever its user may do. Never cleared.
    pub(crate) is_read_only: bool,
    /// The keys that an untrusted client may read, in the format of `acl/scope.rs`. Never cleared.
    scope: Option<Box<[u8]>>,
    /// It belongs to the host itself, so INFO and CLIENT LIST leave it out.
    pub(crate) is_hidden: bool,
    /// CLIENT REPLY.
    pub reply_mode: ReplyMode,
    /// When it was opened, in milliseconds since 1970.
    pub created: i64,
    /// When it last sent a command.
    pub active: i64,
    /// The name of its last command, for CLIENT LIST.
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
    pub(crate) channels: PagedSet<Box<[u8]>>,
    pub(crate) patterns: PagedSet<Box<[u8]>>,
    pub(crate) shard_channels: PagedSet<Box<[u8]>>,
    /// The blocking command that is waiting, if any.
    pub(crate) blocked: Option<Blocked>,
    /// Set if the session is a link to another server.
    pub(crate) link: Option<Box<Link>>,
    /// Set if the client is a replica, or has begun the replication handshake.
    pub(crate) follower: Option<Box<Follower>>,
    /// Input that is not processed yet.
    pub(crate) pending: Vec<u8>,
    /// Bytes at the start of `pending` that are processed, and not yet removed.
    pub(crate) processed: usize,
    /// `None` while the parser is in use.
    pub(crate) parser: Option<Box<Parser>>,
    /// Output that the host has not taken yet. While a command of this session runs, its reply is written to another
    /// buffer. This one then receives only pushes, which follow the reply.
    pub(crate) out: Vec<u8>,
    /// Bytes of `out` that the host has already taken.
    pub(crate) out_sent: usize,
    /// Output that waits in the host.
    pub(crate) host_buffer: HostBuffer,
    /// When the output first exceeded its soft limit.
    pub(crate) over_soft_limit_since: Option<i64>,
    /// Close once the output is sent.
    pub(crate) closing: bool,
    /// Close at once and discard the output.
    pub(crate) killed: bool,
    /// The session is in the queue of those that the host must write to, connect or close.
    pub(crate) listed: bool,
    /// ASKING and READONLY.
    pub(in crate::engine) cluster_flags: ClusterFlags,
    /// Its commands wait until the host has taken its output.
    pub(crate) stalled: bool,
    /// Its commands wait until other sessions have had their turn.
    pub(crate) yields: bool,
    /// A pause holds its next command back.
    pub(crate) paused: bool,
    /// Input that arrived during a pause, when memory was short.
    pub(crate) overflow: overflow::Overflow,
    /// The connection was rejected, because of `maxclients` or for lack of memory.
    pub(crate) refused: bool,
    /// It serves a request of Upstash's REST protocol, whose scripts may use `allow-key-locking`.
    pub(crate) is_request: bool,
    /// An in-process client. It has no transport, and is exempt from authentication and from CLIENT PAUSE.
    pub(crate) internal: bool,
    /// The sequence number in the log of its last effect, and the value of `commands` at that effect.
    pub(crate) logged: (u64, u64),
    /// The replication offset after its last effect, for WAIT.
    pub(crate) written: u64,
    /// Its host can disappear without notice, so its blocking commands are served only when the host polls with
    /// [`Engine::ask_again`].
    ///
    /// [`Engine::ask_again`]: crate::engine::Engine::ask_again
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
            scope: None,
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
            channels: PagedSet::default(),
            patterns: PagedSet::default(),
            shard_channels: PagedSet::default(),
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
            cluster_flags: ClusterFlags::default(),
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

    /// The scope of an untrusted client.
    #[inline(always)]
    pub(crate) fn scope(&self) -> Option<&[u8]> {
        self.scope.as_deref().filter(|_| cfg!(feature = "server"))
    }

    /// Sets the user. `is_unrestricted` says whether that user may do everything.
    pub(crate) fn set_user(&mut self, user: UserId, is_unrestricted: bool) {
        (self.user, self.unrestricted) = (user, is_unrestricted && !self.is_read_only);
    }

    /// Whether INFO and CLIENT LIST count it. As in Redis, the link to a master is a client, but other links are not.
    pub(crate) fn is_client(&self) -> bool {
        !self.killed && !self.is_hidden && matches!(self.purpose(), None | Some(Purpose::Master))
    }

    /// Whether the client is a replica of this server.
    pub(crate) fn is_replica(&self) -> bool {
        self.follower.as_ref().is_some_and(|follower| follower.is_served())
    }

    /// The number of channels, patterns and shard channels that it subscribes to.
    pub fn subscriptions(&self) -> usize {
        self.channels.len() + self.patterns.len() + self.shard_channels.len()
    }

    /// Whether RESP2's rule for subscribers holds: only (un)subscribing, PING, QUIT and RESET are allowed.
    pub fn only_listens(&self) -> bool {
        !self.resp3 && self.subscriptions() > 0
    }

    /// Whether it may run `command` while data is being loaded.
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

    /// Takes the unsent output, so that commands can append to it. Meanwhile `out` collects pushes.
    #[inline(always)]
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

    /// Whether the client is blocked on this kind of event.
    pub(in crate::engine) fn is_blocked_on(&self, kind: &str) -> bool {
        self.blocked.as_ref().is_some_and(|blocked| blocked.wait.kind == kind)
    }

    /// The purpose of the session, if it is a link to another server.
    pub(in crate::engine) fn purpose(&self) -> Option<&Purpose> {
        self.link.as_ref().map(|link| &link.purpose)
    }
}
