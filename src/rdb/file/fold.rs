//! Folds a list or a stream while it is being decoded, so that it may be larger than memory. `structures::parts` has the design.
//!
//! No key has the root yet, so nothing is logged, and only a snapshot can commit its parts. No sweep runs while a file is being
//! loaded, but one can begin, and would not know these parts. It must therefore start over when the value is complete.

use crate::keyspace::StoredValues;
use crate::rdb::StoredError;
use crate::structures::parts::{next_step, Root, Step};

/// Runs all steps that a root needs. Its parts count as live, unless it `is_beside` the keyspace that owns the store. After an
/// error, the root is intact and the call can be repeated.
pub(super) fn fold(root: &mut dyn Root, stored: &mut StoredValues, is_beside: bool) -> Result<(), StoredError> {
    let (Some(sizes), Some(store)) = (stored.folding_sizes(), stored.part_store().cloned()) else { return Ok(()) };
    let mut follows_fold = false;
    while let Some(step) = next_step(root, sizes, follows_fold) {
        debug_assert!(matches!(step, Step::FoldNodes(_) | Step::FoldParts(_)), "a file has no tombstones");
        follows_fold = matches!(step, Step::FoldParts(_));
        let id = stored.next_id();
        let (splice, written) = step.prepare(root, &store, id).inspect_err(|_| stored.delete_now(id))?;
        splice.apply(root);
        // An index page replaces parts in the root, but keeps them.
        root.totals_mut().take_released();
        stored.count_parts(written.into());
        if is_beside {
            orphan(stored, written.into());
        }
    }
    let pieces = root.piece_count();
    root.totals_mut().note_tidy(pieces);
    Ok(())
}

/// Counts live parts as orphans.
pub(super) fn orphan(stored: &mut StoredValues, bytes: u64) {
    stored.update(|ledger| {
        ledger.live = ledger.live.saturating_sub(bytes);
        ledger.orphaned += bytes;
    });
}
