//! Decides when a replica tries again after a failure, and whether it then asks for a full synchronization.
//!
//! Each full synchronization costs the master a snapshot, so the delay doubles with repeated failures. Losing the
//! connection while following the stream does not count as one. Failures of the stream are forgotten only after real
//! progress: reconnecting is not enough, and neither is a snapshot after which the stream soon fails again.

/// Milliseconds before the next attempt to connect to an unreachable master.
pub(super) const RETRY_MS: i64 = 1000;

/// The longest delay. A failed full synchronization costs the master a snapshot.
const MAX_DELAY_MS: i64 = 300_000;

/// How many transfers in a row may be interrupted before the delay grows. A master that is short of memory needs three.
const FREE_INTERRUPTIONS: u32 = 3;

/// After this many failures of the stream, a snapshot takes the place of the command that cannot be applied.
const STREAM_ATTEMPTS: u32 = 3;

/// How long the stream must work after a snapshot before its earlier failures are forgotten.
const STABLE_MS: i64 = 60_000;

/// The phase of replication that has failed.
#[derive(Clone, Copy)]
pub(super) enum Failure {
    Handshake,
    /// The connection was lost during a snapshot.
    Transfer,
    /// The snapshot cannot be loaded.
    Snapshot,
    /// A part of the stream cannot be applied.
    Stream,
}

/// The failures since a replica last made progress.
#[derive(Default)]
pub(super) struct Backoff {
    failed_syncs: u32,
    failed_streams: u32,
    /// When a snapshot was loaded, if that was after the last failure of the stream.
    loaded_at: Option<i64>,
    /// No attempt is made before this time.
    pub(super) until: i64,
    /// Why the last attempt failed.
    pub(super) error: Option<String>,
}

impl Backoff {
    /// Records a failure, and returns the milliseconds until the next attempt.
    pub(super) fn fail(&mut self, failure: Failure, reason: String, now: i64) -> i64 {
        if self.loaded_at.is_some_and(|at| now - at >= STABLE_MS) {
            *self = Backoff::default();
        }
        self.error = Some(reason);
        let doublings = match failure {
            Failure::Handshake => return RETRY_MS,
            Failure::Transfer => {
                self.failed_syncs = self.failed_syncs.saturating_add(1);
                self.failed_syncs.saturating_sub(FREE_INTERRUPTIONS)
            }
            Failure::Snapshot => {
                self.failed_syncs = self.failed_syncs.saturating_add(1);
                self.failed_syncs.saturating_add(self.failed_streams.saturating_sub(1))
            }
            Failure::Stream => {
                (self.failed_streams, self.loaded_at) = (self.failed_streams.saturating_add(1), None);
                self.failed_streams - 1
            }
        };
        let delay = (RETRY_MS << doublings.min(16)).min(MAX_DELAY_MS);
        self.until = now + delay;
        delay
    }

    /// Whether the stream would continue with the part that has failed.
    fn is_stuck(&self) -> bool {
        self.failed_streams > 0 && self.loaded_at.is_none()
    }

    pub(super) fn wants_snapshot(&self) -> bool {
        self.is_stuck() && self.failed_streams >= STREAM_ATTEMPTS
    }

    /// Records that the stream begins.
    pub(super) fn connect(&mut self, is_after_snapshot: bool, now: i64) {
        (self.failed_syncs, self.until) = (0, 0);
        if is_after_snapshot && self.is_stuck() {
            self.loaded_at = Some(now);
        }
        if !self.is_stuck() {
            self.error = None;
        }
    }

    /// Records that a part of the stream was applied.
    pub(super) fn advance(&mut self, now: i64) {
        if self.failed_streams > 0 && self.loaded_at.is_none_or(|at| now - at >= STABLE_MS) {
            *self = Backoff::default();
        }
    }

    /// The state as a string, or `None` if there is nothing to remember.
    ///
    /// ```text
    /// failed_syncs failed_streams loaded_at until error        loaded_at is "-" if unset, and error is empty
    /// ```
    pub(super) fn encode(&self) -> Option<String> {
        let Backoff { failed_syncs, failed_streams, until, .. } = self;
        (*failed_syncs > 0 || *failed_streams > 0).then(|| {
            let loaded_at = self.loaded_at.map_or("-".into(), |at| at.to_string());
            format!("{failed_syncs} {failed_streams} {loaded_at} {until} {}", self.error.as_deref().unwrap_or(""))
        })
    }

    /// Reads what [`Backoff::encode`] returned.
    pub(super) fn decode(text: &str, now: i64) -> Option<Self> {
        let mut fields = text.splitn(5, ' ');
        Some(Backoff {
            failed_syncs: fields.next()?.parse().ok()?,
            failed_streams: fields.next()?.parse().ok()?,
            loaded_at: fields.next()?.parse().ok().map(|at: i64| at.clamp(0, now)),
            until: fields.next()?.parse::<i64>().ok()?.min(now + MAX_DELAY_MS),
            error: fields.next().filter(|error| !error.is_empty()).map(String::from),
        })
    }
}
