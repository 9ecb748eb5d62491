//! Handles a replica's failures to apply or persist its master's commands.
//!
//! `propagation-error-behavior` decides whether a failed command is only logged or stops the engine.
//! `replica-ignore-disk-write-errors` decides whether replication waits for a failing store. Warnings are rate-limited.

use super::Replication;
use crate::engine::Config;
use crate::persist::Persistence;

/// Milliseconds before the same warning is logged again. A master can send thousands of failing commands a second.
const REPEAT_MS: i64 = 10_000;

/// The most distinct warnings that are logged within [`REPEAT_MS`].
const MAX_WARNINGS: usize = 64;

/// `propagation-error-behavior`.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum ErrorBehavior {
    /// Log the error and continue.
    #[default]
    Ignore,
    /// Stop at an error in the master's stream or in the append-only log.
    Panic,
    /// Stop at an error in the master's stream.
    PanicOnReplicas,
}

impl From<usize> for ErrorBehavior {
    /// Converts the index of the parameter's choice.
    fn from(choice: usize) -> Self {
        [Self::Ignore, Self::Panic, Self::PanicOnReplicas][choice]
    }
}

/// The subjects of recent warnings, and when each was logged.
#[derive(Default)]
pub(super) struct Warnings(Vec<(String, i64)>);

impl Warnings {
    /// Whether a warning about `subject` should be logged now.
    fn admit(&mut self, subject: &str, now: i64) -> bool {
        self.0.retain(|(_, at)| (0..REPEAT_MS).contains(&(now - at)));
        let is_new = self.0.len() < MAX_WARNINGS && self.0.iter().all(|(known, _)| known != subject);
        if is_new {
            self.0.push((subject.into(), now));
        }
        is_new
    }
}

/// Makes the start of another server's bytes safe for one line of the log or of INFO.
pub(super) fn printable(bytes: &[u8]) -> String {
    let shown = |&byte: &u8| if byte == b' ' || byte.is_ascii_graphic() { byte as char } else { '?' };
    bytes.iter().take(300).map(shown).collect()
}

impl Replication {
    /// Reports that a command from the master failed. Panics if `propagation-error-behavior` says so.
    #[cold]
    pub(super) fn report_failed_command(&mut self, config: &Config, name: &[u8], error: &[u8], now: i64) {
        // Local writes can make the master's commands fail on a writable replica, so those errors are never fatal.
        let is_fatal = self.settings.on_error != ErrorBehavior::Ignore && self.settings.is_read_only;
        let name = printable(name).to_ascii_lowercase();
        if self.warnings.admit(&name, now) || is_fatal {
            let error = printable(error);
            config.warn(&format!(
                "== CRITICAL == This replica could not apply the command '{name}' from its master, so its data may \
                 differ: {error}"
            ));
        }
        // The host discards the engine, so the command is never acknowledged, passed on or logged as applied.
        assert!(!is_fatal, "the master's command '{name}' failed, and propagation-error-behavior says to stop");
    }

    /// Whether replication must wait for a failing store, according to `replica-ignore-disk-write-errors`.
    pub(super) fn waits_for_store(&mut self, config: &Config, persist: &Persistence, now: i64) -> bool {
        if !persist.refuses() {
            return false;
        }
        let waits = !self.settings.ignores_store_errors;
        let text = match waits {
            true => "Replication is suspended until this replica can write to its storage again",
            false => "This replica is applying its master's commands although it cannot write to its storage",
        };
        if self.warnings.admit(text, now) {
            config.warn(text);
        }
        waits
    }
}
