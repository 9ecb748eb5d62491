//! Finds the parts that several keys share after COPY. Dropping such a part frees no space, which a full store must know.
//!
//! Nothing records them, so a search walks all trees as a sweep does. Its result lasts until it may have changed.

use super::marking::Marking;
use super::{StoredValues, SweepReader};
use crate::keyspace::{Entry, Keyspace};
use crate::memory::{push_sparing, room_for};
use crate::structures::order::sort_by;

/// The result of a search.
pub(super) struct SharedParts {
    /// Their IDs, in order.
    pub(super) ids: Vec<u64>,
    /// The ledger's live bytes at the time. They change when a key drops a part.
    live: u64,
}

impl StoredValues {
    fn shared_parts(&self) -> Option<&SharedParts> {
        self.parts.first()?.shared.as_ref()
    }

    /// Whether keys may share parts. Once a search has found none, this is false until the next COPY.
    pub fn may_share_parts(&self) -> bool {
        self.ledger().is_some_and(|ledger| ledger.has_parts)
            && self.shared_parts().is_none_or(|shared| !shared.ids.is_empty())
    }
}

impl Keyspace {
    /// Whether any keys share parts. All keys must be loaded. A search that fails finds none.
    pub fn has_shared_parts(&mut self, reader: SweepReader) -> bool {
        let live = self.stored.ledger().map_or(0, |ledger| ledger.live);
        let is_current = self.stored.shared_parts().is_some_and(|shared| shared.live == live);
        if self.stored.may_share_parts() && !is_current {
            let found = self.find_shared_parts(reader).map(|ids| SharedParts { ids, live });
            if let Some(parts) = self.stored.parts.first_mut() {
                parts.shared = found;
            }
        }
        self.stored.shared_parts().is_some_and(|shared| !shared.ids.is_empty())
    }

    /// Whether a key has one of the parts that [`Keyspace::has_shared_parts`] has found.
    pub fn shares_parts(&self, entry: &Entry, reader: SweepReader) -> bool {
        let shared = self.stored.shared_parts().filter(|shared| !shared.ids.is_empty());
        let Some((shared, mut trees)) = shared.zip(Marking::of(entry.exported())) else { return false };
        let mut is_shared = false;
        loop {
            let step =
                trees.step(self, reader.load_value, &mut |id| is_shared |= shared.ids.binary_search(&id).is_ok());
            if is_shared || step.unwrap_or(true) {
                return is_shared;
            }
        }
    }

    fn find_shared_parts(&self, reader: SweepReader) -> Option<Vec<u64>> {
        let mut trees = Marking::begin(self)?;
        let mut has_memory = true;
        for (position, _) in self.page_tables() {
            (reader.list_paged)(self, position, &mut |value| has_memory &= trees.add_paged(value).is_some()).ok()?;
        }
        let mut ids = Vec::new();
        while !trees.step(self, reader.load_value, &mut |id| has_memory &= push_sparing(&mut ids, id).is_some()).ok()? {
        }
        // Sorting allocates a word for each.
        drop(room_for::<usize>(ids.len()).filter(|_| has_memory)?);
        sort_by(&mut ids, u64::cmp);
        let mut previous = 0;
        ids.retain(|&id| std::mem::replace(&mut previous, id) == id);
        ids.shrink_to_fit();
        Some(ids)
    }
}
