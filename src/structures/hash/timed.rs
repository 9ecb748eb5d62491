//! The `listpackex` encoding of a small hash with field TTLs: a listpack of field, value and expiration time triples.
//!
//! An expiration time is an integer, 0 for none. Fields with a TTL come first, earliest first, so expired fields always
//! form a prefix. The bytes are the same as in Redis. All operations are O(bytes).

use super::{LATEST, Put};
use crate::structures::listpack::{Item, Listpack};
use crate::structures::order::sort_by_key;

/// Listpack entries per field.
pub(super) const WIDTH: usize = 3;

/// Converts a listpack of fields and values. No field gets a TTL.
pub(super) fn from_plain(plain: &Listpack) -> Listpack {
    let mut pack = Listpack::new();
    let mut entries = plain.iter();
    while let (Some(name), Some(value)) = (entries.next(), entries.next()) {
        push(&mut pack, name, value, 0);
    }
    pack
}

fn push(pack: &mut Listpack, name: Item, value: Item, at: i64) {
    pack.push_back(name);
    pack.push_back(value);
    pack.push_back(at);
}

/// Whether every field of an untrusted listpack has a value and a valid expiration time.
pub(super) fn is_valid(pack: &Listpack) -> bool {
    let expiries = pack.iter().skip(WIDTH - 1).step_by(WIDTH);
    pack.len().is_multiple_of(WIDTH)
        && expiries.map(|item| item.as_i64()).all(|at| at.is_some_and(|at| (0..=LATEST).contains(&at)))
}

/// Sorts the fields of a valid listpack by expiration time, with those without a TTL last. O(n log n).
pub(super) fn in_order(pack: Listpack) -> Listpack {
    let mut entries = pack.iter();
    let mut fields = Vec::with_capacity(pack.len() / WIDTH);
    let mut proper = true;
    while let (Some(name), Some(value), Some(expiry)) = (entries.next(), entries.next(), entries.next()) {
        proper &= matches!(expiry, Item::Int(_));
        fields.push((name, value, expiry.as_i64().unwrap_or(0)));
    }
    let rank = |&(_, _, at): &(Item, Item, i64)| if at == 0 { i64::MAX } else { at };
    if proper && fields.is_sorted_by_key(rank) {
        return pack;
    }
    sort_by_key(&mut fields, rank);
    let mut ordered = Listpack::new();
    fields.into_iter().for_each(|(name, value, at)| push(&mut ordered, name, value, at));
    ordered
}

/// The position of a field's name.
#[inline]
pub(super) fn find(pack: &Listpack, name: &[u8]) -> Option<usize> {
    pack.find(pack.first(), name, WIDTH - 1)
}

/// The expiration time of the field whose name is at position `at`, or 0 for none.
pub(super) fn expiry(pack: &Listpack, at: usize) -> i64 {
    let third = pack.next(at).and_then(|at| pack.next(at));
    third.and_then(|at| pack.get(at).as_i64()).unwrap_or(0)
}

/// The earliest expiration time, or 0 for none.
pub(super) fn soonest(pack: &Listpack) -> i64 {
    pack.first().map_or(0, |at| expiry(pack, at))
}

/// Inserts a field in sorted position: before the first field that expires no earlier or has no TTL.
fn add(pack: &mut Listpack, name: &[u8], value: &[u8], at: i64) {
    let mut place = if at == 0 { None } else { pack.first() };
    while let Some(here) = place {
        let other = expiry(pack, here);
        if other == 0 || other >= at {
            let here = pack.insert_before(here, name);
            let here = pack.insert_after(here, value);
            pack.insert_after(here, at);
            return;
        }
        place = pack.next(here).and_then(|at| pack.next(at)).and_then(|at| pack.next(at));
    }
    push(pack, Item::from(name), Item::from(value), at);
}

/// Sets a field's value, and returns whether the field is new.
pub(super) fn put(pack: &mut Listpack, name: &[u8], value: &[u8], how: Put) -> bool {
    let Some(here) = find(pack, name) else {
        push(pack, Item::from(name), Item::from(value), 0);
        return true;
    };
    match how {
        Put::Absent => {}
        Put::Clear if expiry(pack, here) != 0 => {
            pack.delete_run(here, WIDTH);
            push(pack, Item::from(name), Item::from(value), 0);
        }
        Put::Clear | Put::Keep => {
            if let Some(at) = pack.next(here) {
                pack.replace(at, value);
            }
        }
    }
    false
}

/// Sets the expiration time of a field, 0 for none. Returns false if the field does not exist.
pub(super) fn set_expiry(pack: &mut Listpack, name: &[u8], at: i64) -> bool {
    let Some(here) = find(pack, name) else { return false };
    let value = pack.next(here).map_or(Vec::new(), |at| pack.get(at).to_vec());
    pack.delete_run(here, WIDTH);
    add(pack, name, &value, at);
    true
}

/// Removes the expired fields, passes each name to `on_expired`, and returns their number.
pub(super) fn expire(pack: &mut Listpack, now: i64, on_expired: &mut dyn FnMut(&[u8])) -> usize {
    let (mut count, mut here) = (0, pack.first());
    while let Some(at) = here {
        let due = expiry(pack, at);
        if due == 0 || due > now {
            break;
        }
        on_expired(pack.get(at).bytes(&mut [0; 20]));
        count += 1;
        here = pack.next(at).and_then(|at| pack.next(at)).and_then(|at| pack.next(at));
    }
    if count > 0 {
        pack.delete_range(0, count * WIDTH);
    }
    count
}
