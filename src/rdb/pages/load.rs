//! Makes copies of paged keys: for a command, or for expiration, eviction and the deletion of slots, which then treat them
//! like any other keys. Their segment must be loaded. No function makes room, so each can be repeated after a shortage.

use super::Outcome;
use super::directory::{Directory, Live};
use super::walk::{slot_mask, slots_of};
use crate::bytes::SlotSet;
use crate::keyspace::{CopyInfo, Keyspace, SEGMENTS, SLOT_SHIFT, Victims, order_of, position_of};
use crate::rdb::StoredError;

/// The names of the keys that a call has loaded.
type Names = Vec<Vec<u8>>;

fn load(space: &mut Keyspace, db: usize, &Live { record, index, access }: &Live) -> Outcome<()> {
    let key = record.key();
    if space.find_in_memory(db, key).is_some() {
        return Ok(());
    }
    let is_in_place = order_of(key) == record.order() && space.page_table(position_of(db, key)).is_some();
    if !is_in_place {
        return Err(StoredError::Corrupt);
    }
    let info = CopyInfo {
        hash: space.hash_of(key),
        order: record.order(),
        index: index as u32,
        access,
        traits: record.traits(),
    };
    space.add_copy(db, key, record.to_entry(space, access)?, info).map_err(StoredError::NoMemory)
}

/// Loads a key, if it is paged.
#[inline]
pub fn load_key(space: &mut Keyspace, db: usize, key: &[u8]) -> Outcome<()> {
    space.note_consulted(key);
    if !space.has_pages() || space.find_in_memory(db, key).is_some() {
        return Ok(());
    }
    load_missing(space, db, key)
}

fn load_missing(space: &mut Keyspace, db: usize, key: &[u8]) -> Outcome<()> {
    let Some(table) = space.page_table(position_of(db, key)) else { return Ok(()) };
    let directory = Directory::of(space, table)?;
    let order = order_of(key);
    let page = directory.page(directory.page_of(order.into()));
    if !directory.may_have(&page, order) {
        return Ok(());
    }
    let bytes = directory.read_page(space, &page)?;
    let found = directory.live(&page, &bytes).find(|live| live.record.order() == order && live.record.key() == key);
    found.map_or(Ok(()), |live| load(space, db, &live))
}

/// Loads the keys of a segment's first page that has live records in the hash slots of a mask. Only keys of those are loaded.
pub fn load_where(space: &mut Keyspace, position: usize, mask: u16, first_page: &mut usize) -> Outcome<Names> {
    let directory = Directory::at(space, position)?;
    let mut names = Vec::new();
    while names.is_empty() && *first_page < directory.pages {
        let page = directory.page(*first_page);
        let bytes = if slots_of(&page) & mask == 0 { Vec::new() } else { directory.read_page(space, &page)? };
        for live in directory.live(&page, &bytes).filter(|live| mask >> (live.record.order() >> SLOT_SHIFT) & 1 != 0) {
            load(space, position / SEGMENTS, &live)?;
            names.push(live.record.key().to_vec());
        }
        *first_page += 1;
    }
    Ok(names)
}

/// Loads some keys of these slots from a segment of database 0, which the caller deletes. Returns false if it has none.
pub fn load_slots(space: &mut Keyspace, segment: usize, slots: &SlotSet) -> Outcome<bool> {
    let mask = space.page_table(segment).map_or(0, |table| table.slots & slot_mask(segment, slots));
    if mask == 0 {
        return Ok(false);
    }
    let is_empty = load_where(space, segment, mask, &mut 0)?.is_empty();
    if is_empty {
        space.update_page_table(segment, &mut |table| table.slots &= !mask);
    }
    Ok(!is_empty)
}

/// Loads the keys of one page that have expired or have expired fields. If the page has none, it notes when it will.
pub fn load_due(space: &mut Keyspace, position: usize) -> Outcome<Names> {
    let directory = Directory::at(space, position)?;
    let now = space.now();
    let mut names = Vec::new();
    if directory.pages == 0 {
        return Ok(names);
    }
    let number = directory.all().position(|page| page.next_expiry <= now).unwrap_or(0);
    let page = directory.page(number);
    let bytes = directory.read_page(space, &page)?;
    let mut next_expiry = i64::MAX;
    for live in directory.live(&page, &bytes) {
        next_expiry = next_expiry.min(live.record.next_expiry());
        if live.record.next_expiry() <= now {
            load(space, position / SEGMENTS, &live)?;
            names.push(live.record.key().to_vec());
        }
    }
    if names.is_empty() {
        space.commit_page_table(position, &mut |table| directory.amend_expiry(table, number, next_expiry));
    }
    Ok(names)
}

/// What eviction wants from a page.
pub enum Victim<'a> {
    /// Candidates for the pool.
    Best(Victims),
    /// The names of all its keys, if the policy may evict them all.
    WholePage(&'a mut Names),
}

impl Victim<'_> {
    /// Whether only keys with stored values are wanted.
    pub fn needs_value(&self) -> bool {
        matches!(self, Victim::Best(Victims::Stored | Victims::Deletable))
    }
}

/// Looks at a random page of a segment that has keys to evict, and loads the wanted ones. Returns the number that it has seen.
pub fn load_victims(space: &mut Keyspace, position: usize, wanted: &mut Victim) -> Outcome<usize> {
    let directory = Directory::at(space, position)?;
    let db = position / SEGMENTS;
    let needs_ttl = space.policy().volatile_only;
    let needs_value = wanted.needs_value();
    if let Victim::WholePage(names) = wanted {
        names.clear();
    }
    let is_eligible = |Live { record, .. }: &Live| {
        (!needs_ttl || record.deadline() != i64::MAX) && (!needs_value || record.reference().is_some())
    };
    let first = space.rng.below(directory.pages.max(1));
    for page in (first..directory.pages).chain(0..first).map(|number| directory.page(number)) {
        if needs_ttl && page.next_expiry == i64::MAX || needs_value && !page.has_references {
            continue;
        }
        let bytes = directory.read_page(space, &page)?;
        let count = directory.live(&page, &bytes).filter(is_eligible).count();
        if count == 0 || matches!(wanted, Victim::WholePage(_)) && count < directory.live_count(&page) {
            continue;
        }
        for live in directory.live(&page, &bytes).filter(is_eligible) {
            let is_wanted = match wanted {
                Victim::Best(victims) => space.offer_paged(*victims, db, &live.record.to_entry(space, live.access)?),
                Victim::WholePage(names) => {
                    names.push(live.record.key().to_vec());
                    true
                }
            };
            if is_wanted {
                load(space, db, &live)?;
            }
        }
        return Ok(count);
    }
    Ok(0)
}
