//! Limits on sessions: unread output, unprocessed input, idle time and their number.

use super::Session;

/// A limit on unsent output; 0 means none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutputLimit {
    /// Bytes at which a session is closed at once.
    pub hard: u64,
    /// Bytes above which a session may stay for `seconds`.
    pub soft: u64,
    /// See `soft`.
    pub seconds: u64,
}

/// The limits on sessions, as set by CONFIG.
#[derive(Clone, Debug)]
pub struct SessionLimits {
    /// `maxclients`.
    pub clients: usize,
    /// `timeout`, in seconds; 0 for none.
    pub idle: i64,
    /// `client-query-buffer-limit`, in bytes.
    pub input: usize,
    /// The maximum unprocessed input of all sessions together, in bytes. Redis has no such limit, but here the input
    /// shares a 4 GB address space with the data, and exhausting it would crash the engine.
    pub all_input: usize,
    /// `maxmemory-clients`: the maximum memory of all sessions together, in bytes. A negative value is a percentage of
    /// `maxmemory`, and 0 means no limit.
    pub all_memory: i64,
    /// `client-output-buffer-limit` of the classes normal, replica and pubsub.
    pub output: [OutputLimit; 3],
}

impl Default for SessionLimits {
    fn default() -> Self {
        SessionLimits {
            clients: 10000,
            idle: 0,
            input: 1 << 30,
            all_input: 1 << 30,
            all_memory: 0,
            output: [
                OutputLimit::default(),
                OutputLimit { hard: 256 << 20, soft: 64 << 20, seconds: 60 },
                OutputLimit { hard: 32 << 20, soft: 8 << 20, seconds: 60 },
            ],
        }
    }
}

impl SessionLimits {
    /// The limit on the pending output of a session's class.
    pub(super) fn output_of(&self, session: &Session) -> OutputLimit {
        let class = if session.is_replica() {
            1
        } else if session.subscriptions() > 0 {
            2
        } else {
            0
        };
        self.output[class]
    }

    /// `maxmemory-clients` in bytes. As in Redis, it is never less than a few clients need.
    pub(crate) fn total_memory(&self, maxmemory: usize) -> usize {
        let bytes = match (self.all_memory, maxmemory) {
            (0, _) | (i64::MIN..0, 0) => return usize::MAX,
            (share @ i64::MIN..0, limit) => (limit as u64).saturating_mul(share.unsigned_abs()) / 100,
            (bytes, _) => bytes as u64,
        };
        usize::try_from(bytes).unwrap_or(usize::MAX).max(128 << 10)
    }
}
