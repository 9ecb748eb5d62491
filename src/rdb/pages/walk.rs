//! Visits paged keys without keeping them in memory, for KEYS, SCAN, exports and sweeps.

use super::Outcome;
use super::directory::{Directory, PageInfo};
use crate::bytes::SlotSet;
use crate::keyspace::ValueRef;
use crate::keyspace::{Entry, Keyspace, MAX_BATCH, ORDER_END, Reference, SEGMENTS, SLOT_SHIFT};
use crate::memory::{Need, RESERVE, note_shortage};
use crate::rdb::StoredError;
use crate::rdb::{VALUES_TOO_LARGE, describe_unreadable, load_value};
use crate::resp::Fault;
use crate::structures::cursor;
use crate::structures::dict::CURSOR_BITS;
use std::ops::Range;

/// Each step of a walk looks at all keys of its segment in memory, so it covers another page for this many of them.
const KEYS_PER_PAGE: usize = 1024;
const MAX_STEP_PAGES: usize = 8;

/// Tags the cursors of SCAN that are an order. It is no secret, because orders are the same in every instance.
const CURSOR_SEED: u64 = 0x7061_6765;

type Visit<'a> = &'a mut dyn FnMut(&Entry);

/// A bit for each hash slot of a segment that is in a set.
pub(super) fn slot_mask(segment: usize, slots: &SlotSet) -> u16 {
    (0..16).fold(0, |mask, bit| mask | u16::from(slots.has((bit * SEGMENTS + segment) as u16)) << bit)
}

/// A bit for each hash slot that a page covers.
pub(super) fn slots_of(page: &PageInfo) -> u16 {
    let last = page.orders.end.saturating_sub(1) >> SLOT_SHIFT;
    u16::MAX << (page.orders.start >> SLOT_SHIFT) & u16::MAX >> (15 - last)
}

fn visit_paged(space: &Keyspace, directory: &Directory, orders: Range<u64>, visit: Visit) -> Outcome<()> {
    let pages = (directory.page_of(orders.start)..directory.pages).map(|number| directory.page(number));
    for page in pages.take_while(|page| page.orders.start < orders.end) {
        let bytes = directory.read_page(space, &page)?;
        for live in directory.live(&page, &bytes).filter(|live| orders.contains(&live.record.order().into())) {
            visit(&live.record.to_entry(space, live.access)?);
        }
    }
    Ok(())
}

/// Visits every key of a database whose chunks are loaded, also the expired ones. A value may be only a reference: see
/// [`with_value`].
pub fn visit_all(space: &Keyspace, db: usize, visit: Visit) -> Outcome<()> {
    visit_while(space, db, &|| true, visit)
}

/// The same, but it reads the pages of another segment only while the caller `needs_more`.
pub fn visit_while(space: &Keyspace, db: usize, needs_more: &dyn Fn() -> bool, visit: Visit) -> Outcome<()> {
    let database = space.database(db);
    database.iter().filter(|entry| !entry.is_copy()).for_each(&mut *visit);
    for segment in (0..SEGMENTS).take_while(|_| database.has_pages() && needs_more()) {
        visit_paged(space, &Directory::at(space, db * SEGMENTS + segment)?, 0..ORDER_END, visit)?;
    }
    Ok(())
}

/// Runs `work` on an entry's value. One that is in the store is read for that, and not cached. If it does not fit,
/// a data command returns the error, and runs again once the engine has made room.
pub fn with_value<T>(space: &Keyspace, entry: &Entry, work: impl FnOnce(ValueRef) -> T) -> Result<T, Fault> {
    let Some(reference) = entry.reference().filter(|_| entry.is_unloaded()) else { return Ok(work(entry.value())) };
    match load_value(space, reference) {
        Ok(value) => Ok(work(value.view())),
        Err(StoredError::NoMemory(_)) => {
            let mut need = Need::default();
            need.piece(reference.memory()).piece(RESERVE);
            note_shortage(need, 0);
            Err(Fault::Text(VALUES_TOO_LARGE))
        }
        Err(error) => Err(Fault::made(format!("IOERR {}", describe_unreadable(entry.key(), &error)))),
    }
}

/// Visits the next keys of a loaded segment from the order `from` on, and returns the order that follows them, if there is
/// one. A key that exists throughout a walk is visited exactly once, however it moves between memory and the pages.
pub fn walk(space: &Keyspace, position: usize, from: u64, visit: Visit) -> Outcome<Option<u64>> {
    let end = walk_within(space, position, from..ORDER_END, visit)?;
    Ok((end < ORDER_END).then_some(end))
}

/// A step of [`walk`] that stays within `orders`. Returns the order at which it has ended.
pub fn walk_within(space: &Keyspace, position: usize, orders: Range<u64>, visit: Visit) -> Outcome<u64> {
    let from = orders.start;
    let directory = Directory::at(space, position)?;
    let in_memory = space.database(position / SEGMENTS).segment_len(position % SEGMENTS);
    let last = directory.page_of(from) + (in_memory / KEYS_PER_PAGE).min(MAX_STEP_PAGES);
    let end = if last < directory.pages { directory.page(last).orders.end.max(from + 1) } else { ORDER_END };
    let end = end.next_multiple_of(Keyspace::ORDER_STEP).min(orders.end);
    let (residents, end) =
        space.residents_in_order(position, from..end, MAX_BATCH, &|_| true).map_err(StoredError::NoMemory)?;
    visit_paged(space, &directory, from..end, visit)?;
    residents.into_iter().for_each(|(_, entry)| visit(entry));
    Ok(end)
}

/// Visits a page of SCAN, and returns the next cursor. The cursor's own segment must be loaded.
pub fn scan(space: &Keyspace, db: usize, from: u64, count: usize, visit: Visit) -> Outcome<u64> {
    if !space.database(db).has_pages() {
        return Ok(space.scan_page(db, from, count, visit));
    }
    let mut segment = from >> CURSOR_BITS;
    let mut inside = from & ((1 << CURSOR_BITS) - 1);
    let mut seen = 0;
    while segment < SEGMENTS as u64 {
        let position = db * SEGMENTS + segment as usize;
        if seen >= count || space.tracker.is_unloaded(position) {
            return Ok(segment << CURSOR_BITS | inside);
        }
        let mut result = Ok(None);
        inside = cursor::step(CURSOR_SEED, inside, count, |from, _| {
            result = walk(space, position, from * Keyspace::ORDER_STEP, &mut |entry| {
                seen += 1;
                visit(entry);
            });
            result.as_ref().map_or(0, |next| next.unwrap_or(0) / Keyspace::ORDER_STEP)
        });
        segment += u64::from(result?.is_none());
    }
    Ok(0)
}

/// Visits up to `limit` keys of a hash slot of database 0.
pub fn visit_slot(space: &Keyspace, slot: u16, mut limit: usize, visit: Visit) -> Outcome<()> {
    let segment = usize::from(slot) % SEGMENTS;
    let is_in_slot = |entry: &&Entry| crate::bytes::key_slot(entry.key()) == slot;
    if space.page_table(segment).is_none() {
        space.database(0).segment(segment).filter(is_in_slot).take(limit).for_each(visit);
        return Ok(());
    }
    let number = u64::from(slot) / SEGMENTS as u64;
    let mut next = Some(number << SLOT_SHIFT);
    while let Some(from) = next.filter(|from| from >> SLOT_SHIFT == number && limit > 0) {
        next = walk(space, segment, from, &mut |entry| {
            if limit > 0 && is_in_slot(&entry) {
                limit -= 1;
                visit(entry);
            }
        })?;
    }
    Ok(())
}

/// The number of paged keys in some slots of database 0. It reads only the pages that have keys of other slots too.
pub fn count_in_slots(space: &Keyspace, slots: &SlotSet) -> Outcome<usize> {
    let mut count = 0;
    for (segment, table) in space.page_tables().take_while(|&(position, _)| position < SEGMENTS) {
        let wanted = table.slots & slot_mask(segment, slots);
        let others = table.slots & !wanted;
        if wanted == 0 || others == 0 {
            count += if wanted == 0 { 0 } else { table.counts.keys as usize };
            continue;
        }
        let directory = Directory::of(space, table)?;
        for page in directory.all().filter(|page| slots_of(page) & wanted != 0) {
            if slots_of(&page) & others == 0 {
                count += directory.live_count(&page);
                continue;
            }
            let bytes = directory.read_page(space, &page)?;
            count += directory
                .live(&page, &bytes)
                .filter(|live| wanted >> (live.record.order() >> SLOT_SHIFT) & 1 != 0)
                .count();
        }
    }
    Ok(count)
}

/// A random paged key of a database, unless the drawn one has expired.
pub fn random_key(space: &mut Keyspace, db: usize) -> Outcome<Option<Box<[u8]>>> {
    let weight = |other, counts: &crate::keyspace::Counts| if other == db { counts.keys } else { 0 };
    let Some(position) = space.draw_page_table(&weight) else { return Ok(None) };
    let directory = Directory::at(space, position)?;
    let mut left = space.rng.below(directory.all().map(|page| directory.live_count(&page)).sum::<usize>().max(1));
    for page in directory.all() {
        if let Some(rest) = left.checked_sub(directory.live_count(&page)) {
            left = rest;
            continue;
        }
        let bytes = directory.read_page(space, &page)?;
        let drawn = directory.live(&page, &bytes).nth(left).filter(|live| live.record.deadline() > space.now());
        return Ok(drawn.map(|live| live.record.key().into()));
    }
    Ok(None)
}

/// Visits a segment's directory, its pages, and the values that those refer to.
pub fn list_paged(space: &Keyspace, position: usize, visit: &mut dyn FnMut(Reference)) -> Result<(), String> {
    let Some(table) = space.page_table(position) else { return Ok(()) };
    let describe = |error| super::describe(&error);
    let directory = Directory::of(space, table).map_err(describe)?;
    visit(Reference::to_blob(table.directory));
    for page in directory.all() {
        visit(Reference::to_blob(page.blob));
        if page.has_references {
            let bytes = directory.read_page(space, &page).map_err(describe)?;
            directory.live(&page, &bytes).filter_map(|live| live.record.reference()).for_each(&mut *visit);
        }
    }
    Ok(())
}
