//! Formats a session for CLIENT LIST, the ACL log and the slow log.

use super::{Session, SessionId};
use crate::bytes::c_text;
use crate::memory::Need;
use crate::resp::Args;
use std::fmt::Write;

/// A bound on the length of a line without its names.
const LINE_BYTES: usize = 640;

/// The size of Redis' fixed reply buffer. Pending output is reported as `obl` if it fits, and otherwise as `omem`.
const FIXED_BUFFER_BYTES: usize = 16 << 10;

/// Formats an address. An empty one, as for an in-process client, becomes Redis' placeholder for an unknown address.
pub(in crate::engine) fn address(address: &str) -> &str {
    if address.is_empty() { "?:0" } else { address }
}

impl Session {
    /// An approximate upper bound for the length of [`Session::describe`].
    pub(crate) fn description_bytes(&self, user: &[u8]) -> usize {
        LINE_BYTES + self.name.len() + self.library.0.len() + self.library.1.len() + user.len()
    }

    /// Whether there is memory to build that line, beside a buffer of `other` bytes.
    pub(crate) fn can_describe(&self, user: &[u8], other: usize) -> bool {
        // A name is copied on its way into the line, which doubles as it grows.
        let bytes = self.description_bytes(user);
        Need::default().piece(other).piece(bytes).piece(2 * bytes).piece(4 * bytes).fits()
    }

    /// The session's line in CLIENT LIST, without the line ending. `running` is the command that it is executing.
    pub(crate) fn describe(&self, id: SessionId, user: &[u8], now: i64, running: Option<Args>) -> String {
        let mut flags = String::new();
        let tracks = self.tracks.as_deref();
        for (flag, set) in [
            ('O', self.monitor),
            ('S', self.is_replica()),
            ('M', self.link.is_some()),
            ('P', self.subscriptions() > 0),
            ('x', self.transaction.is_some()),
            ('b', self.blocked.is_some() || self.paused),
            ('t', tracks.is_some()),
            ('R', tracks.is_some_and(|tracks| tracks.broken)),
            ('B', tracks.is_some_and(|tracks| tracks.bcast)),
            ('d', self.watch_broken),
            ('c', self.closing),
            ('A', self.killed),
            ('e', self.no_evict),
            ('T', self.no_touch),
        ] {
            if set {
                flags.push(flag);
            }
        }
        if flags.is_empty() {
            flags.push('N');
        }
        let queued = self.transaction.as_ref();
        let waiting = self.blocked.as_ref().map_or(0, |blocked| blocked.args.size());
        let argv = running.map_or(waiting, |args| args.iter_from(0).map(<[u8]>::len).sum());
        // Redis counts the running command as part of the query buffer, including its RESP framing.
        let digits = |number: usize| number.checked_ilog10().unwrap_or(0) as usize + 1;
        let framed = |args: Args| {
            args.iter_from(0).map(|arg| digits(arg.len()) + arg.len() + 5).sum::<usize>() + digits(args.len()) + 3
        };
        let unprocessed = self.unprocessed() + running.map_or(0, framed);
        let queue = queued.map_or(0, |transaction| transaction.size());
        let mut line = format!("id={} addr={}", self.client_id, address(&self.address));
        let text = |bytes: &[u8]| String::from_utf8_lossy(c_text(bytes)).into_owned();
        let mut field = |name: &str, value: &dyn std::fmt::Display| {
            let _ = write!(line, " {name}={value}");
        };
        field("laddr", &address(&self.local_address));
        field("fd", &id);
        field("name", &text(&self.name));
        field("age", &((now - self.created) / 1000));
        field("idle", &((now - self.active) / 1000));
        field("flags", &flags);
        field("db", &self.db);
        field("sub", &self.channels.len());
        field("psub", &self.patterns.len());
        field("ssub", &self.shard_channels.len());
        field("multi", &queued.map_or(-1, |transaction| (transaction.queue.len() + transaction.running) as i64));
        field("watch", &self.watched.len());
        field("qbuf", &unprocessed);
        field("qbuf-free", &(self.pending.capacity() - self.unprocessed()));
        field("argv-mem", &argv);
        field("multi-mem", &queue);
        field("rbs", &self.out.capacity());
        field("rbp", &self.out.len());
        let output = self.pending_output();
        let omem = if output > FIXED_BUFFER_BYTES { output } else { 0 };
        field("obl", &(output - omem));
        field("oll", &omem.min(1));
        field("omem", &omem);
        field("tot-mem", &self.total_bytes());
        field("events", &if output > 0 { "rw" } else { "r" });
        field("cmd", &self.last_command);
        field("user", &text(user));
        field("redir", &tracks.map_or(-1, |tracks| tracks.redirect()));
        field("resp", &if self.resp3 { 3 } else { 2 });
        field("lib-name", &text(&self.library.0));
        field("lib-ver", &text(&self.library.1));
        line
    }
}
