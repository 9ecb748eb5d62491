//! The outcomes of past snapshots, for INFO, retries and MISCONF errors.

use super::Reason;

/// The statistics of either saves or log rewrites.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Outcomes {
    pub count: u64,
    /// The duration of the last one in milliseconds, or -1.
    pub took: i64,
    /// Whether the last one failed.
    pub failed: bool,
    /// Its failure blocks no write, because deleting keys is the remedy: it lacked memory, or was postponed beside a log.
    pub(super) allows_writes: bool,
    /// The number of failures since the last success.
    pub failures: u64,
    /// The bytes that the last one copied on write.
    pub copied: usize,
}

/// Why a snapshot failed.
pub(super) enum Failure {
    /// The store returned this error.
    Store(String),
    /// Every attempt ran out of memory.
    Memory,
    /// It would have replaced a snapshot that could not be read.
    Unread,
}

/// The replies to SAVE.
pub(super) const NO_MEMORY: &str = "OOM not enough memory to write a snapshot";
pub(super) const UNREAD: &str =
    "ERR refusing to overwrite a snapshot that could not be read when the database was opened";

impl Failure {
    pub(super) fn message(&self) -> &str {
        match self {
            Failure::Store(message) => message,
            Failure::Memory => NO_MEMORY,
            Failure::Unread => &UNREAD["ERR ".len()..],
        }
    }
}

pub(crate) struct History {
    pub saves: Outcomes,
    pub rewrites: Outcomes,
    /// When the last successful snapshot ended, in milliseconds since 1970.
    pub last_save: i64,
    /// When the last snapshot began.
    pub(super) last_try: i64,
    /// The last failure, until a snapshot succeeds.
    pub(super) failure: Option<Failure>,
    /// The number of keys that recovery loaded.
    pub loaded_keys: u64,
}

impl Default for History {
    fn default() -> Self {
        let none = Outcomes { took: -1, ..Outcomes::default() };
        History { saves: none, rewrites: none, last_save: 0, last_try: 0, failure: None, loaded_keys: 0 }
    }
}

impl History {
    /// Records the end of a snapshot, which has failed if [`History::failure`] is set.
    pub(super) fn record(&mut self, reason: Reason, copied: usize, took_us: i64) {
        let (failed, allows_writes) = (self.failure.is_some(), self.lacked_memory());
        let past = match reason {
            Reason::Save => &mut self.saves,
            Reason::Rewrite => &mut self.rewrites,
        };
        let (took, failures) = (took_us.div_euclid(1000), if failed { past.failures + 1 } else { 0 });
        *past = Outcomes { count: past.count + 1, took, failed, allows_writes, failures, copied };
    }

    pub(super) fn lacked_memory(&self) -> bool {
        matches!(self.failure, Some(Failure::Memory))
    }
}
