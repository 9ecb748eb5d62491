//! Staging: storing values and pages while a database is still being loaded, so that it can open with more data than memory.
//!
//! There is no log yet, so nothing in the store refers to a staged value, and a crash leaves the store's data as it was. A
//! snapshot of the whole keyspace commits the staged values once loading has succeeded.
//!
//! A recovery also folds collections. From its first step on, its roots may differ from those for which the log was written:
//!
//! | The rest of the log | The replay |
//! | --- | --- |
//! | May lack the splices that keep a root small | Runs its own steps after each write |
//! | Splices a list or a stream by position | Applies that to any shape |
//! | Splices a sorted set by its parts | Ignores that, which changes no member |
//! | May name missing entries of a stream that had no parts | Looks them up |

use super::{IS_BUILT, Reference, StoredValues};
use crate::keyspace::Keyspace;

#[derive(Clone, Copy, Default)]
pub(super) struct Staging {
    /// Every value from this ID on is a staged one.
    first_id: u64,
    has_values: bool,
    /// A step has changed a root.
    has_parts: bool,
    /// A COPY has made two keys share their parts.
    has_shared_parts: bool,
    /// The store's own data is being loaded, and not a file.
    is_recovery: bool,
}

impl StoredValues {
    /// Whether values are being staged.
    pub fn is_staging(&self) -> bool {
        IS_BUILT && self.staging.is_some()
    }

    /// Begins staging, if `maxstorage` is set and the store is readable.
    pub fn begin_staging(&mut self) {
        let disk = self.disk().filter(|_| self.limit > 0 && !self.is_staging());
        let Some(Ok(last)) = disk.map(|disk| disk.store.last()) else { return };
        self.last_id = self.last_id.max(last);
        self.staging = Some(Staging { first_id: self.last_id + 1, ..Staging::default() });
    }

    /// Whether the store's own snapshot and log are being staged.
    pub fn is_staging_recovery(&self) -> bool {
        IS_BUILT && self.staging.is_some_and(|staging| staging.is_recovery)
    }

    /// Whether a recovery has folded collections, so that the rest of its log may expect other roots.
    #[inline]
    pub fn has_diverged_from_log(&self) -> bool {
        IS_BUILT && self.staging.is_some_and(|staging| staging.is_recovery && staging.has_parts)
    }

    pub(super) fn note_shared_parts(&mut self) {
        self.staging.iter_mut().for_each(|staging| staging.has_shared_parts = true);
    }

    /// Deletes those of the parts that a step has replaced which only its root had. No sweep runs during a recovery, and the
    /// replay of a long log would otherwise store a sorted set many times.
    pub fn delete_replaced(&mut self, ids: &[u64]) {
        let may_delete = self.staging.is_some_and(|staging| staging.is_recovery && !staging.has_shared_parts);
        for &id in ids {
            if may_delete && self.is_staged(id) {
                self.delete_now(id);
            }
        }
    }

    pub(super) fn note_staged_parts(&mut self) {
        self.note_staged();
        self.staging.iter_mut().for_each(|staging| staging.has_parts = true);
    }

    /// Records that something has been stored which staging, if it is on, must commit.
    fn note_staged(&mut self) {
        self.staging.iter_mut().for_each(|staging| staging.has_values = true);
    }

    /// Counts a value that has just been stored for a key.
    pub fn count_new(&mut self, reference: Reference) {
        self.update(|ledger| ledger.live += reference.weight());
        self.note_staged();
    }

    /// Records that a merge has stored pages.
    pub fn note_new_pages(&mut self) {
        self.update(|ledger| ledger.has_pages = true);
        self.note_staged();
    }

    pub(super) fn is_staged(&self, id: u64) -> bool {
        IS_BUILT && self.staging.is_some_and(|staging| id >= staging.first_id)
    }

    /// Takes a reference from the log. Its value may have been deleted since, and a staged one may now have its ID.
    pub fn resolve_logged(&self, reference: Reference) -> Reference {
        if self.is_staged(reference.id()) {
            return reference.dangling();
        }
        reference
    }

    /// Deletes the staged values, because loading has failed. If the store fails too, a later sweep deletes them.
    pub fn discard_staged(&mut self) {
        let Some((staging, disk)) = self.staging.take().zip(self.disk()) else { return };
        _ = (staging.first_id..=self.last_id).try_for_each(|id| disk.store.delete(id));
    }
}

impl Keyspace {
    /// Begins staging in the middle of a recovery, if that is possible and has not happened yet.
    pub fn begin_staging(&mut self) {
        let was_staging = self.stored.is_staging();
        self.stored.begin_staging();
        if self.stored.is_staging() && !was_staging {
            self.stored.staging.iter_mut().for_each(|staging| staging.is_recovery = true);
            self.set_page_tables_aside();
        }
    }

    /// Ends staging. Returns whether there are staged values, which a snapshot must commit.
    pub fn end_staging(&mut self) -> bool {
        let staging = self.stored.staging.take().filter(|_| IS_BUILT);
        let has_values = staging.is_some_and(|staging| staging.has_values);
        if IS_BUILT {
            self.forget_tables_aside();
        }
        if has_values {
            // Recovery has taken its totals from the log, which does not know these values.
            if staging.is_some_and(|staging| staging.has_parts) {
                self.stored.count_parts(0);
            }
            self.stored.request_sweep();
            self.count_stored();
        }
        has_values
    }
}
