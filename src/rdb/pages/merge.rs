//! Merges resident keys into the pages of their segment.
//!
//! A merge writes a new directory, and new versions of the pages that get a key or have many dead records. It changes
//! nothing in memory until all are stored. The old versions stay in the store until the log has the new page table.

use super::directory::{Directory, Live, PAGE_INFO_BYTES, PageInfo};
use super::record::Record;
use super::{CHECKSUM, Outcome, write};
use crate::keyspace::{
    Blob, CopyInfo, Counts, Entry, Keyspace, MAX_BATCH, Moves, ORDER_END, PageTable, SEGMENTS, SLOT_SHIFT,
};
use crate::memory::{copy_sparing, push_sparing, room_for, sparing};
use crate::rdb::StoredError;

/// The usual size of a page. A larger one takes longer to read, and saves rows because more changes share it.
const PAGE_BYTES: usize = 16 << 10;

/// A page is split at this size, so that neither part is small.
const MAX_PAGE_BYTES: usize = PAGE_BYTES * 3 / 2;

/// The most bytes of the names of one merge's keys, which the log records.
pub const MAX_NAME_BYTES: usize = 24 << 10;

/// While data is staged, a merge takes one usual batch for each this much of the memory limit, up to a maximum.
const MEMORY_PER_BATCH: usize = 2 << 20;
const MAX_BATCHES: usize = 32;

fn extend(buffer: &mut Vec<u8>, bytes: &[u8]) -> Outcome<()> {
    if buffer.capacity() - buffer.len() < bytes.len() {
        sparing(|| buffer.try_reserve(bytes.len()))
            .map_err(|_| StoredError::NoMemory(2 * (buffer.len() + bytes.len())))?;
    }
    buffer.extend_from_slice(bytes);
    Ok(())
}

fn push<T>(items: &mut Vec<T>, item: T) -> Outcome<()> {
    push_sparing(items, item).ok_or(StoredError::NoMemory(2 * size_of_val(&items[..])))
}

/// The result of a merge, as far as it has been written.
#[derive(Default)]
struct Output {
    /// All pages are rewritten, instead of only those that need it.
    is_compaction: bool,
    /// The last ID that has been used.
    last_id: u64,
    /// The two parts of the new directory.
    words: Vec<u8>,
    pages: Vec<u8>,
    /// The records that are in no page yet, and the number of those before them.
    pending: Vec<u8>,
    written: usize,
    /// The new table, whose counts are only those of the new keys.
    table: PageTable,
    /// The new index of each copy.
    copy_indexes: Vec<u32>,
    replaced: Vec<Blob>,
    names: Vec<Vec<u8>>,
}

impl Output {
    fn add_page(&mut self, page: PageInfo) -> Outcome<()> {
        let mut bytes = Vec::with_capacity(PAGE_INFO_BYTES);
        page.encode(&mut bytes);
        self.written = page.records.end;
        self.table.counts.stored_bytes += u64::from(page.blob.length);
        if page.next_expiry < self.table.next_expiry.unwrap_or(i64::MAX) {
            self.table.next_expiry = Some(page.next_expiry);
        }
        extend(&mut self.pages, &bytes)
    }

    /// Stores about `limit` bytes of the pending records as a page.
    fn write_page(&mut self, space: &Keyspace, limit: usize) -> Outcome<()> {
        let mut rest = &self.pending[..];
        let Some(first) = Record::take(&mut { rest }) else { return Ok(()) };
        let mut page = PageInfo {
            orders: first.order().into()..ORDER_END,
            records: self.written..self.written,
            blob: Blob::default(),
            next_expiry: i64::MAX,
            has_references: false,
        };
        let mut length = 0;
        while let Some(record) = Record::take(&mut rest).filter(|_| length < limit) {
            length += record.bytes.len();
            page.records.end += 1;
            page.next_expiry = page.next_expiry.min(record.next_expiry());
            page.has_references |= record.reference().is_some();
        }
        self.last_id += 1;
        page.blob = write(space, self.last_id, &self.pending[..length])?;
        self.pending.drain(..length);
        self.add_page(page)
    }

    fn add_record(&mut self, space: &Keyspace, record: Record, access: u32) -> Outcome<()> {
        if self.pending.len() + record.bytes.len() > MAX_PAGE_BYTES {
            self.write_page(space, PAGE_BYTES)?;
        }
        extend(&mut self.words, &PageTable::live_word(record.order(), access).to_le_bytes())?;
        extend(&mut self.pending, record.bytes)
    }

    /// Adds resident keys. One whose order is taken stays resident, which is rare.
    fn add_keys(&mut self, space: &Keyspace, keys: &[(u32, &Entry)], taken: Option<u32>) -> Outcome<()> {
        let mut buffer = Vec::new();
        let mut previous = None;
        for &(order, entry) in keys {
            if previous.replace(order) == Some(order) || taken == Some(order) {
                continue;
            }
            let Some(record) = Record::encode(entry, order, &mut buffer) else { continue };
            self.add_record(space, record, entry.access())?;
            self.table.counts = self.table.counts.plus(&Counts::of(entry, record.traits()));
            self.table.slots |= 1 << (order >> SLOT_SHIFT);
            push(&mut self.names, copy_sparing(entry.key()).ok_or(StoredError::NoMemory(MAX_NAME_BYTES))?)?;
        }
        Ok(())
    }

    /// Renumbers the copies of `count` old records from `first` on, which are about to be added.
    fn move_copies(&mut self, copies: &[CopyInfo], first: usize, count: usize) -> Outcome<()> {
        while let Some(copy) = copies.get(self.copy_indexes.len()).filter(|copy| (copy.index as usize) < first + count)
        {
            let offset = (copy.index as usize).checked_sub(first).ok_or(StoredError::Corrupt)?;
            push(&mut self.copy_indexes, (self.words.len() / 4 + offset) as u32)?;
        }
        Ok(())
    }

    /// Writes the pages and the directory.
    fn write(&mut self, space: &Keyspace, position: usize, mut keys: &[(u32, &Entry)]) -> Outcome<()> {
        let directory = Directory::at(space, position)?;
        let copies = space.page_table(position).map_or(&[][..], |table| &table.copies);
        let word_bytes = 4 * (directory.records + keys.len()) + 2 * PAGE_INFO_BYTES * (directory.pages + 1);
        self.words = room_for(word_bytes).ok_or(StoredError::NoMemory(word_bytes))?;
        self.pending = room_for(MAX_PAGE_BYTES).ok_or(StoredError::NoMemory(MAX_PAGE_BYTES))?;
        for page in directory.all() {
            let dead_bytes = directory.dead_bytes(&page);
            let gets_key = keys.first().is_some_and(|&(order, _)| u64::from(order) < page.orders.end);
            let record_bytes = u64::from(page.blob.length).saturating_sub(CHECKSUM as u64);
            let is_wasteful =
                !page.blob.exists() || PageTable::is_wasteful(dead_bytes.into(), record_bytes) || self.is_compaction;
            // A small remainder joins the next page, or pages could only become more.
            let has_remainder = (1..PAGE_BYTES / 4).contains(&self.pending.len());
            if !gets_key && !is_wasteful && !has_remainder {
                self.write_page(space, usize::MAX)?;
                self.move_copies(copies, page.records.start, page.records.len())?;
                extend(&mut self.words, directory.words(&page).as_flattened())?;
                self.table.dead_bytes = self.table.dead_bytes.saturating_add(dead_bytes);
                self.add_page(PageInfo { records: self.written..self.written + page.records.len(), ..page })?;
                continue;
            }
            let bytes = directory.read_page(space, &page)?;
            for Live { record, index, access } in directory.live(&page, &bytes) {
                if keys.first().is_some_and(|&(order, _)| order <= record.order()) {
                    self.add_keys(space, split_below(&mut keys, u64::from(record.order()) + 1), Some(record.order()))?;
                }
                self.move_copies(copies, index, 1)?;
                self.add_record(space, record, access)?;
            }
            self.add_keys(space, split_below(&mut keys, page.orders.end), None)?;
            push(&mut self.replaced, page.blob)?;
        }
        self.add_keys(space, keys, None)?;
        self.write_page(space, usize::MAX)?;
        if self.written > 0 {
            let count = (self.pages.len() / PAGE_INFO_BYTES) as u32;
            extend(&mut self.words, &self.pages)?;
            extend(&mut self.words, &count.to_le_bytes())?;
            self.last_id += 1;
            self.table.directory = write(space, self.last_id, &self.words)?;
        }
        Ok(())
    }

    /// Makes the written pages those of the segment.
    fn commit(&self, space: &mut Keyspace, position: usize) {
        let old_directory = space.page_table(position).map(|table| table.directory);
        let next = &self.table;
        space.stored.note_new_pages();
        space.commit_page_table(position, &mut |table| {
            table.replace_directory(next.directory);
            table.counts = Counts { stored_bytes: next.directory.length.into(), ..table.counts }.plus(&next.counts);
            table.dead_bytes = next.dead_bytes;
            table.next_expiry = next.next_expiry;
            table.slots |= next.slots;
            table.copies.iter_mut().zip(&self.copy_indexes).for_each(|(copy, &index)| copy.index = index);
        });
        self.replaced.iter().copied().chain(old_directory).for_each(|blob| space.release_blob(blob));
        self.names.iter().for_each(|key| space.remove_merged(position / SEGMENTS, key));
    }
}

/// Takes the keys below an order off the front.
fn split_below<'a, 'e>(keys: &mut &'a [(u32, &'e Entry)], end: u64) -> &'a [(u32, &'e Entry)] {
    let (below, rest) = keys.split_at(keys.iter().take_while(|&&(order, _)| u64::from(order) < end).count());
    *keys = rest;
    below
}

/// The keys for a merge of so many batches, as far as the log can take their names.
fn choose_keys(space: &Keyspace, position: usize, moves: Moves, batches: usize) -> Outcome<Vec<(u32, &Entry)>> {
    let mut keys = space.keys_to_merge(position, moves, batches * MAX_BATCH).map_err(StoredError::NoMemory)?;
    let mut bytes = 0;
    keys.retain(|(_, entry)| {
        bytes += entry.key().len();
        bytes <= batches * MAX_NAME_BYTES
    });
    Ok(keys)
}

/// Rewrites the pages of a segment, and adds the resident keys that it `moves`. Returns the names of those, which
/// have left memory. The caller must log that, together with the page tables. After an error, nothing has changed.
pub fn merge(space: &mut Keyspace, position: usize, moves: Moves) -> Outcome<Vec<Vec<u8>>> {
    // Each merge visits all resident keys of its segment, which may be all that there are if they share a hash tag. Staging
    // has no log to limit it, and moves as many keys as memory holds, so it would take quadratic time with the usual batches.
    if space.stored.is_staging() {
        let batches = (space.stored.memory_size() / MEMORY_PER_BATCH).clamp(1, MAX_BATCHES);
        let merged = rewrite(space, position, moves, batches, Output::default());
        if !matches!(merged, Err(StoredError::NoMemory(_))) {
            return merged;
        }
    }
    rewrite(space, position, moves, 1, Output::default())
}

/// Rewrites all pages of a segment without their dead records. Replacing only some rows of SQLite could leave more space unused
/// than it frees. The caller must log the page tables.
pub fn compact(space: &mut Keyspace, position: usize) -> Outcome<()> {
    rewrite(space, position, Moves::NoKeys, 1, Output { is_compaction: true, ..Output::default() }).map(drop)
}

fn rewrite(
    space: &mut Keyspace,
    position: usize,
    moves: Moves,
    batches: usize,
    mut output: Output,
) -> Outcome<Vec<Vec<u8>>> {
    let moves_keys = moves != Moves::NoKeys;
    let keys = if moves_keys { choose_keys(space, position, moves, batches)? } else { Vec::new() };
    if moves_keys && keys.is_empty() {
        return Ok(Vec::new());
    }
    let first_id = space.stored.last_id() + 1;
    output.last_id = first_id - 1;
    let written = output.write(space, position, &keys);
    space.stored.update(|ledger| ledger.last_id = output.last_id);
    let result = written.and_then(|()| space.allocate_page_tables(position / SEGMENTS).map_err(StoredError::NoMemory));
    if let Err(error) = result {
        (first_id..=output.last_id).for_each(|id| space.stored.delete_now(id));
        return Err(error);
    }
    output.commit(space, position);
    Ok(output.names)
}

/// Releases the pages of a segment that have no live records. Unlike a merge, this needs no space in the store.
pub fn release_dead_pages(space: &mut Keyspace, position: usize) -> Outcome<()> {
    let directory = Directory::at(space, position)?;
    for (number, page) in directory.all().enumerate() {
        if page.blob.exists() && directory.live_count(&page) == 0 {
            space.commit_page_table(position, &mut |table| directory.amend_deleted(table, number));
            space.release_blob(page.blob);
        }
    }
    Ok(())
}
