//! Asserts, in test builds, that a data command allocates only memory that was known to be available.
//!
//! A command starts with a ceiling: the memory in use, plus what admission has promised or the heap can still grow by.
//! An allocation that handles failure raises the ceiling to the level that it reaches, which is also how the probes of
//! `Room::reserve` count. Any other allocation may exceed the ceiling only by the [`RESERVE`]. The audit covers the
//! handler and the logging of its effects. It compares totals, and knows nothing of fragmentation.

use super::{RESERVE, Usage, promised};
use std::cell::Cell;

/// Whether this build is audited. The estimates are those of WebAssembly, so they assume pointers of four bytes.
pub const IS_ON: bool = size_of::<usize>() == 4 && (cfg!(debug_assertions) || option_env!("CACHELET_AUDIT").is_some());

thread_local! {
    static USED: Cell<usize> = const { Cell::new(0) };
    /// Unlimited between commands.
    static CEILING: Cell<usize> = const { Cell::new(usize::MAX) };
    static EXCESS: Cell<usize> = const { Cell::new(0) };
    static REPORT: Cell<fn(&str, usize)> =
        const { Cell::new(|name, bytes| panic!("{name} allocated {bytes} bytes more than it had reserved")) };
}

/// Replaces the panic, so that a test can list all failures. `report` gets the command's name and its excess in bytes.
pub fn report_with(report: fn(&str, usize)) {
    REPORT.set(report);
}

/// Starts to audit a command that has been admitted.
#[inline(always)]
pub fn begin(usage: impl FnOnce() -> Option<Usage>) {
    if IS_ON {
        let available = usage().map_or(usize::MAX, |usage| usage.ungrown().max(promised()));
        CEILING.set(USED.get().saturating_add(available));
    }
}

/// Ends the audit, and panics if the command has exceeded its reservation.
#[inline(always)]
pub fn end(name: &str) {
    if IS_ON {
        CEILING.set(usize::MAX);
        let excess = EXCESS.take();
        if excess > RESERVE {
            REPORT.get()(name, excess);
        }
    }
}

#[inline(always)]
pub(super) fn note_used(used: usize) {
    if IS_ON {
        USED.set(used);
    }
}

/// Records an allocation that takes the memory in use to `level`.
pub(super) fn note_allocation(level: usize, handles_failure: bool) {
    if handles_failure {
        CEILING.set(CEILING.get().max(level));
    } else {
        EXCESS.set(EXCESS.get().max(level.saturating_sub(CEILING.get())));
    }
}
