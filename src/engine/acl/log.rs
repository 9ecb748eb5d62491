//! ACL LOG: recent denials, newest first. A denial that repeats within a minute increments the count of its entry.

use super::check::Reason;
use crate::memory::RecentLog;
use crate::resp::Reply;

/// The number of recent entries that are searched for an identical denial.
const GROUPING_ENTRIES: usize = 10;

/// Identical denials at most this many milliseconds apart share an entry.
const GROUPING_WINDOW_MS: i64 = 60_000;

/// Object names and user names come from clients, and are truncated to this many bytes.
const MAX_NAME_BYTES: usize = 4096;

struct Entry {
    count: i64,
    reason: Reason,
    context: &'static str,
    object: Box<[u8]>,
    username: Box<[u8]>,
    client: String,
    id: i64,
    created: i64,
    updated: i64,
}

/// A bounded list of denials, newest first.
pub(crate) struct Log {
    entries: RecentLog<Entry>,
    next: i64,
    max_len: usize,
}

impl Default for Log {
    fn default() -> Self {
        Log { entries: RecentLog::new(), next: 0, max_len: 128 }
    }
}

/// The details of a denial to log.
pub(crate) struct Refusal<'a> {
    pub(crate) reason: Reason,
    /// `toplevel`, `multi` or `lua`.
    pub(crate) context: &'static str,
    pub(crate) object: &'a [u8],
    pub(crate) username: &'a [u8],
    pub(crate) client: String,
}

impl Log {
    /// Sets `acllog-max-len`. The log is trimmed when the next entry is added.
    pub(crate) fn set_max_len(&mut self, max_len: usize) {
        self.max_len = max_len;
    }

    pub(crate) fn add(&mut self, refusal: Refusal, now: i64) {
        let Refusal { reason, context, object, username, client } = refusal;
        let (object, username) =
            (&object[..object.len().min(MAX_NAME_BYTES)], &username[..username.len().min(MAX_NAME_BYTES)]);
        let same = self.entries.iter().take(GROUPING_ENTRIES).position(|entry| {
            entry.reason == reason
                && entry.context == context
                && (now - entry.updated).abs() <= GROUPING_WINDOW_MS
                && *entry.object == *object
                && *entry.username == *username
        });
        let entry = match same.and_then(|at| self.entries.remove(at)) {
            Some(entry) => Entry { count: entry.count + 1, client, updated: now, ..entry },
            None => {
                let (id, object, username) = (self.next, object.into(), username.into());
                self.next += 1;
                Entry { count: 1, reason, context, object, username, client, id, created: now, updated: now }
            }
        };
        let bytes = entry.object.len() + entry.username.len() + entry.client.capacity();
        self.entries.push(entry, bytes, self.max_len);
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.entries.heap_bytes()
    }

    pub(crate) fn clear(&mut self) {
        self.entries.truncate(0);
    }

    /// Replies with the newest `count` entries.
    pub(crate) fn write(&self, reply: &mut Reply, count: usize, now: i64) {
        let count = count.min(self.entries.len());
        reply.array(count);
        for entry in self.entries.iter().take(count) {
            let reason = match entry.reason {
                Reason::Command => "command",
                Reason::Key => "key",
                Reason::Auth => "auth",
                Reason::Channel => "channel",
            };
            reply.map(10);
            reply.bulk(b"count");
            reply.int(entry.count);
            for (name, text) in [
                ("reason", reason.as_bytes()),
                ("context", entry.context.as_bytes()),
                ("object", &entry.object),
                ("username", &entry.username),
            ] {
                reply.bulk(name.as_bytes());
                reply.bulk(text);
            }
            reply.bulk(b"age-seconds");
            reply.double((now - entry.updated) as f64 / 1000.0);
            reply.bulk(b"client-info");
            reply.bulk(entry.client.as_bytes());
            for (name, number) in [
                ("entry-id", entry.id),
                ("timestamp-created", entry.created),
                ("timestamp-last-updated", entry.updated),
            ] {
                reply.bulk(name.as_bytes());
                reply.int(number);
            }
        }
    }
}

impl crate::memory::Relocate for Log {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.entries.relocate_with(mover, |entry, mover| {
            mover.bytes(&mut entry.object);
            mover.bytes(&mut entry.username);
            mover.string(&mut entry.client);
        });
    }
}
