//! The source of `os.clock`. It follows the host's monotonic clock, which the engine's frozen time does not affect.
//!
//! That clock may stand still as well: Cloudflare Workers advance it only during I/O, and tests fake it. Meanwhile the
//! time is estimated from the executed steps, so that a loop that waits for `os.clock` always ends.

/// The estimated duration of one step.
const SECONDS_PER_STEP: f64 = 10e-9;

/// A clock that never goes back.
#[derive(Default)]
pub(crate) struct Clock {
    /// Returns nanoseconds.
    source: Option<fn() -> u64>,
    /// The source's latest distinct reading during this program, and the step count at that moment.
    mark: Option<(u64, i64)>,
    /// The time at the mark.
    seconds: f64,
    /// The latest result.
    latest: f64,
}

impl Clock {
    /// Prepares for a new program, whose first reading will be `seconds` unless an earlier one was higher.
    pub(crate) fn restart(&mut self, seconds: f64, source: Option<fn() -> u64>) {
        (self.source, self.mark, self.seconds) = (source, None, seconds.max(self.latest));
    }

    /// Returns the time in seconds. `steps` counts the executed steps from any origin, and may wrap.
    pub(crate) fn read(&mut self, steps: i64) -> f64 {
        let now = self.source.map_or(0, |source| source());
        let mark = self.mark.get_or_insert((now, steps));
        if now != mark.0 {
            self.seconds += now.saturating_sub(mark.0) as f64 / 1e9;
            *mark = (now, steps);
        }
        let estimate = steps.wrapping_sub(mark.1) as f64 * SECONDS_PER_STEP;
        self.latest = self.latest.max(self.seconds + estimate);
        self.latest
    }
}
