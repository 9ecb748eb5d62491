//! The master's side of replication: SYNC, PSYNC and REPLCONF, the list of replicas and their acknowledged offsets,
//! heartbeats and timeouts.

use super::apply::POSITION;
use super::snapshot::confirm_snapshot;
use super::{IS_SUPPORTED, Replication};
use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome};
use crate::engine::clients::session::{Follower, FollowerStage as Stage};
use crate::engine::{Call, Config, Engine, SessionId, Sessions};
use crate::resp::{Fault, Reply};

/// Milliseconds between two checks for replicas that have timed out.
const CHECK_INTERVAL_MS: i64 = 1000;

pub(super) fn replconf(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    if args.len().is_multiple_of(2) {
        return Err(Fault::Syntax);
    }
    if args.len() == 5 && args.at(1) == POSITION && engine.loading.is_replayer(call.session) {
        // DEBUG LOADAOF reads the log of an attached store, whose position is already known.
        if !engine.persist.is_attached() {
            engine.replication.restore_position(args, engine.keyspace.now());
        }
        return Ok(Outcome::Done);
    }
    if args.is(1, "feed") {
        if !engine.replication.take_feed(&mut engine.sessions, &engine.config, call.session, engine.keyspace.now())? {
            // A feed exits at an error reply, but connects again with growing delays if it is disconnected.
            engine.kill(call.session);
        }
        return Ok(Outcome::Done);
    }
    let now = engine.keyspace.now();
    for at in (1..args.len()).step_by(2) {
        let (name, value) = (args.at(at).to_ascii_lowercase(), args.at(at + 1));
        if name == b"ack" || name == b"fack" {
            let offset = parse_i64(value).and_then(|offset| u64::try_from(offset).ok());
            let Some(follower) = &mut engine.sessions.caller(call.session).follower else { return Ok(Outcome::Done) };
            let place = if name == b"ack" { &mut follower.applied } else { follower.durable.get_or_insert(0) };
            *place = (*place).max(offset.unwrap_or(0));
            follower.heard = now;
            if at + 2 >= args.len() {
                confirm_snapshot(&mut engine.sessions, call.session);
                engine.serve_acknowledged(None);
                return Ok(Outcome::Done);
            }
            continue;
        }
        let number = parse_i64(value);
        let follower = engine.sessions.caller(call.session).follower.get_or_insert_default();
        match name.as_slice() {
            b"listening-port" => follower.port = number.ok_or(Fault::NotInteger)?,
            b"ip-address" => follower.host = Some(String::from_utf8_lossy(value).into_owned()),
            b"capa" => {
                follower.supports_psync2 |= value.eq_ignore_ascii_case(b"psync2");
                follower.supports_eof |= value.eq_ignore_ascii_case(b"eof");
            }
            // GETACK has an effect only when a replica receives it from its master.
            b"getack" => {}
            b"version" => {
                let major = value.split(|&byte| byte == b'.').next().and_then(crate::bytes::number::parse_i64);
                follower.reads_valkey = major >= Some(9);
            }
            b"rdb-only" | b"rdb-filter-only" if number == Some(0) || value.is_empty() => {}
            _ => return Err(Fault::naming("ERR Unrecognized REPLCONF option: ", args.at(at), "")),
        }
    }
    call.reply().ok();
    Ok(Outcome::Done)
}

pub(super) fn sync(engine: &mut Engine, call: Call) -> Handled {
    if engine.sessions.caller(call.session).follower.as_ref().is_some_and(|follower| follower.stage != Stage::Greeting)
    {
        return Ok(Outcome::Done);
    }
    engine.replication.check_source(engine.cluster.is_joining())?;
    engine.sessions.caller(call.session).follower.get_or_insert_default().is_silent = true;
    engine.replication.add_follower(&mut engine.sessions, call.session, Stage::Waiting, engine.keyspace.now());
    engine.begin_snapshots();
    Ok(Outcome::Done)
}

pub(super) fn psync(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    if engine.sessions.caller(call.session).follower.as_ref().is_some_and(|follower| follower.stage != Stage::Greeting)
    {
        return Ok(Outcome::Done);
    }
    if args.is(3, "failover") {
        engine.replication.check_promotion(args.at(1))?;
        engine.promote_to_master();
    }
    engine.replication.check_source(engine.cluster.is_joining())?;
    let offset = parse_i64(args.at(2)).ok_or(Fault::NotInteger)?;
    engine.feed_followers();
    let now = engine.keyspace.now();
    if engine.replication.continue_stream(&mut engine.sessions, &engine.config, &mut call, offset, now) {
        return Ok(Outcome::Done);
    }
    if args.at(1) != b"?" {
        engine.replication.syncs[2] += 1;
    }
    engine.replication.add_follower(&mut engine.sessions, call.session, Stage::Waiting, engine.keyspace.now());
    engine.begin_snapshots();
    Ok(Outcome::Done)
}

const NO_MASTER_LINK: Fault = Fault::Text("NOMASTERLINK Can't SYNC while not connected with my master");

impl Replication {
    /// Refuses replicas while this server has lost its own master, or has yet to join its cluster.
    pub(super) fn check_source(&self, is_joining: bool) -> Result<(), Fault> {
        match &self.master {
            Some(master) if !master.is_connected() => Err(NO_MASTER_LINK),
            _ if is_joining => Err(NO_MASTER_LINK),
            _ => Ok(()),
        }
    }

    /// Attempts a partial resynchronization from `offset`. The history ID must match, and the backlog must cover the
    /// offset.
    fn continue_stream(
        &mut self,
        sessions: &mut Sessions,
        config: &Config,
        call: &mut Call,
        offset: i64,
        now: i64,
    ) -> bool {
        let (asked, current) = (call.args.at(1), self.history());
        let Ok(offset) = u64::try_from(offset) else { return false };
        let before = |(id, end): (super::HistoryId, u64)| asked == id && offset <= end;
        if asked != current && !self.before.is_some_and(before) {
            return false;
        }
        let Some((first, second)) = self.backlog.as_ref().and_then(|backlog| backlog.since(offset)) else {
            return false;
        };
        // A snapshot is sent in pieces, so it works when there is no memory for a copy of the backlog.
        if !crate::memory::grow_buffer(
            call.out,
            first.len() + second.len() + size_of_val(&current) + "+CONTINUE \r\n".len(),
        ) {
            return false;
        }
        let supports_psync2 = sessions.get(call.session).and_then(|session| session.follower.as_ref());
        let supports_psync2 = supports_psync2.is_some_and(|follower| follower.supports_psync2);
        let mut reply = Reply::new(call.out, false);
        match supports_psync2 {
            true => reply.simple(&format!("CONTINUE {}", String::from_utf8_lossy(&current))),
            false => reply.simple("CONTINUE"),
        }
        reply.raw(first);
        reply.raw(second);
        self.syncs[1] += 1;
        config.notice("Partial resynchronization request from a replica accepted");
        self.add_follower(sessions, call.session, Stage::Online, now);
        true
    }

    fn add_follower(&mut self, sessions: &mut Sessions, id: SessionId, stage: Stage, now: i64) {
        let Some(session) = sessions.get_mut(id) else { return };
        let follower = session.follower.get_or_insert_default();
        (follower.stage, follower.heard, follower.applied) = (stage, now, 0);
        if self.followers.is_empty() {
            (self.last_ping, self.last_check) = (now, now);
        }
        if !self.followers.contains(&id) {
            self.followers.push(id);
        }
    }

    fn next_ping(&self) -> i64 {
        self.last_ping + self.settings.ping_period * 1000
    }

    /// Forgets a session that is closing. Returns whether there were replicas, one of which may be waiting for a snapshot.
    pub(in crate::engine) fn remove_follower(&mut self, id: SessionId, now: i64) -> bool {
        let had_followers = !self.followers.is_empty();
        self.followers.retain(|&follower| follower != id);
        if had_followers && self.followers.is_empty() {
            self.alone_since = now;
        }
        had_followers
    }

    /// Asks all replicas for their offsets. This moves the offset, so it must wait for the end of a pause.
    pub(in crate::engine) fn request_acks(&mut self) {
        if !self.followers.is_empty() {
            self.send_to_followers(&[b"REPLCONF", b"GETACK", b"*"]);
        }
    }

    pub(in crate::engine) fn has_followers(&self) -> bool {
        IS_SUPPORTED && !self.followers.is_empty()
    }

    /// Whether a replica has yet to acknowledge the whole stream. One that used SYNC never reports its offset.
    pub(in crate::engine) fn has_lagging_follower(&self, sessions: &Sessions) -> bool {
        self.followers(sessions).any(|follower| !follower.is_silent && follower.applied < self.offset)
    }

    /// Logs how far behind each replica is at shutdown.
    pub(in crate::engine) fn log_final_offsets(&self, sessions: &Sessions, config: &Config) {
        let (mut all, mut in_sync) = (0, 0);
        for ((host, port), applied, _) in self.follower_addresses(sessions) {
            all += 1;
            in_sync += (applied >= self.offset) as u32;
            if applied < self.offset {
                let behind = self.offset - applied;
                config.notice(&format!(
                    "Lagging replica {host}:{port} reported offset {applied}, {behind} behind master"
                ));
            }
        }
        config.notice(&format!("{in_sync} of {all} replicas are in sync when shutting down."));
    }

    /// Writes a command that is not an effect, such as PING, to the stream.
    pub(in crate::engine) fn send_to_followers(&mut self, words: &[&[u8]]) {
        if let Some(writer) = self.writer() {
            writer.write_command(words);
        }
    }

    /// The number of replicas that have acknowledged `offset`. With `in_logs`, it must be durable in their logs.
    pub(in crate::engine) fn count_acknowledged(&self, sessions: &Sessions, offset: u64, in_logs: bool) -> i64 {
        let has = |follower: &Follower| {
            let place = if in_logs { follower.durable } else { Some(follower.applied) };
            follower.stage == Stage::Online && place >= Some(offset)
        };
        self.followers(sessions).filter(|follower| has(follower)).count() as i64
    }

    /// The replicas whose connections are open.
    pub(super) fn followers<'a>(&'a self, sessions: &'a Sessions) -> impl Iterator<Item = &'a Follower> {
        let sessions = self.followers.iter().filter_map(|&id| sessions.get(id));
        sessions.filter(|session| !session.killed).filter_map(|session| session.follower.as_deref())
    }

    /// The session of the follower with this index, if there are that many.
    pub(in crate::engine) fn follower_at(&self, index: usize) -> Option<SessionId> {
        self.followers.get(index).copied().filter(|_| IS_SUPPORTED)
    }

    /// The memory of the replicas' output buffers and of the unsent part of the stream.
    pub(in crate::engine) fn follower_bytes(&self, sessions: &Sessions) -> usize {
        let sessions = self.followers.iter().filter_map(|&id| sessions.get(id));
        let waiting = sessions.map(|session| {
            session.out.capacity() + session.follower.as_ref().map_or(0, |follower| follower.heap_bytes())
        });
        waiting.sum::<usize>() + self.writer.as_ref().map_or(0, |writer| writer.capacity())
    }

    /// The number of online replicas whose lag is within `min-replicas-max-lag`.
    pub(super) fn good_followers(&self, sessions: &Sessions, now: i64) -> i64 {
        let max_lag = self.settings.max_lag;
        let good = |follower: &&Follower| follower.stage == Stage::Online && (now - follower.heard) / 1000 <= max_lag;
        self.followers(sessions).filter(good).count() as i64
    }

    pub(super) fn next_master_tick(&self) -> Option<i64> {
        self.backlog.as_ref()?;
        let ttl = self.settings.backlog_ttl * 1000;
        match self.followers.is_empty() {
            true => (ttl > 0 && self.master.is_none()).then_some(self.alone_since + ttl),
            false => Some(self.next_ping().min(self.last_check + CHECK_INTERVAL_MS)),
        }
    }

    /// Frees the backlog. The offset no longer tracks writes after this, so the history ID must change.
    pub(super) fn drop_backlog(&mut self, now_us: i64) {
        let id = self.derive_history(now_us);
        (self.backlog, self.writer) = (None, None);
        (self.id, self.before) = (Some(id), None);
    }

    pub(in crate::engine) fn set_backlog_size(&mut self, size: usize) {
        self.settings.backlog_size = size;
        if let Some(backlog) = &mut self.backlog {
            backlog.resize(size);
        }
    }

    /// Whether the stream can be emptied into the backlog without taking memory: no replica is connected, and the
    /// backlog would not be allocated from `free_bytes`.
    pub(in crate::engine) fn only_feeds_backlog(&self, sessions: &Sessions, free_bytes: usize) -> bool {
        let is_connected = |&id: &SessionId| sessions.get(id).is_some_and(|session| !session.killed);
        let takes_nothing =
            self.backlog.as_ref().is_some_and(|backlog| backlog.held() > 0 || backlog.size() > free_bytes);
        IS_SUPPORTED && takes_nothing && !self.followers.iter().any(is_connected)
    }
}

impl Engine {
    #[inline(never)]
    pub(super) fn tick_master(&mut self) {
        let now = self.keyspace.now();
        let settings = &self.replication.settings;
        let timeout = settings.timeout * 1000;
        if self.replication.followers.is_empty() {
            let ttl = settings.backlog_ttl * 1000;
            if ttl > 0 && self.replication.master.is_none() && now - self.replication.alone_since >= ttl {
                self.feed_followers();
                self.replication.drop_backlog(self.keyspace.now_us());
                self.refresh_listeners();
            }
            return;
        }
        // A cluster does not advertise a replica at the offset 0, so an idle master must move on from there.
        let is_at_zero = self.keyspace.is_clustered && self.replication.written() == 0;
        if now >= self.replication.next_ping() || is_at_zero {
            self.replication.last_ping = now;
            // During a failover or shutdown, the offset must stand still so that replicas can catch up.
            if !self.pauses.is_stepping_down() {
                self.replication.send_to_followers(&[b"PING"]);
            }
        }
        if now >= self.replication.last_check + CHECK_INTERVAL_MS {
            self.replication.last_check = now;
            let late = |follower: &Follower| {
                follower.stage == Stage::Online && !follower.is_silent && now - follower.heard > timeout
            };
            let late: Vec<SessionId> = (self.replication.followers.iter().copied())
                .filter(|&id| self.sessions.get(id).and_then(|session| session.follower.as_deref()).is_some_and(late))
                .collect();
            for id in late {
                self.config.notice("Disconnecting timedout replica (streaming sync)");
                self.kill(id);
            }
        }
    }
}
