//! The master's side: who follows, what they get, and what they have said that they have.

use super::apply::POSITION;
use super::snapshot::Sending;
use super::{Backlog, IS_HERE};
use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Engine, SessionId};
use crate::memory::leaving;
use crate::resp::{Fault, Reply};

/// What a follower gets next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    /// Nothing yet: it introduces itself.
    #[default]
    Greeting,
    /// A snapshot, when its turn comes.
    Waiting,
    /// A snapshot.
    Snapshot,
    /// Nothing, until it says that it has read the snapshot: only then it knows where that ended.
    Confirming,
    /// The stream.
    Online,
}

/// A session whose client is a replica.
#[derive(Default)]
pub(crate) struct Follower {
    pub(super) stage: Stage,
    /// Where it serves clients itself.
    pub(super) port: i64,
    pub(super) host: Option<String>,
    /// It asked by SYNC, and says nothing from then on.
    pub(super) is_silent: bool,
    /// It reads `+CONTINUE` with an id.
    takes_ids: bool,
    /// It reads snapshots whose length is not known beforehand.
    pub(super) takes_marks: bool,
    pub(super) snapshot: Option<Sending>,
    /// The stream behind the snapshot.
    pub(super) waiting: Vec<u8>,
    /// Offsets of what it has applied, and of what is durable in its log.
    pub(super) applied: u64,
    pub(super) durable: u64,
    /// When it last said so, in milliseconds since 1970.
    pub(super) heard: i64,
}

impl Follower {
    /// Whether it gets what happens here; before that it only said that it may.
    pub(crate) fn is_served(&self) -> bool {
        self.stage != Stage::Greeting
    }

    /// Bytes that wait for it beside its session's output.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.len()
    }
}

pub(super) fn replconf(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    if args.len() % 2 == 0 {
        return Err(Fault::Syntax);
    }
    if args.len() == 5 && args.at(1) == POSITION && engine.replayer == Some(call.session) {
        engine.restore_position(args);
        return Ok(Outcome::Done);
    }
    if args.is(1, "feed") {
        engine.take_feed(call.session)?;
        return Ok(Outcome::Done);
    }
    let now = engine.keyspace.now();
    for at in (1..args.len()).step_by(2) {
        let (name, value) = (args.at(at).to_ascii_lowercase(), args.at(at + 1));
        if name == b"ack" || name == b"fack" {
            let offset = parse_i64(value).and_then(|offset| u64::try_from(offset).ok());
            let Some(follower) = &mut engine.caller(&call).follower else { return Ok(Outcome::Done) };
            let place = if name == b"ack" { &mut follower.applied } else { &mut follower.durable };
            *place = (*place).max(offset.unwrap_or(0));
            follower.heard = now;
            if at + 2 >= args.len() {
                engine.confirm_snapshot(call.session);
                engine.serve_acknowledged(None);
                return Ok(Outcome::Done);
            }
            continue;
        }
        let number = parse_i64(value);
        let follower = engine.caller(&call).follower.get_or_insert_default();
        match name.as_slice() {
            b"listening-port" => follower.port = number.ok_or(Fault::NotInteger)?,
            b"ip-address" => follower.host = Some(String::from_utf8_lossy(value).into_owned()),
            b"capa" => {
                follower.takes_ids |= value.eq_ignore_ascii_case(b"psync2");
                follower.takes_marks |= value.eq_ignore_ascii_case(b"eof");
            }
            // What a replica asks of its master alone, and what newer ones say of themselves.
            b"getack" | b"version" => {}
            b"rdb-only" | b"rdb-filter-only" if number == Some(0) || value.is_empty() => {}
            _ => return Err(Fault::naming("ERR Unrecognized REPLCONF option: ", args.at(at), "")),
        }
    }
    call.reply().ok();
    Ok(Outcome::Done)
}

pub(super) fn sync(engine: &mut Engine, call: Call) -> Handled {
    if engine.caller(&call).follower.as_ref().is_some_and(|follower| follower.stage != Stage::Greeting) {
        return Ok(Outcome::Done);
    }
    engine.check_source()?;
    engine.caller(&call).follower.get_or_insert_default().is_silent = true;
    engine.add_follower(call.session, Stage::Waiting);
    engine.begin_snapshots();
    Ok(Outcome::Done)
}

pub(super) fn psync(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    if engine.caller(&call).follower.as_ref().is_some_and(|follower| follower.stage != Stage::Greeting) {
        return Ok(Outcome::Done);
    }
    if args.is(3, "failover") {
        engine.take_part(args.at(1))?;
    }
    engine.check_source()?;
    let offset = parse_i64(args.at(2)).ok_or(Fault::NotInteger)?;
    engine.feed_followers();
    if engine.continue_stream(&mut call, offset) {
        return Ok(Outcome::Done);
    }
    if args.at(1) != b"?" {
        engine.replication.syncs[2] += 1;
    }
    engine.add_follower(call.session, Stage::Waiting);
    engine.begin_snapshots();
    Ok(Outcome::Done)
}

const NO_MASTER_LINK: Fault = Fault::Text("NOMASTERLINK Can't SYNC while not connected with my master");

impl Engine {
    /// Refuses followers while there is nothing sure to be followed.
    pub(super) fn check_source(&self) -> Result<(), Fault> {
        match &self.replication.master {
            Some(master) if !master.is_connected() => Err(NO_MASTER_LINK),
            _ if self.is_to_join() => Err(NO_MASTER_LINK),
            _ => Ok(()),
        }
    }

    /// Goes on with the stream from `offset`, where its history is known and the bytes are there.
    fn continue_stream(&mut self, call: &mut Call, offset: i64) -> bool {
        let (asked, current) = (call.args.at(1), self.history());
        let replication = &self.replication;
        let Ok(offset) = u64::try_from(offset) else { return false };
        let before = |(id, end): (super::HistoryId, u64)| asked == id && offset <= end;
        if asked != current && !replication.before.is_some_and(before) {
            return false;
        }
        let Some((first, second)) = replication.backlog.as_ref().and_then(|backlog| backlog.since(offset)) else {
            return false;
        };
        let takes_ids = self.session(call.session).and_then(|session| session.follower.as_ref());
        let takes_ids = takes_ids.is_some_and(|follower| follower.takes_ids);
        let mut reply = Reply::new(call.out, false);
        match takes_ids {
            true => reply.simple(&format!("CONTINUE {}", String::from_utf8_lossy(&current))),
            false => reply.simple("CONTINUE"),
        }
        reply.raw(first);
        reply.raw(second);
        self.replication.syncs[1] += 1;
        self.note("Partial resynchronization request from a replica accepted");
        self.add_follower(call.session, Stage::Online);
        true
    }

    /// Has what follows written for a follower.
    pub(super) fn begin_writing(&mut self) {
        if self.replication.backlog.is_none() {
            let replication = &mut self.replication;
            replication.backlog = Some(Backlog::new(replication.settings.backlog_size, replication.offset));
            self.replication.id = Some(self.history());
        }
        if self.replication.master.is_none() {
            self.replication.writer.get_or_insert_default();
            self.refresh_listeners();
        }
        self.feed_followers();
        if let Some(writer) = self.replication.writer() {
            writer.forget_database();
        }
    }

    fn add_follower(&mut self, id: SessionId, stage: Stage) {
        let now = self.keyspace.now();
        let Some(session) = self.session_mut(id) else { return };
        let follower = session.follower.get_or_insert_default();
        (follower.stage, follower.heard, follower.applied) = (stage, now, 0);
        let replication = &mut self.replication;
        if !replication.followers.contains(&id) {
            replication.followers.push(id);
        }
        if replication.next_ping <= now {
            replication.next_ping = now + replication.settings.ping_period * 1000;
        }
    }

    /// Forgets a follower whose session ends.
    pub(in crate::engine) fn forget_follower(&mut self, id: SessionId) {
        let replication = &mut self.replication;
        let before = replication.followers.len();
        replication.followers.retain(|&follower| follower != id);
        if before > 0 && replication.followers.is_empty() {
            replication.alone_since = self.keyspace.now();
        }
        if before > 0 {
            self.begin_snapshots();
        }
    }

    /// Closes the connections of all followers: they come back and ask again.
    pub(super) fn cut_followers(&mut self) {
        for id in self.replication.followers.clone() {
            self.kill(id);
        }
    }

    /// Sends what was written to the stream.
    #[inline]
    pub(in crate::engine) fn feed_followers(&mut self) {
        if IS_HERE && self.replication.writer.as_ref().is_some_and(|writer| writer.len() > 0) {
            self.send_written();
        }
    }

    #[inline(never)]
    fn send_written(&mut self) {
        let Some(mut writer) = self.replication.writer.take() else { return };
        writer.take_whole(|bytes| self.pass_on(bytes));
        self.replication.writer = Some(writer);
    }

    /// Sends bytes of the stream to all who follow, and keeps them for who comes back.
    pub(super) fn pass_on(&mut self, bytes: &[u8]) {
        self.replication.advance(bytes);
        for at in 0..self.replication.followers.len() {
            let id = self.replication.followers[at];
            let Some(session) = self.session_mut(id) else { continue };
            let Some(follower) = session.follower.as_mut().filter(|_| !session.killed) else { continue };
            let is_online = follower.stage == Stage::Online;
            let buffer = if is_online { &mut session.out } else { &mut follower.waiting };
            let fits = buffer.capacity() - buffer.len() >= bytes.len();
            if !fits && leaving(buffer.len() + bytes.len(), || buffer.try_reserve(bytes.len()).ok()).is_none() {
                self.note("Disconnecting a replica: out of memory for its output buffer");
                self.replication.lost_snapshots = self.replication.lost_snapshots.saturating_add(!is_online as u8);
                self.kill(id);
                continue;
            }
            buffer.extend_from_slice(bytes);
            if is_online {
                self.list(id);
            }
            self.check_output_limit(id);
        }
    }

    /// Writes a command into the stream that is no effect.
    pub(in crate::engine) fn tell_followers(&mut self, words: &[&[u8]]) {
        if let Some(writer) = self.replication.writer() {
            writer.say(words);
        }
    }

    /// How many followers have what stands before `offset`; in their logs where that is asked for.
    pub(in crate::engine) fn count_acknowledged(&self, offset: u64, in_logs: bool) -> i64 {
        let has = |follower: &Follower| {
            let place = if in_logs { follower.durable } else { follower.applied };
            follower.stage == Stage::Online && place >= offset
        };
        self.followers().filter(|follower| has(follower)).count() as i64
    }

    /// All who follow and are not closed.
    pub(super) fn followers(&self) -> impl Iterator<Item = &Follower> {
        let sessions = self.replication.followers.iter().filter_map(|&id| self.session(id));
        sessions.filter(|session| !session.killed).filter_map(|session| session.follower.as_deref())
    }

    /// Memory for what followers have not taken, and for what is not sent to them yet.
    pub(in crate::engine) fn follower_bytes(&self) -> usize {
        let sessions = self.replication.followers.iter().filter_map(|&id| self.session(id));
        let waiting = sessions.map(|session| {
            session.out.capacity() + session.follower.as_ref().map_or(0, |follower| follower.waiting.capacity())
        });
        waiting.sum::<usize>() + self.replication.writer.as_ref().map_or(0, |writer| writer.capacity())
    }

    /// Followers that were heard of lately enough for `min-replicas-to-write`.
    pub(super) fn good_followers(&self) -> i64 {
        let (now, most) = (self.keyspace.now(), self.replication.settings.max_lag);
        let good = |follower: &&Follower| follower.stage == Stage::Online && (now - follower.heard) / 1000 <= most;
        self.followers().filter(good).count() as i64
    }

    pub(super) fn tick_master(&mut self) {
        let now = self.keyspace.now();
        let settings = &self.replication.settings;
        let (period, timeout) = (settings.ping_period * 1000, settings.timeout * 1000);
        if self.replication.followers.is_empty() {
            let ttl = settings.backlog_ttl * 1000;
            if ttl > 0 && self.replication.master.is_none() && now - self.replication.alone_since >= ttl {
                self.drop_backlog();
            }
            return;
        }
        if now >= self.replication.next_ping {
            self.replication.next_ping = now + period;
            // While it hands over its part, or ends, nothing new is to be caught up with.
            if !self.pauses.is_stepping_down() {
                self.tell_followers(&[b"PING"]);
            }
            let late = |follower: &Follower| {
                follower.stage == Stage::Online && !follower.is_silent && now - follower.heard > timeout
            };
            let late: Vec<SessionId> = (self.replication.followers.iter().copied())
                .filter(|&id| self.session(id).and_then(|session| session.follower.as_deref()).is_some_and(late))
                .collect();
            for id in late {
                self.note("Disconnecting timedout replica (streaming sync)");
                self.kill(id);
            }
        }
    }

    pub(super) fn next_master_tick(&self) -> Option<i64> {
        let replication = &self.replication;
        replication.backlog.as_ref()?;
        let ttl = replication.settings.backlog_ttl * 1000;
        match replication.followers.is_empty() {
            true => (ttl > 0 && replication.master.is_none()).then_some(replication.alone_since + ttl),
            false => Some(replication.next_ping),
        }
    }

    /// Nobody follows any more: what comes next is not counted, so it is another history.
    fn drop_backlog(&mut self) {
        self.feed_followers();
        let id = self.draw_history(self.keyspace.now_us());
        let replication = &mut self.replication;
        (replication.backlog, replication.writer) = (None, None);
        (replication.id, replication.before) = (Some(id), None);
        self.refresh_listeners();
    }

    pub(in crate::engine) fn set_backlog_size(&mut self, size: usize) {
        self.replication.settings.backlog_size = size;
        if let Some(backlog) = &mut self.replication.backlog {
            backlog.resize(size);
        }
    }

    /// Asks all followers how far they are. This moves the offset, so during a pause it is left to [`Engine::unpause`].
    pub(in crate::engine) fn ask_followers(&mut self) {
        if !self.replication.followers.is_empty() && !self.is_paused() {
            self.tell_followers(&[b"REPLCONF", b"GETACK", b"*"]);
        }
    }
}
