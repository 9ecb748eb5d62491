//! The memory that a session holds, for CLIENT LIST, output buffer limits and `maxmemory-clients`.

use super::Session;

/// Approximate bytes that a watched key, a subscription or a tracked prefix takes in addition to its name.
const REGISTRATION_OVERHEAD: usize = 96;

/// The bytes that watching or subscribing to a name takes. The session and the engine's index each hold a copy.
pub(in crate::engine) fn registration_bytes(name: &[u8]) -> usize {
    2 * name.len() + REGISTRATION_OVERHEAD
}

/// Output that the host has taken, but could not write because the client does not read fast enough.
#[derive(Clone, Copy, Default)]
pub(crate) struct HostBuffer {
    pub(crate) bytes: usize,
    /// When the connection stopped accepting output.
    pub(crate) since: i64,
    /// The connection has accepted nothing for so long that the client is assumed not to read.
    pub(crate) is_stuck: bool,
}

impl Session {
    fn name_bytes(&self) -> usize {
        self.name.len() + self.library.0.len() + self.library.1.len()
    }

    /// Bytes that the session holds in the engine.
    pub(crate) fn bytes(&self) -> usize {
        let waiting = self.blocked.as_ref().map_or(0, |blocked| blocked.args.size());
        let queued = self.transaction.as_ref().map_or(0, |transaction| transaction.heap_bytes());
        let prefixes = self.tracks.iter().flat_map(|tracks| tracks.prefixes.iter());
        let registered =
            self.watched_bytes + self.subscribed_bytes + prefixes.map(|name| registration_bytes(name)).sum::<usize>();
        let names = self.name_bytes();
        size_of::<Session>() + self.pending.capacity() + self.out.capacity() + waiting + queued + registered + names
    }

    /// The memory of its input, output, names and waiting commands. Replication accounts for a replica's output.
    pub(in crate::engine) fn buffer_bytes(&self) -> usize {
        let queued = self.transaction.as_ref().map_or(0, |transaction| transaction.heap_bytes());
        let input = self.pending.capacity() + self.parser.as_ref().map_or(0, |parser| parser.heap_bytes());
        let blocked = self.blocked.as_ref().map_or(0, |blocked| super::Blocked::COPIES * blocked.args.size());
        input + queued + blocked + self.name_bytes() + if self.follower.is_some() { 0 } else { self.out.capacity() }
    }

    /// Bytes that the client costs, including output that waits in the host or for the end of a full synchronization.
    pub(crate) fn total_bytes(&self) -> usize {
        self.bytes() + self.pending_output() - self.unsent()
    }

    /// Bytes of output that have not reached the operating system.
    pub(crate) fn pending_output(&self) -> usize {
        self.unsent() + self.host_buffer.bytes + self.follower.as_ref().map_or(0, |follower| follower.waiting())
    }

    /// Whether other clients' commands add to its output.
    pub(in crate::engine) fn receives_pushes(&self) -> bool {
        self.subscribed_bytes > 0 || self.tracks.is_some() || self.monitor
    }

    /// Whether it may be closed to free its buffers: its connection is full, and it is not just busy reading a reply.
    pub(in crate::engine) fn is_slow_reader(&self) -> bool {
        let is_full = self.host_buffer.bytes > 0 && self.unsent() > 0;
        is_full && (self.receives_pushes() || self.host_buffer.is_stuck) && self.evictable_bytes() > 0
    }

    /// Bytes that count towards `maxmemory-clients`. Sessions that cannot be evicted count nothing.
    pub(super) fn evictable_bytes(&self) -> usize {
        if self.no_evict || self.internal || self.killed || self.is_replica() {
            return 0;
        }
        self.total_bytes()
    }
}
