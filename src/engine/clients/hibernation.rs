//! Serializes and restores sessions whose connections outlive the engine, as in a hibernating Durable Object.
//! Only an idle session can be saved: its user, database, name and subscriptions, or the offset of a master's stream.
//!
//! ```text
//! | flags u8 | db u16 | active u32 | length u8, user | length u16, name | SUBSCRIBE … in RESP |    little-endian
//! | FEED u8  | replication offset u64 |                                     an incoming connection from a master
//! ```
//!
//! `active` is the time of the last request in seconds, so that `timeout` counts across hibernation. It is present if
//! the flags include `HAS_ACTIVE`.

use super::session::{NOBODY, ReplyMode};
use crate::engine::{Acl, Engine, Replication, SessionId, Sessions};

const RESP3: u8 = 1;
const TRUSTED: u8 = 2;
const AUTHENTICATED: u8 = 4;
const NO_EVICT: u8 = 8;
const NO_TOUCH: u8 = 16;
const READ_ONLY: u8 = 32;
const HAS_ACTIVE: u8 = 64;
const FEED: u8 = 128;

impl Sessions {
    /// Serializes a session. Returns `None` while it has state that the format cannot hold: a transaction, watched
    /// keys, a blocked command, pending input or output, tracking, MONITOR, or a role in replication other than an idle
    /// feed.
    pub fn remember(&self, acl: &Acl, replication: &Replication, id: SessionId) -> Option<Vec<u8>> {
        let session = self.get(id)?;
        let holds = session.transaction.is_some()
            || !session.watched.is_empty()
            || session.watch_broken
            || session.blocked.is_some()
            || session.tracks.is_some()
            || session.monitor
            || session.follower.is_some()
            || session.reply_mode != ReplyMode::On
            || session.unprocessed() + session.unsent() > 0
            || !session.overflow.is_empty()
            || session.closing
            || session.killed;
        let user = if session.user == NOBODY { &b""[..] } else { acl.name(session.user) };
        let (user_length, name_length) = (u8::try_from(user.len()).ok()?, u16::try_from(session.name.len()).ok()?);
        if holds {
            return None;
        }
        if session.link.is_some() {
            return replication.feed_offset(id).map(|place| [&[FEED][..], &place.to_le_bytes()].concat());
        }
        let flag = |is: bool, flag: u8| if is { flag } else { 0 };
        let mut bytes = vec![
            HAS_ACTIVE
                | flag(session.resp3, RESP3)
                | flag(session.user == NOBODY, TRUSTED)
                | flag(session.authenticated, AUTHENTICATED)
                | flag(session.is_read_only, READ_ONLY)
                | flag(session.no_evict, NO_EVICT)
                | flag(session.no_touch, NO_TOUCH),
        ];
        bytes.extend_from_slice(&(session.db as u16).to_le_bytes());
        bytes.extend_from_slice(&((session.active + 999) / 1000).to_le_bytes()[..4]);
        bytes.push(user_length);
        bytes.extend_from_slice(user);
        bytes.extend_from_slice(&name_length.to_le_bytes());
        bytes.extend_from_slice(&session.name);
        let lists = [
            ("SUBSCRIBE", &session.channels),
            ("PSUBSCRIBE", &session.patterns),
            ("SSUBSCRIBE", &session.shard_channels),
        ];
        for (command, names) in lists {
            for name in names.iter() {
                bytes.extend_from_slice(
                    format!("*2\r\n${}\r\n{command}\r\n${}\r\n", command.len(), name.len()).as_bytes(),
                );
                bytes.extend_from_slice(name);
                bytes.extend_from_slice(b"\r\n");
            }
        }
        Some(bytes)
    }
}

impl Engine {
    /// Restores the result of [`Sessions::remember`] into a new session. Returns false if that is impossible, for
    /// example because its user was deleted.
    pub fn resume(&mut self, id: SessionId, mut bytes: &[u8]) -> bool {
        if let [FEED, place @ ..] = bytes {
            return place.try_into().is_ok_and(|place| {
                self.replication.resume_feed(&mut self.sessions, id, u64::from_le_bytes(place), self.keyspace.now())
            });
        }
        let mut take = |length: usize| {
            let (taken, rest) = bytes.split_at_checked(length)?;
            bytes = rest;
            Some(taken)
        };
        let mut read = || {
            let flags = *take(1)?.first()?;
            let db = u16::from_le_bytes(take(2)?.try_into().ok()?);
            let active = match flags & HAS_ACTIVE {
                0 => i64::MAX,
                _ => i64::from(u32::from_le_bytes(take(4)?.try_into().ok()?)) * 1000,
            };
            let length = *take(1)?.first()?;
            let user = take(length as usize)?;
            let length = u16::from_le_bytes(take(2)?.try_into().ok()?);
            Some((flags, db as usize, active, user, take(length as usize)?))
        };
        let Some((flags, db, active, user, name)) = read() else { return false };
        let user = if flags & TRUSTED != 0 { Some(NOBODY) } else { self.acl.id_of(user) };
        let Some(user) = user.filter(|_| db < self.keyspace.databases()) else { return false };
        let unrestricted = self.acl.is_unrestricted(user);
        let Some(session) = self.sessions.get_mut(id) else { return false };
        session.is_read_only |= flags & READ_ONLY != 0;
        session.set_user(user, unrestricted);
        session.authenticated = flags & AUTHENTICATED != 0;
        session.resp3 = flags & RESP3 != 0;
        session.no_evict = flags & NO_EVICT != 0;
        session.no_touch = flags & NO_TOUCH != 0;
        session.db = db;
        session.name = name.to_vec();
        self.receive(id, bytes);
        let confirmed = self.sessions.output(id).len();
        self.sent(id, confirmed);
        if let Some(session) = self.sessions.get_mut(id) {
            session.active = session.active.min(active);
        }
        self.sessions.watch_idle(id);
        true
    }
}

#[cfg(test)]
#[path = "hibernation_tests.rs"]
mod tests;
