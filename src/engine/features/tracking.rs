//! CLIENT TRACKING: sends invalidation messages to clients that cache keys.
//!
//! In the default mode, the table records which clients have read each key (its "holders"). The first change notifies
//! them and removes the key. With BCAST, only prefixes are recorded, and the changed keys under them are sent once for
//! each batch of input.
//!
//! An entry identifies both a session and the client ID that it had at the time, so the entries of disconnected clients
//! need no cleanup. They are removed at the key's next change, or evicted under `tracking-table-max-keys`.
//!
//! The table is also limited to a share of the memory. If a key cannot be recorded at all, all keys are invalidated for
//! every client, which is always safe.

use crate::bytes::Rng;
use crate::bytes::number::parse_i64;
use crate::commands::spec::flags;
use crate::commands::{Handled, Outcome};
use crate::engine::clients::session::{ClientRef, Sessions, Tracks, registration_bytes};
use crate::engine::command::table::Command;
use crate::engine::memory::Memory;
use crate::engine::{Call, Engine, EngineHandler, Session, SessionId};
use crate::memory::{RESERVE, Usage};
use crate::resp::{Args, Fault, Reply};
use crate::structures::dict::{Dict, Keyed};
use crate::structures::ordered::{OrderedMap, OrderedSet};

crate::commands! {
    /// The CLIENT commands about tracking.
    pub static TABLE: EngineHandler, group "connection";

    /// Sets whether the keys read by the next command are tracked.
    "client|caching" {
        since "6.0.0", cost "O(1)", flags [LOADING NOSCRIPT STALE],
        args "mode=(YES | NO)",
        reply "ok",
        marks [STATE NO_METHOD],
        run caching,
    }
    /// Returns the ID of the client that receives invalidation messages: 0 for this one, -1 if tracking is off.
    "client|getredir" {
        since "6.0.0", cost "O(1)", flags [LOADING NOSCRIPT STALE],
        args "",
        reply "int",
        marks [STATE REPEATS],
        run getredir,
    }
    /// Enables or disables invalidation messages for client-side caching.
    "client|tracking" {
        since "6.0.0", cost "O(1); with prefixes O(N) where N is their number, squared",
        flags [LOADING NOSCRIPT STALE],
        args "status=(ON | OFF) [REDIRECT client-id:int] [(PREFIX prefix)...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
        reply "ok",
        marks [STATE KEEPS NO_METHOD],
        run tracking,
    }
    /// Returns the connection's tracking settings.
    "client|trackinginfo" {
        since "6.2.0", cost "O(1)", flags [LOADING NOSCRIPT STALE],
        args "",
        reply "{any}",
        marks [STATE REPEATS],
        run trackinginfo,
    }
}

/// The channel on which RESP2 clients receive invalidation messages.
const CHANNEL: &[u8] = b"__redis__:invalidate";

/// The number of keys to evict from a full table before one command. It is multiplied by `found_full`.
const EVICTIONS_PER_ROUND: usize = 100;

/// The table may take this fraction of `memoryLimit`, and twice that fraction of `maxmemory`.
const MEMORY_SHARE: usize = 16;

/// The approximate bytes of a key in the table, excluding its name and its holders.
const KEY_BYTES: usize = 80;

/// The maximum number of changed keys in one message for a prefix.
const MAX_CHANGED: usize = 4096;

/// Whether a copy of `key` leaves enough memory for replies and deletions.
fn has_room_for(key: &[u8], usage: Option<Usage>) -> bool {
    usage.is_none_or(|usage| !usage.exhausted && usage.free() > RESERVE.min(usage.limit / 32) + 2 * key.len())
}

/// A key and the clients that have read it.
struct TrackedKey {
    key: Box<[u8]>,
    holders: Vec<ClientRef>,
}

impl Keyed for TrackedKey {
    fn key(&self) -> &[u8] {
        &self.key
    }
}

/// The clients that track a prefix, and the keys under it that changed since the last broadcast, each with its last
/// writer.
#[derive(Default)]
struct Prefix {
    holders: OrderedSet<ClientRef>,
    changed: OrderedMap<Box<[u8]>, Option<ClientRef>>,
}

/// The tracked keys and prefixes of all sessions.
pub(crate) struct TrackingTable {
    /// The number of sessions that have tracking enabled.
    sessions: usize,
    /// How many of them have [`Tracks::is_for_host`].
    host_sessions: usize,
    /// `tracking-table-max-keys`; 0 for no limit.
    limit: usize,
    keys: Dict<TrackedKey>,
    holders: usize,
    /// The total length of the keys, and the limit for [`TrackingTable::bytes`].
    name_bytes: usize,
    max_bytes: usize,
    /// A read or a change was not recorded. All keys are invalidated once the current input has been answered.
    has_overflowed: bool,
    prefixes: OrderedMap<Box<[u8]>, Prefix>,
    /// The approximate memory of the prefixes, here and in the sessions.
    pub(in crate::engine) prefix_bytes: usize,
    /// Whether any prefix has changes to broadcast.
    changed: bool,
    /// The number of consecutive times that the table was over its limit. Eviction effort grows with it.
    found_full: usize,
    /// A separate generator, so that tracking does not change the keyspace's random sequence.
    rng: Rng,
    seed: u64,
}

impl TrackingTable {
    pub(crate) fn new(seed: u64) -> Self {
        TrackingTable {
            sessions: 0,
            host_sessions: 0,
            limit: 1_000_000,
            keys: Dict::new(seed),
            holders: 0,
            name_bytes: 0,
            max_bytes: usize::MAX,
            has_overflowed: false,
            prefixes: OrderedMap::new(),
            prefix_bytes: 0,
            changed: false,
            found_full: 0,
            rng: Rng::new(seed),
            seed,
        }
    }

    /// Adds the memory by which the tables grow for `count` further prefixes of a session.
    pub(in crate::engine) fn add_growth(&self, need: &mut crate::memory::Need, session: &Session, count: usize) {
        need.piece(self.prefixes.growth(count));
        need.piece(session.tracks.as_ref().map_or(0, |tracks| tracks.prefixes.growth(count)));
    }

    /// The numbers of keys, of holders over all keys, and of prefixes.
    pub(crate) fn counts(&self) -> (usize, usize, usize) {
        (self.keys.len(), self.holders, self.prefixes.len())
    }

    /// Whether any session has tracking enabled.
    #[inline(always)]
    pub(in crate::engine) fn is_active(&self) -> bool {
        self.sessions > 0
    }

    /// The number of sessions that have tracking enabled.
    pub(in crate::engine) fn sessions(&self) -> usize {
        self.sessions
    }

    /// Whether keys are tracked only for clients with scoped tokens, which read a key again when it is due to expire.
    pub(in crate::engine) fn is_only_for_host(&self) -> bool {
        self.sessions == self.host_sessions
    }

    /// Sets `tracking-table-max-keys`.
    pub(in crate::engine) fn set_limit(&mut self, limit: usize) {
        self.limit = limit;
    }

    /// The approximate memory of the table.
    pub(in crate::engine) fn bytes(&self) -> usize {
        self.name_bytes + KEY_BYTES * self.keys.len() + size_of::<ClientRef>() * self.holders
    }

    /// Whether the table holds more than `tracking-table-max-keys` or its share of the memory.
    fn is_over_limit(&self) -> bool {
        self.limit > 0 && self.keys.len() > self.limit || self.bytes() > self.max_bytes
    }

    /// Milliseconds until keys should be evicted, if there are too many. `interval` is the period of `hz`.
    pub(in crate::engine) fn eviction_delay(&self, interval: i64) -> Option<i64> {
        self.is_over_limit().then_some(if self.found_full > 0 { 1 } else { interval })
    }

    fn clear_keys(&mut self) {
        self.keys = Dict::new(self.seed);
        (self.holders, self.name_bytes) = (0, 0);
    }

    /// Ends a session's tracking.
    pub(in crate::engine) fn remove_session(&mut self, id: SessionId, session: &mut Session) {
        let Some(tracks) = session.tracks.take() else { return };
        let holder = ClientRef { session: id, client: session.client_id };
        for prefix in tracks.prefixes.iter() {
            self.prefix_bytes -= registration_bytes(prefix);
            if let Some(state) = self.prefixes.get_mut(prefix) {
                state.holders.remove(&holder);
                if state.holders.is_empty() {
                    self.prefixes.remove(prefix);
                }
            }
        }
        self.sessions -= 1;
        self.host_sessions -= usize::from(tracks.is_for_host);
        if self.sessions == 0 {
            self.clear_keys();
            self.has_overflowed = false;
        }
    }

    /// Records the keys that a session's command has read, and resets CLIENT CACHING.
    pub(in crate::engine) fn remember_keys(
        &mut self,
        id: SessionId,
        session: &mut Session,
        command: Command,
        args: Args,
        memory: &Memory,
    ) {
        let holder = ClientRef { session: id, client: session.client_id };
        let in_transaction = session.transaction.is_some();
        let Some(tracks) = session.tracks.as_deref_mut() else { return };
        let caching = tracks.caching;
        // Inside MULTI, CLIENT CACHING stays in effect until EXEC has finished.
        if !in_transaction && !command.spec.name.starts_with("client|") {
            tracks.caching = false;
        }
        let wanted = !(tracks.bcast || tracks.optin && !caching || tracks.optout && caching);
        // A script's keys are tracked by the commands that it calls.
        if !wanted
            || !command.spec.has(flags::READONLY)
            || command.spec.has(flags::PUBSUB)
            || command.spec.runs_script()
        {
            return;
        }
        command.spec.visit_keys(args, &mut |at, flags| {
            if flags.contains("not_key") {
                return;
            }
            let key = args.at(at);
            // Keys are evicted only between commands, and a script can read any number of them.
            self.has_overflowed |= self.bytes() / 2 > self.max_bytes || !has_room_for(key, memory.usage());
            if self.has_overflowed {
                return;
            }
            let make = || TrackedKey { key: key.into(), holders: Vec::with_capacity(1) };
            let (entry, is_new) = self.keys.get_or_insert_with(key, make);
            self.name_bytes += if is_new { key.len() } else { 0 };
            // Session IDs are reused. Replacing the previous client bounds the list by the peak number of connections.
            match entry.holders.binary_search_by_key(&id, |other| other.session) {
                Ok(place) => entry.holders[place] = holder,
                Err(place) => {
                    entry.holders.insert(place, holder);
                    self.holders += 1;
                }
            }
        });
    }

    /// Records a changed key for the prefixes that it begins with. `by` is the client that changed it.
    pub(in crate::engine) fn record_change(&mut self, memory: &Memory, key: &[u8], by: Option<ClientRef>) {
        for (prefix, state) in self.prefixes.iter_mut() {
            if key.starts_with(prefix) && !self.has_overflowed {
                if state.changed.len() >= MAX_CHANGED || !has_room_for(key, memory.usage()) {
                    self.has_overflowed = true;
                    state.changed.clear();
                } else {
                    state.changed.insert(key.into(), by);
                    self.changed = true;
                }
            }
        }
    }
}

/// The keys that a message invalidates.
enum Invalidated<'a> {
    Key(&'a [u8]),
    Keys(&'a [&'a [u8]]),
    /// All keys, after a flush or an overflow of the table.
    All,
}

fn write_invalidated(reply: &mut Reply, invalidated: &Invalidated) {
    match invalidated {
        Invalidated::All => reply.null(),
        Invalidated::Key(key) => {
            reply.array(1);
            reply.bulk(key);
        }
        Invalidated::Keys(keys) => {
            reply.array(keys.len());
            keys.iter().for_each(|key| reply.bulk(key));
        }
    }
}

/// A client's session, unless it has disconnected or is being closed.
fn live(sessions: &Sessions, client: ClientRef) -> Option<&Session> {
    sessions.of_client(client).filter(|session| !session.killed)
}

impl Engine {
    /// Sends an invalidation to the clients that have read `key`. `by` is the client that changed it.
    pub(in crate::engine) fn invalidate_key(&mut self, key: &[u8], by: Option<ClientRef>) {
        if let Some(entry) = self.tracking.keys.remove(key) {
            self.invalidate_removed(entry, by);
        }
    }

    /// The same for an entry that has been taken out of the table.
    fn invalidate_removed(&mut self, entry: TrackedKey, by: Option<ClientRef>) {
        self.tracking.holders -= entry.holders.len();
        self.tracking.name_bytes -= entry.key.len();
        for holder in entry.holders {
            let tracks = live(&self.sessions, holder).and_then(|session| session.tracks.as_deref());
            let own = by == Some(holder);
            if tracks.is_some_and(|tracks| !(tracks.bcast || tracks.noloop && own)) {
                self.send_tracking(holder, Invalidated::Key(&entry.key));
            }
        }
    }

    /// Invalidates all keys for every tracking client, and empties the table.
    pub(in crate::engine) fn invalidate_all(&mut self) {
        let trackers: Vec<ClientRef> = self
            .sessions
            .iter()
            .filter(|(_, session)| session.tracks.is_some())
            .map(|(id, session)| ClientRef { session: id, client: session.client_id })
            .collect();
        for holder in trackers {
            self.send_tracking(holder, Invalidated::All);
        }
        self.tracking.clear_keys();
    }

    /// Sends BCAST clients the keys that changed since the last call. Invalidates all keys if the table has overflowed.
    pub(in crate::engine) fn broadcast_changes(&mut self) {
        if std::mem::take(&mut self.tracking.has_overflowed) {
            self.tracking.prefixes.values_mut().for_each(|state| state.changed.clear());
            self.invalidate_all();
        }
        if !std::mem::take(&mut self.tracking.changed) {
            return;
        }
        // There may be no memory to copy a long prefix, so the states are emptied before anything is sent.
        let states = self.tracking.prefixes.values_mut().filter(|state| !state.changed.is_empty());
        let batches: Vec<(_, Vec<ClientRef>)> =
            states.map(|state| (std::mem::take(&mut state.changed), state.holders.iter().copied().collect())).collect();
        for (changed, holders) in batches {
            for holder in holders {
                let noloop = live(&self.sessions, holder)
                    .and_then(|session| session.tracks.as_deref())
                    .is_some_and(|tracks| tracks.noloop);
                let others = changed.iter().filter(|(_, by)| !(noloop && **by == Some(holder)));
                let keys: Vec<&[u8]> = others.map(|(key, _)| &**key).collect();
                if !keys.is_empty() {
                    self.send_tracking(holder, Invalidated::Keys(&keys));
                }
            }
        }
    }

    /// Evicts and invalidates random keys if the table is over its limit.
    pub(in crate::engine) fn limit_tracking(&mut self) {
        let limit = self.memory.usage().map_or(usize::MAX, |usage| usage.limit);
        let maxmemory = if self.memory.limit() > 0 { self.memory.limit().saturating_mul(2) } else { usize::MAX };
        let table = &mut self.tracking;
        table.max_bytes = (limit.min(maxmemory) / MEMORY_SHARE).max(RESERVE);
        if !table.is_over_limit() {
            table.found_full = 0;
            return;
        }
        table.found_full += 1;
        for _ in 0..EVICTIONS_PER_ROUND.saturating_mul(self.tracking.found_full) {
            let table = &mut self.tracking;
            // There may be no memory to copy a long name, so its hash identifies the entry.
            let hash = table.keys.random(&mut table.rng).map(|entry| table.keys.hash_of(&entry.key));
            let Some(entry) = hash.and_then(|hash| table.keys.take_hashed(hash, |_| true)) else { break };
            self.invalidate_removed(entry, None);
            if !self.tracking.is_over_limit() {
                self.tracking.found_full = 0;
                return;
            }
        }
    }

    /// Sends an invalidation message to a tracking client, or to the client that it redirects to.
    fn send_tracking(&mut self, holder: ClientRef, invalidated: Invalidated) {
        let Some(tracks) = live(&self.sessions, holder).and_then(|session| session.tracks.as_deref()) else { return };
        let redirect = tracks.redirect;
        let target = redirect.unwrap_or(holder);
        let Some(session) = live(&self.sessions, target) else {
            if let Some(tracks) =
                self.sessions.get_mut(holder.session).and_then(|session| session.tracks.as_deref_mut())
            {
                tracks.broken = true;
            }
            self.write_to(holder.session, |reply| {
                if reply.resp3() {
                    reply.push(2);
                    reply.bulk(b"tracking-redir-broken");
                    reply.int(target.client);
                }
            });
            return;
        };
        if !(session.resp3 || redirect.is_some() && session.subscriptions() > 0) {
            return;
        }
        self.write_to(target.session, |reply| {
            if reply.resp3() {
                reply.push(2);
                reply.bulk(b"invalidate");
            } else {
                reply.array(3);
                reply.bulk(b"message");
                reply.bulk(CHANNEL);
            }
            write_invalidated(reply, &invalidated);
        });
    }
}

fn overlaps(a: &[u8], b: &[u8]) -> bool {
    let common = a.len().min(b.len());
    a[..common] == b[..common]
}

fn overlap(prefix: &[u8], what: &[u8], other: &[u8]) -> Fault {
    let parts: [&[u8]; 7] = [
        b"ERR Prefix '",
        prefix,
        b"' overlaps with ",
        what,
        b" prefix '",
        other,
        b"'. Prefixes for a single client must not overlap.",
    ];
    Fault::made(parts.concat())
}

fn tracking(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    let mut given = Tracks::default();
    let mut prefixes: Vec<&[u8]> = Vec::new();
    let mut at = 3;
    while at < args.len() {
        let more = at + 1 < args.len();
        if args.is(at, "redirect") && more {
            if given.redirect.is_some() {
                return Err(Fault::Text("ERR A client can only redirect to a single other client"));
            }
            let client = parse_i64(args.at(at + 1)).ok_or(Fault::NotInteger)?;
            let found = engine.sessions.iter().find(|(_, session)| session.client_id == client && !session.killed);
            let (session, _) = found.ok_or(Fault::Text("ERR The client ID you want redirect to does not exist"))?;
            given.redirect = Some(ClientRef { session, client });
            at += 1;
        } else if args.is(at, "prefix") && more {
            prefixes.push(args.at(at + 1));
            at += 1;
        } else if args.is(at, "bcast") {
            given.bcast = true;
        } else if args.is(at, "optin") {
            given.optin = true;
        } else if args.is(at, "optout") {
            given.optout = true;
        } else if args.is(at, "noloop") {
            given.noloop = true;
        } else {
            return Err(Fault::Syntax);
        }
        at += 1;
    }
    if args.is(2, "on") {
        start(engine, &call, given, &prefixes)?;
    } else if args.is(2, "off") {
        let session = engine.sessions.get_mut(call.session).expect("the caller is open");
        engine.tracking.remove_session(call.session, session);
        engine.refresh_listeners();
    } else {
        return Err(Fault::Syntax);
    }
    call.reply().ok();
    Ok(Outcome::Done)
}

fn start(engine: &mut Engine, call: &Call, mut given: Tracks, prefixes: &[&[u8]]) -> Result<(), Fault> {
    if !given.bcast && !prefixes.is_empty() {
        return Err(Fault::Text("ERR PREFIX option requires BCAST mode to be enabled"));
    }
    let held = engine.sessions.caller(call.session).tracks.as_deref();
    if held.is_some_and(|held| held.bcast != given.bcast) {
        return Err(Fault::Text(
            "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it \
             with a different mode.",
        ));
    }
    if given.bcast && (given.optin || given.optout) {
        return Err(Fault::Text("ERR OPTIN and OPTOUT are not compatible with BCAST"));
    }
    if given.optin && given.optout {
        return Err(Fault::Text("ERR You can't specify both OPTIN mode and OPTOUT mode"));
    }
    if held.is_some_and(|held| given.optin && held.optout || given.optout && held.optin) {
        return Err(Fault::Text(
            "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it \
             with a different mode.",
        ));
    }
    for (at, prefix) in prefixes.iter().enumerate() {
        if let Some(other) = held.and_then(|held| held.prefixes.iter().find(|other| overlaps(prefix, other))) {
            return Err(overlap(prefix, b"an existing", other));
        }
        if let Some(other) = prefixes[at + 1..].iter().find(|other| overlaps(prefix, other)) {
            return Err(overlap(prefix, b"another provided", other));
        }
    }
    let new = held.is_none();
    let Some(holder) = engine.sessions.client(call.session) else { return Ok(()) };
    if let Some(held) = engine.sessions.caller(call.session).tracks.as_deref_mut() {
        given.prefixes = std::mem::take(&mut held.prefixes);
        given.caching = held.caching;
        given.is_for_host = held.is_for_host;
    } else {
        given.is_for_host = engine.sessions.caller(call.session).is_hidden;
        engine.tracking.host_sessions += usize::from(given.is_for_host);
    }
    if given.bcast {
        let all: [&[u8]; 1] = [b""];
        for prefix in if prefixes.is_empty() { &all } else { prefixes } {
            if given.prefixes.insert((*prefix).into()) {
                engine.tracking.prefix_bytes += registration_bytes(prefix);
            }
            engine.tracking.prefixes.or_default((*prefix).into()).holders.insert(holder);
        }
    }
    engine.sessions.caller(call.session).tracks = Some(Box::new(given));
    engine.tracking.sessions += new as usize;
    engine.refresh_listeners();
    Ok(())
}

fn caching(engine: &mut Engine, mut call: Call) -> Handled {
    let (yes, no) = (call.args.is(2, "yes"), call.args.is(2, "no"));
    let Some(tracks) = engine.sessions.caller(call.session).tracks.as_deref_mut() else {
        return Err(Fault::Text(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
        ));
    };
    if yes && !tracks.optin {
        return Err(Fault::Text("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."));
    }
    if no && !tracks.optout {
        return Err(Fault::Text("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."));
    }
    if !yes && !no {
        return Err(Fault::Syntax);
    }
    tracks.caching = true;
    call.reply().ok();
    Ok(Outcome::Done)
}

fn getredir(engine: &mut Engine, mut call: Call) -> Handled {
    let client = engine.sessions.caller(call.session).tracks.as_deref().map_or(-1, Tracks::redirect);
    call.reply().int(client);
    Ok(Outcome::Done)
}

fn trackinginfo(engine: &mut Engine, call: Call) -> Handled {
    let off = Tracks::default();
    let held = engine.sessions.caller(call.session).tracks.as_deref();
    let tracks = held.unwrap_or(&off);
    let flags: Vec<&str> = [
        ("on", held.is_some()),
        ("off", held.is_none()),
        ("bcast", tracks.bcast),
        ("optin", tracks.optin),
        ("caching-yes", tracks.optin && tracks.caching),
        ("optout", tracks.optout),
        ("caching-no", tracks.optout && tracks.caching),
        ("noloop", tracks.noloop),
        ("broken_redirect", tracks.broken),
    ]
    .into_iter()
    .filter_map(|(name, set)| set.then_some(name))
    .collect();
    let mut reply = Reply::new(call.out, call.resp3);
    reply.map(3);
    reply.bulk(b"flags");
    reply.set(flags.len());
    flags.iter().for_each(|flag| reply.bulk(flag.as_bytes()));
    reply.bulk(b"redirect");
    reply.int(if held.is_some() { tracks.redirect() } else { -1 });
    reply.bulk(b"prefixes");
    reply.array(tracks.prefixes.len());
    tracks.prefixes.iter().for_each(|prefix| reply.bulk(prefix));
    Ok(Outcome::Done)
}

impl crate::memory::Relocate for TrackedKey {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.bytes(&mut self.key);
        mover.vector(&mut self.holders);
    }
}

impl crate::memory::Relocate for TrackingTable {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        if cfg!(feature = "tracking") {
            self.keys.relocate(mover);
            self.prefixes.relocate_with(mover, |prefix, state, mover| {
                mover.bytes(prefix);
                state.holders.relocate_entries(mover);
            });
        }
    }
}

#[cfg(test)]
#[path = "tracking_tests.rs"]
mod tests;
