//! Logs the moves of keys between memory and the pages of `maxstorage`. Only the log gets these effects.
//!
//! A key that was taken from its page is logged as a RESTORE, and keys that were merged into pages as a DEL. The changes to the
//! page tables follow in the same frame, as an effect that only recovery understands.

use super::EffectStream;
use crate::engine::Table;
use crate::keyspace::{Entry, Keyspace, REFERENCE_BYTES, STORES_VALUES, Words};
use crate::persist::Persistence;
use crate::rdb::pages::restore_payload;
use crate::rdb::restore_reference;
use crate::resp::Args;

/// The name of the effect whose argument is encoded page tables.
pub(in crate::engine) const PAGE_TABLES: &[u8] = b"PAGETABLES";

/// A bound on the bytes that the log adds to the name and value of a taken key.
const RESTORE_BYTES: usize = 128;

/// The effect that restores an entry with a small or a stored value.
pub(in crate::engine) fn restore_effect(space: &Keyspace, entry: &Entry) -> [Box<[u8]>; 8] {
    let used = space.used(entry);
    let expire_at = entry.expire_at().map_or(0, |at| at.max(1)).to_string();
    let option: &[u8] = if used.idle.is_some() { b"IDLETIME" } else { b"FREQ" };
    let number = used.idle.or(used.frequency).unwrap_or(0).to_string();
    let payload = restore_payload(entry);
    [b"RESTORE", entry.key(), expire_at.as_bytes(), &payload, b"REPLACE", b"ABSTTL", option, number.as_bytes()]
        .map(Box::from)
}

/// Makes writes leave room for the value that such an effect refers to, although its chunk stays unloaded.
pub(in crate::engine) fn note_logged_reference(args: Args) {
    if STORES_VALUES && args.get(0) == Some(b"RESTORE") {
        _ = args.get(3).and_then(|payload| restore_reference(payload.get(..=REFERENCE_BYTES)?));
    }
}

/// About the size of the effects that wait for [`EffectStream::log_pages`].
pub(in crate::engine) fn unlogged_page_bytes(space: &Keyspace) -> usize {
    let taken: usize = space.taken_keys().iter().map(|(_, entry)| entry.record_bytes() + RESTORE_BYTES).sum();
    taken + space.table_change_bytes() + RESTORE_BYTES
}

impl EffectStream {
    /// Logs the taken keys, the keys of a database that have just been `merged`, and the changed page tables.
    #[inline(never)]
    pub(in crate::engine) fn log_pages(
        &mut self,
        (space, persist, table): (&mut Keyspace, &mut Persistence, &Table),
        merged: Option<(usize, &[Vec<u8>])>,
    ) {
        let now = space.now();
        let taken = space.drain_taken_keys();
        let tables = space.take_table_changes();
        if !persist.log.is_on() || tables.is_empty() {
            return;
        }
        space.stored.note_persisted();
        for (db, entry) in taken {
            let words = restore_effect(space, &entry);
            persist.file_move(space, table, db, Words::Made(&words));
            self.append_for_log(persist, now, db, Words::Made(&words));
        }
        if let Some((db, names)) = merged.filter(|(_, names)| !names.is_empty()) {
            let words: Vec<&[u8]> = [&b"DEL"[..]].into_iter().chain(names.iter().map(Vec::as_slice)).collect();
            persist.file_move(space, table, db, Words::Borrowed(&words));
            self.append_for_log(persist, now, db, Words::Borrowed(&words));
        }
        if let Some(state) = persist.on_demand.as_mut() {
            state.count_effect(tables.len(), now);
            // Otherwise the measurements include other changes, and are logged with those.
            if space.changes.is_recorded() {
                persist.file_changes(space, table, 0, None, false);
            }
        }
        self.record_for_log(persist, now, 0, Words::Borrowed(&[PAGE_TABLES, &tables]));
    }
}
