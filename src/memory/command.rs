//! The part of the running command's state that the allocator and the data structures must reach. They have no engine, so it
//! is thread-local. `engine/memory/running.rs` has the rest, and resets both.
//!
//! A command that runs out of memory changes nothing and returns an error. The engine then asks [`take_shortage`] what
//! the whole command would have needed, so that it can tell whether eviction would help before it evicts anything.

use super::{Need, RESERVE, UNCHECKED};
use std::cell::Cell;

struct CommandMemory {
    /// The bytes that were found to be available for it.
    promised: Cell<usize>,
    is_margin_waived: Cell<bool>,
    /// The size of its list of items, and of the indexes that sort it.
    list: Cell<(usize, usize)>,
    /// The size of the last allocation that failed, and the bytes in use at that moment.
    miss: Cell<(usize, usize)>,
    /// The remaining need that it has stated on failing, and the bytes in use at that moment.
    stated: Cell<Option<(Need, usize)>>,
    /// The fraction of its work that it had done by then.
    progress: Cell<Option<(usize, usize)>>,
    /// The memory that it would have needed after the step that failed.
    later: Cell<Option<Need>>,
    is_validated: Cell<bool>,
}

impl CommandMemory {
    fn forget_failure(&self) {
        self.miss.set((0, 0));
        self.stated.set(None);
        self.progress.set(None);
        self.later.set(None);
        self.is_validated.set(false);
    }
}

thread_local! {
    static COMMAND: CommandMemory = const {
        CommandMemory {
            promised: Cell::new(0),
            is_margin_waived: Cell::new(false),
            list: Cell::new((0, 0)),
            miss: Cell::new((0, 0)),
            stated: Cell::new(None),
            progress: Cell::new(None),
            later: Cell::new(None),
            is_validated: Cell::new(false),
        }
    };
}

/// Forgets everything about a command that has ended.
#[inline(always)]
pub fn reset_command() {
    COMMAND.with(|command| {
        command.promised.set(0);
        command.is_margin_waived.set(false);
        command.list.set((0, 0));
        command.forget_failure();
    });
}

/// Whether no command has a claim on memory. Any work can leave the record of a failure, so that does not count.
pub fn is_command_reset() -> bool {
    promised() == 0 && !is_margin_waived() && held_list() == 0
}

/// Records how many bytes were found to be available for the running command.
#[inline(always)]
pub fn promise(bytes: usize) {
    COMMAND.with(|command| command.promised.set(bytes));
}

/// The value set by [`promise`]. Other work that allocates during the command must leave this much free.
pub fn promised() -> usize {
    COMMAND.with(|command| command.promised.get())
}

/// Records an allocation that failed while `used` bytes were in use.
pub(super) fn note_miss(bytes: usize, used: usize) {
    COMMAND.with(|command| command.miss.set((bytes, used)));
}

/// States that `bytes` of the memory in use at the last failed allocation were only a trial allocation.
pub fn exclude_from_miss(bytes: usize) {
    let (missed, used) = COMMAND.with(|command| command.miss.get());
    COMMAND.with(|command| command.miss.set((missed, used.saturating_sub(bytes))));
}

/// States all that the failing command needs. If `used`, the memory in use now, is not 0, it also needs what it holds.
pub fn note_shortage(need: Need, used: usize) {
    COMMAND.with(|command| command.stated.set(Some((need, used))));
    note_validated();
}

/// States that the failing command is valid, and lacks only memory. [`note_shortage`] implies this.
pub fn note_validated() {
    COMMAND.with(|command| command.is_validated.set(true));
}

/// Whether the failing command has called [`note_validated`]. This forgets it.
pub fn take_validated() -> bool {
    COMMAND.with(|command| command.is_validated.take())
}

/// States that the failing command has done `done` of `total` units of work, and needs memory in proportion.
/// The first statement counts, because it comes from the innermost loop.
pub fn note_progress(done: usize, total: usize) {
    COMMAND.with(|command| command.progress.set(command.progress.get().or(Some((done.max(1), total)))));
}

/// States what the failing command needs in addition, once it is past the step that failed.
pub fn note_later_need(need: Need) {
    COMMAND.with(|command| command.later.set(Some(need)));
}

/// States that the running command holds a list of `bytes`, which is contiguous, and briefly needs `indexes` to sort it.
#[inline(always)]
pub fn note_list(bytes: usize, indexes: usize) {
    COMMAND.with(|command| command.list.set((bytes, indexes)));
}

/// The size of the list that the running command holds, or 0.
pub fn held_list() -> usize {
    COMMAND.with(|command| command.list.get().0)
}

/// The bytes that the last failure lacked, or 0. This forgets the failure.
pub fn missed() -> usize {
    COMMAND.with(|command| {
        let bytes = command.stated.take().map_or(command.miss.get().0, |(need, _)| need.total());
        command.forget_failure();
        bytes
    })
}

/// Lets the next command use the memory that the writes of clients must leave free.
pub fn waive_margin() {
    COMMAND.with(|command| command.is_margin_waived.set(true));
}

/// Whether [`waive_margin`] applies to the running command.
pub fn is_margin_waived() -> bool {
    COMMAND.with(|command| command.is_margin_waived.get())
}

/// The memory that a failed command needs in order to succeed. `used` is the memory in use after it has released its
/// own. `reply` is the size of its reply, if the reply did not fit.
pub fn take_shortage(used: usize, reply: Option<usize>) -> Need {
    let (missed, used_at_miss) = COMMAND.with(|command| command.miss.take());
    let stated = COMMAND.with(|command| command.stated.take());
    let progress = COMMAND.with(|command| command.progress.take());
    let is_stated = stated.is_some();
    let (mut need, used_then) = stated.unwrap_or((Need::default(), used_at_miss));
    let mut held = used_then.saturating_sub(used);
    let (list, indexes) = COMMAND.with(|command| command.list.take());
    if list <= held && (is_stated || reply.is_some()) {
        held -= list;
        // The next attempt has its reply's buffer from the start.
        need.piece(list).piece(if reply.is_some() { indexes } else { 0 });
    }
    match reply {
        Some(bytes) => _ = need.piece(bytes),
        None if is_stated => {}
        None => {
            // A small sample says little, so the next attempt gets enough memory for a better one.
            let (done, total) = progress.filter(|_| held > UNCHECKED).unwrap_or((2, 3));
            let whole = held as u64 * total.max(done) as u64 / done as u64;
            held = usize::try_from(whole + whole / 16).unwrap_or(usize::MAX).max(RESERVE);
            need.stored = if progress.is_some() { held.saturating_add(missed) } else { 0 };
            need.piece(missed);
        }
    }
    let largest = if held >= need.largest_element { need.largest_element } else { 0 };
    need.blocks(held, largest);
    need.add(&COMMAND.with(|command| command.later.take()).unwrap_or_default());
    need
}
