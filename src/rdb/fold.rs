//! Folds a collection while it is being decoded, so that it may be larger than memory. `structures::parts` has the design.
//!
//! No key has the root yet, so nothing is logged, and only a snapshot can commit its parts. That holds for a file, and for a
//! recovery that stages data. No sweep runs while a file is being loaded, but one can begin, and would not know these parts. It
//! must therefore start over when the value is complete.

use crate::keyspace::StoredValues;
use crate::rdb::StoredError;
use crate::structures::parts::{Root, Sizes, Step, next_step};

/// Runs all steps that a root needs. Its parts count as live, unless it `is_beside` the keyspace that owns the store. After an
/// error, the root is intact and the call can be repeated.
pub fn fold(root: &mut dyn Root, sizes: Sizes, stored: &mut StoredValues, is_beside: bool) -> Result<(), StoredError> {
    let Some(store) = stored.part_store().cloned() else { return Ok(()) };
    let mut follows_fold = false;
    while let Some(step) = next_step(root, sizes, follows_fold) {
        // Only the store's own snapshot has tombstones. They wait for a write to the complete collection.
        if matches!(step, Step::Unfold(_) | Step::Merge(_)) {
            break;
        }
        follows_fold = matches!(step, Step::FoldParts(_));
        let mut flusher = stored.flusher(&store);
        let splice = step.prepare(root, &mut flusher);
        stored.end_writing(&flusher, splice.is_ok());
        let before = root.totals().stored_bytes() + flusher.written;
        splice?.apply(root);
        root.totals_mut().take_released();
        // Nothing else refers to the parts that a sorted set has replaced. They can add up to many times its size.
        flusher.replaced.iter().for_each(|&id| stored.delete_now(id));
        let deleted = before - root.totals().stored_bytes();
        stored.count_parts(flusher.written);
        stored.update(|ledger| ledger.live = ledger.live.saturating_sub(deleted));
        if is_beside {
            orphan(stored, flusher.written.saturating_sub(deleted));
        }
    }
    let pieces = root.piece_count();
    root.totals_mut().note_tidy(pieces);
    Ok(())
}

/// The size of the parts that have been kept for a root, including those of a sorted set that has returned to memory.
pub(super) fn written_bytes(root: &dyn Root) -> u64 {
    root.totals().stored_bytes() + root.totals().released_bytes()
}

/// Counts live parts as orphans.
pub(super) fn orphan(stored: &mut StoredValues, bytes: u64) {
    stored.update(|ledger| {
        ledger.live = ledger.live.saturating_sub(bytes);
        ledger.orphaned += bytes;
    });
}
