//! [`Sessions`] owns all open sessions, and the queues of those that have input to run or need the host's attention.
//!
//! It also adds up their memory, and finds the sessions that exceed a limit on output, memory or idle time. The engine
//! closes those. Session IDs are reused, so a [`ClientRef`] identifies a client that may disconnect meanwhile.

use super::{ClientRef, HostBuffer, LINK_WAIT, Link, NOBODY, Purpose, Session, SessionId, SessionLimits};
use crate::memory::{is_room_for, list_growth};
use crate::resp::Reply;
use crate::structures::order::sort_by_key;
use std::collections::VecDeque;

/// Milliseconds between two sweeps for idle sessions and exceeded soft limits.
const SWEEP_INTERVAL_MS: i64 = 1000;

/// The open sessions. A session that is removed also leaves every queue, because its ID will be reused.
pub struct Sessions {
    /// The limits that CONFIG sets. Use [`Sessions::set_idle_limit`] for the idle time.
    pub(crate) limits: SessionLimits,
    slots: Vec<Option<Box<Session>>>,
    free: Vec<SessionId>,
    next_client_id: i64,
    /// Sessions that count towards `maxclients`.
    connections: usize,
    /// Sessions that were unblocked, whose buffered input runs before control returns to the host.
    resumable: VecDeque<SessionId>,
    /// Sessions that used up their turn, whose buffered input runs at the next tick.
    yielded: VecDeque<SessionId>,
    /// Sessions that the host must write to, connect or close.
    listed: VecDeque<SessionId>,
    /// The sum of every session's `noted_buffer_bytes`.
    buffer_bytes: usize,
    /// That sum when the host last had nothing left to write.
    unread_bytes: usize,
    /// When the next sweep is due, in milliseconds since 1970. `i64::MAX` if none is needed.
    next_sweep: i64,
    /// The sum of every session's `counted_bytes`, and the value of `maxmemory-clients` at the last full count.
    counted_bytes: usize,
    counted_for: usize,
    /// The client whose command is executing.
    current: Option<ClientRef>,
    epoch: u32,
}

impl Sessions {
    pub(in crate::engine) fn new() -> Self {
        Sessions {
            limits: SessionLimits::default(),
            slots: Vec::new(),
            free: Vec::new(),
            next_client_id: 1,
            connections: 0,
            resumable: VecDeque::new(),
            yielded: VecDeque::new(),
            listed: VecDeque::new(),
            buffer_bytes: 0,
            unread_bytes: 0,
            next_sweep: i64::MAX,
            counted_bytes: 0,
            counted_for: usize::MAX,
            current: None,
            epoch: 0,
        }
    }

    /// Returns a session, unless it is closed.
    #[inline(always)]
    pub fn get(&self, id: SessionId) -> Option<&Session> {
        self.slots.get(id as usize)?.as_deref()
    }

    /// Returns a session for modification, unless it is closed.
    #[inline(always)]
    pub fn get_mut(&mut self, id: SessionId) -> Option<&mut Session> {
        self.slots.get_mut(id as usize)?.as_deref_mut()
    }

    /// The session whose command is running. Panics if it is closed.
    #[inline]
    pub(in crate::engine) fn caller(&mut self, id: SessionId) -> &mut Session {
        self.get_mut(id).expect("a session outlives its own command")
    }

    /// All open sessions, ordered by ID.
    pub fn iter(&self) -> impl Iterator<Item = (SessionId, &Session)> {
        self.slots.iter().enumerate().filter_map(|(id, session)| Some((id as SessionId, session.as_deref()?)))
    }

    pub(in crate::engine) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Session> {
        self.slots.iter_mut().filter_map(Option::as_deref_mut)
    }

    /// The IDs of the matching sessions, for callers that change sessions while they iterate.
    pub(in crate::engine) fn select(&self, matches: &dyn Fn(&Session) -> bool) -> Vec<SessionId> {
        self.iter().filter(|(_, session)| matches(session)).map(|(id, _)| id).collect()
    }

    /// Every ID in use is below this one.
    pub(in crate::engine) fn id_limit(&self) -> SessionId {
        self.slots.len() as SessionId
    }

    /// The number of open sessions.
    pub(in crate::engine) fn open_count(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    /// Adds a session. A network session is marked as `refused` beyond `maxclients`, or unless it `fits` in memory.
    pub(in crate::engine) fn insert(&mut self, internal: bool, fits: bool, now: i64) -> (SessionId, &mut Session) {
        let mut session = Session::new(self.next_client_id, now);
        session.internal = internal;
        session.resp3 = internal;
        session.refused = !internal && (!fits || self.connections >= self.limits.clients);
        self.connections += !(internal || session.refused) as usize;
        self.next_client_id += 1;
        self.next_epoch();
        let id = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            // Closing a session or writing to one cannot fail, so their lists grow now.
            self.free.reserve(self.slots.len());
            self.listed.reserve(self.slots.len().saturating_sub(self.listed.len()));
            self.id_limit() - 1
        });
        (id, self.slots[id as usize].insert(Box::new(session)))
    }

    /// The allocation that another session would cause in each of the three lists that hold all sessions, or 0.
    pub(in crate::engine) fn growth(&self) -> usize {
        list_growth(&self.slots, usize::from(self.free.is_empty()))
    }

    /// Removes a session and frees its ID.
    pub(in crate::engine) fn remove(&mut self, id: SessionId) {
        let Some(session) = self.slots.get_mut(id as usize).and_then(Option::take) else { return };
        self.connections -= !(session.internal || session.refused) as usize;
        self.counted_bytes -= session.counted_bytes;
        self.buffer_bytes -= session.noted_buffer_bytes;
        for queue in [&mut self.resumable, &mut self.yielded, &mut self.listed] {
            queue.retain(|&other| other != id);
        }
        self.free.push(id);
        self.next_epoch();
    }

    /// Identifies the client that has a session now.
    pub(in crate::engine) fn client(&self, id: SessionId) -> Option<ClientRef> {
        self.get(id).map(|session| ClientRef { session: id, client: session.client_id })
    }

    /// Returns a client's session, unless that client has disconnected.
    pub(in crate::engine) fn of_client(&self, client: ClientRef) -> Option<&Session> {
        self.get(client.session).filter(|session| session.client_id == client.client)
    }

    /// The client whose command is executing.
    pub(in crate::engine) fn current(&self) -> Option<ClientRef> {
        self.current
    }

    /// Sets the client whose command is executing, and returns the previous one.
    #[inline(always)]
    pub(in crate::engine) fn set_current(&mut self, client: Option<ClientRef>) -> Option<ClientRef> {
        std::mem::replace(&mut self.current, client)
    }

    /// A counter that changes whenever a session, a setting or an observer may have changed, but not with a plain data
    /// command. The host's read cache watches it by its address.
    #[inline]
    pub fn epoch(&self) -> &u32 {
        &self.epoch
    }

    /// Invalidates the host's read cache.
    #[inline]
    pub(in crate::engine) fn next_epoch(&mut self) {
        self.epoch = self.epoch.wrapping_add(1);
    }

    /// Queues a session for the host, at most once.
    pub(in crate::engine) fn list(&mut self, id: SessionId) {
        if self.get_mut(id).is_some_and(|session| !std::mem::replace(&mut session.listed, true)) {
            self.listed.push_back(id);
        }
        self.note_buffers(id);
    }

    /// Must be called after a session's input, output or transaction has grown or shrunk.
    pub(in crate::engine) fn note_buffers(&mut self, id: SessionId) {
        let Some(session) = self.get_mut(id) else { return };
        let bytes = session.buffer_bytes();
        let before = std::mem::replace(&mut session.noted_buffer_bytes, bytes);
        self.buffer_bytes = self.buffer_bytes - before + bytes;
    }

    /// The memory of the requests, replies and transactions of all sessions. O(1).
    pub(in crate::engine) fn buffer_bytes(&self) -> usize {
        self.buffer_bytes
    }

    /// The part of that memory which remained after the host had offered all output to the clients.
    pub(in crate::engine) fn unread_bytes(&self) -> usize {
        self.unread_bytes.min(self.buffer_bytes)
    }

    /// Takes the next session that the host must attend to.
    pub(in crate::engine) fn next_listed(&mut self) -> Option<SessionId> {
        let Some(id) = self.listed.pop_front() else {
            self.unread_bytes = self.buffer_bytes;
            return None;
        };
        if let Some(session) = self.get_mut(id) {
            session.listed = false;
        }
        Some(id)
    }

    /// Schedules the buffered input of a session that is no longer blocked.
    pub(in crate::engine) fn resume(&mut self, id: SessionId) {
        self.resumable.push_back(id);
    }

    #[inline(always)]
    pub(in crate::engine) fn next_resumable(&mut self) -> Option<SessionId> {
        self.resumable.pop_front()
    }

    /// Schedules every postponed command for another attempt, whatever postponed it.
    pub(in crate::engine) fn resume_paused(&mut self) {
        for (id, session) in self.slots.iter_mut().enumerate() {
            if let Some(session) = session.as_mut().filter(|session| session.paused) {
                session.paused = false;
                self.resumable.push_back(id as SessionId);
            }
        }
    }

    /// Holds a session's remaining input until the next tick, so that others are served first.
    pub(in crate::engine) fn yield_turn(&mut self, id: SessionId) {
        if let Some(session) = self.get_mut(id) {
            session.yields = true;
            self.yielded.push_back(id);
        }
    }

    /// The number of sessions that wait for their next turn.
    pub(in crate::engine) fn yielded(&self) -> usize {
        self.yielded.len()
    }

    /// Takes the session whose turn is next.
    pub(in crate::engine) fn next_turn(&mut self) -> Option<SessionId> {
        let id = self.yielded.pop_front()?;
        if let Some(session) = self.get_mut(id) {
            session.yields = false;
        }
        Some(id)
    }

    /// Exempts a session from authentication and ACLs, because the host has authenticated its client.
    pub fn trust(&mut self, id: SessionId) {
        self.next_epoch();
        if let Some(session) = self.get_mut(id) {
            session.set_user(NOBODY, true);
            session.authenticated = true;
        }
    }

    /// Limits a session to reading the keys that it names, for the rest of its life.
    pub fn make_read_only(&mut self, id: SessionId) {
        self.next_epoch();
        if let Some(session) = self.get_mut(id) {
            (session.is_read_only, session.unrestricted) = (true, false);
        }
    }

    /// Refuses a session's writes to keys while this engine is a shard.
    pub fn refuse_shard_writes(&mut self, id: SessionId) {
        if let Some(session) = self.get_mut(id) {
            session.cluster_flags.skips_slot_check = true;
        }
    }

    /// Limits a session to the reads that a scoped token allows, for the rest of its life.
    pub fn set_scope(&mut self, id: SessionId, scope: Box<[u8]>) {
        self.make_read_only(id);
        if let Some(session) = self.get_mut(id) {
            session.scope = Some(scope);
        }
    }

    /// Leaves a session of the host itself out of INFO and CLIENT LIST.
    pub fn hide(&mut self, id: SessionId) {
        if let Some(session) = self.get_mut(id) {
            session.is_hidden = true;
        }
    }

    /// Serves a session's blocking commands only when its host polls with [`Engine::ask_again`]. A host that can vanish
    /// without notice needs this, or an element could be popped for a client that is gone.
    ///
    /// [`Engine::ask_again`]: crate::engine::Engine::ask_again
    pub fn set_asking(&mut self, id: SessionId) {
        if let Some(session) = self.get_mut(id) {
            session.asks = true;
        }
    }

    /// Marks a session as a REST request, whose scripts may use Upstash's `allow-key-locking` flag.
    pub fn allow_key_locking(&mut self, id: SessionId) {
        if let Some(session) = self.get_mut(id) {
            session.is_request = true;
        }
    }

    /// Turns a new session into a link, and asks the host to connect it.
    pub(in crate::engine) fn dial(&mut self, id: SessionId, host: String, port: u16, purpose: Purpose) {
        if let Some(session) = self.get_mut(id) {
            session.resp3 = false;
            session.link = Some(Box::new(Link { address: Some((host, port)), purpose }));
        }
        self.list(id);
    }

    /// Takes the address to which the host must connect a listed session that it does not know yet. If the connection
    /// fails, the host closes the session.
    pub fn take_address(&mut self, id: SessionId) -> Option<(String, u16)> {
        self.get_mut(id)?.link.as_mut()?.address.take()
    }

    /// Drops a session's input and asks the host to close it. That suffices for a link to another server. A client may
    /// also be blocked or subscribed, so it needs `Engine::kill`.
    pub(in crate::engine) fn disconnect(&mut self, id: SessionId) {
        self.next_epoch();
        if let Some(session) = self.get_mut(id) {
            session.killed = true;
            session.pending = Vec::new();
            session.processed = 0;
            session.transaction = None;
        }
        self.list(id);
    }

    /// Disconnects the links that were opened for a client's command.
    pub(in crate::engine) fn disconnect_links_of(&mut self, asker: SessionId) {
        let is_asked = |session: &Session| match session.purpose() {
            Some(Purpose::Question(client, _) | Purpose::Migration(client)) => client.session == asker,
            _ => false,
        };
        self.select(&is_asked).into_iter().for_each(|id| self.disconnect(id));
    }

    /// Sends a command over a link.
    pub(in crate::engine) fn send_command(&mut self, id: SessionId, words: &[&[u8]]) {
        if let Some(session) = self.get_mut(id) {
            let mut reply = Reply::new(&mut session.out, false);
            reply.array(words.len());
            words.iter().for_each(|word| reply.bulk(word));
        }
        self.list(id);
    }

    /// Sends bytes over a link, unless it is being closed.
    pub(in crate::engine) fn send_bytes(&mut self, id: SessionId, bytes: &[u8]) {
        if let Some(session) = self.get_mut(id).filter(|session| !session.killed) {
            session.out.extend_from_slice(bytes);
            self.list(id);
        }
    }

    /// Whether a client is still blocked on a request to another server.
    pub(in crate::engine) fn waits_for_link(&self, client: ClientRef) -> bool {
        self.of_client(client).is_some_and(|session| session.is_blocked_on(LINK_WAIT))
    }

    /// Returns the session with the largest `size` if the total exceeds `limit`.
    pub(in crate::engine) fn largest(&self, limit: usize, size: impl Fn(&Session) -> usize) -> Option<SessionId> {
        let sizes = self.iter().filter(|(_, session)| !session.killed).map(|(id, session)| (size(session), id));
        let (total, largest) = sizes.fold((0, (0, 0)), |(total, most), one| (total + one.0, one.max(most)));
        (total > limit && largest.0 > 0).then_some(largest.1)
    }

    /// Updates a session's share of the clients' memory. Returns the sessions to evict, largest first, so that the total is
    /// within `limit`. It visits all sessions only if the running total exceeds the limit, or the limit has changed.
    pub(in crate::engine) fn select_for_eviction(&mut self, id: SessionId, limit: usize) -> Vec<SessionId> {
        if let Some(session) = self.slots.get_mut(id as usize).and_then(Option::as_deref_mut) {
            self.counted_bytes -= session.counted_bytes;
            session.counted_bytes = session.evictable_bytes();
            self.counted_bytes += session.counted_bytes;
        }
        if std::mem::replace(&mut self.counted_for, limit) == limit && self.counted_bytes <= limit {
            return Vec::new();
        }
        let mut total = 0;
        for session in self.iter_mut() {
            session.counted_bytes = session.evictable_bytes();
            total += session.counted_bytes;
        }
        self.counted_bytes = total;
        let mut ids = self.select(&|session| total > limit && session.counted_bytes > 0);
        let size = |id: SessionId| self.get(id).map_or(0, |session| session.counted_bytes);
        sort_by_key(&mut ids, |&id| usize::MAX - size(id));
        ids.retain(|&id| {
            let is_over = total > limit;
            total -= size(id);
            is_over
        });
        ids
    }

    /// Sets `maxmemory-clients`. The running total is not maintained without a limit, so the next check counts again.
    pub(in crate::engine) fn set_memory_limit(&mut self, limit: i64) {
        (self.limits.all_memory, self.counted_for) = (limit, usize::MAX);
    }

    /// Records how much output waits in the host. While some does, sweeps check the session's limits.
    pub(in crate::engine) fn set_host_buffer(&mut self, id: SessionId, bytes: usize, now: i64) {
        let Some(session) = self.get_mut(id) else { return };
        session.host_buffer = HostBuffer { bytes, since: now, is_stuck: false };
        if bytes > 0 {
            self.next_sweep = self.next_sweep.min(now + SWEEP_INTERVAL_MS);
        }
    }

    /// Whether a session with this much output runs further commands. Normally it waits for its client to read. But if the
    /// client has stopped reading and a limit applies, it goes on as in Redis, until that limit closes it.
    pub(in crate::engine) fn runs_into_limit(&self, id: SessionId, output: usize, maxmemory: usize) -> bool {
        let Some(session) = self.get(id).filter(|session| session.host_buffer.is_stuck) else { return false };
        let limit = self.limits.output_of(session);
        let total = if session.evictable_bytes() > 0 { self.limits.total_memory(maxmemory) } else { usize::MAX };
        let class_limit = if limit.hard > 0 { limit.hard } else { limit.soft };
        let bound = match class_limit {
            0 => total,
            bytes => total.min(usize::try_from(bytes).unwrap_or(usize::MAX)),
        };
        bound != usize::MAX && output < bound && is_room_for(output.saturating_mul(4))
    }

    /// Whether a session must be closed for its pending output. Starts or stops the timer of the soft limit.
    ///
    /// A partial resynchronization can send the whole backlog at once, so a replica's hard limit is at least `backlog`.
    pub(in crate::engine) fn exceeds_output_limit(&mut self, id: SessionId, backlog: usize, now: i64) -> bool {
        let Some(session) = self.slots.get_mut(id as usize).and_then(Option::as_deref_mut) else { return false };
        let limit = self.limits.output_of(session);
        if limit.hard == 0 && limit.soft == 0 || session.internal || session.killed {
            session.over_soft_limit_since = None;
            return false;
        }
        let unsent = session.pending_output() as u64;
        let hard = if session.is_replica() { limit.hard.max(backlog as u64) } else { limit.hard };
        let mut over = limit.hard > 0 && unsent >= hard;
        if limit.soft > 0 && unsent >= limit.soft {
            let since = *session.over_soft_limit_since.get_or_insert(now);
            over |= now - since > (limit.seconds as i64).saturating_mul(1000);
            self.next_sweep = self.next_sweep.min(now + SWEEP_INTERVAL_MS);
        } else {
            session.over_soft_limit_since = None;
        }
        over
    }

    /// Sets `timeout`, in seconds.
    pub(in crate::engine) fn set_idle_limit(&mut self, seconds: i64, now: i64) {
        self.limits.idle = seconds;
        if seconds > 0 {
            self.next_sweep = now;
        }
    }

    /// Schedules a sweep for when a session would exceed `timeout`. Call it when a session may have become idle.
    #[inline(always)]
    pub(in crate::engine) fn watch_idle(&mut self, id: SessionId) {
        if self.limits.idle != 0 {
            self.sweep_by_idle_deadline(id);
        }
    }

    fn sweep_by_idle_deadline(&mut self, id: SessionId) {
        if let Some(session) = self.get(id).filter(|session| !session.internal && !session.is_waiting()) {
            self.next_sweep = self.next_sweep.min(session.idle_deadline(self.limits.idle));
        }
    }

    /// If a sweep is due, returns the sessions that have been idle for too long and those whose output is waiting.
    pub(in crate::engine) fn sweep(&mut self, now: i64) -> Option<(Vec<SessionId>, Vec<SessionId>)> {
        if now < self.next_sweep {
            return None;
        }
        self.next_sweep = i64::MAX;
        let (mut idle, mut over) = (Vec::new(), Vec::new());
        for (id, session) in self.slots.iter_mut().enumerate() {
            let (id, Some(session)) = (id as SessionId, session) else { continue };
            if self.limits.idle > 0 && !session.internal && !session.is_waiting() {
                let deadline = session.idle_deadline(self.limits.idle);
                if deadline <= now {
                    idle.push(id);
                    continue;
                }
                self.next_sweep = self.next_sweep.min(deadline.max(now + SWEEP_INTERVAL_MS));
            }
            if session.host_buffer.bytes > 0 {
                session.host_buffer.is_stuck = now - session.host_buffer.since >= SWEEP_INTERVAL_MS;
                self.next_sweep = now + SWEEP_INTERVAL_MS;
                over.push(id);
            } else if session.over_soft_limit_since.is_some() {
                over.push(id);
            }
        }
        Some((idle, over))
    }

    /// When [`Sessions::sweep`] is due.
    pub(in crate::engine) fn next_sweep(&self) -> Option<i64> {
        (self.next_sweep != i64::MAX).then_some(self.next_sweep)
    }
}

impl Session {
    /// Whether the client waits for the server, which exempts it from `timeout`.
    fn is_waiting(&self) -> bool {
        self.blocked.is_some() || self.paused || self.subscriptions() > 0 || self.monitor || self.is_replica()
    }

    /// When the session will have been idle for more than `timeout` seconds.
    fn idle_deadline(&self, timeout: i64) -> i64 {
        self.active.saturating_add(timeout.saturating_mul(1000)).saturating_add(1)
    }
}

impl crate::memory::Relocate for Sessions {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.slots);
        mover.vector(&mut self.free);
        [&mut self.listed, &mut self.resumable, &mut self.yielded].into_iter().for_each(|queue| mover.deque(queue));
        for session in self.slots.iter_mut().flatten() {
            mover.boxed(session);
            mover.string(&mut session.address);
            mover.string(&mut session.local_address);
            for name in [&mut session.name, &mut session.library.0, &mut session.library.1] {
                mover.vector(name);
            }
            if let Some(parser) = &mut session.parser {
                mover.boxed(parser);
                parser.relocate(mover);
            }
            if cfg!(feature = "replication") {
                session.follower.iter_mut().for_each(|follower| follower.relocate(mover));
                session.link.iter_mut().for_each(|link| mover.boxed(link));
            }
            mover.vector(&mut session.watched);
            session.watched.iter_mut().for_each(|(_, key)| mover.bytes(key));
            for names in [&mut session.channels, &mut session.patterns, &mut session.shard_channels] {
                names.relocate(mover);
            }
            if let Some(tracks) = &mut session.tracks {
                mover.boxed(tracks);
                tracks.prefixes.relocate(mover);
            }
            if let Some(blocked) = &mut session.blocked {
                blocked.args.relocate(mover);
                mover.boxed(&mut blocked.wait);
                mover.names(&mut blocked.wait.keys);
            }
            mover.vector(&mut session.out);
            mover.vector(&mut session.pending);
            if let Some(transaction) = &mut session.transaction {
                mover.vector(&mut transaction.queue);
                transaction.queue.iter_mut().for_each(|(_, args)| args.relocate(mover));
            }
        }
    }
}
