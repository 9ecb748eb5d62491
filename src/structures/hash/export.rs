//! Turns a hash into HSET and HPEXPIREAT commands of bounded size. `structures::export` describes such cursors.
//!
//! The TTLs follow all the fields, because the target would delete a hash whose fields so far have expired.

use super::table::ExpiryCursor;
use super::{Form, Hash};
use crate::structures::dict::Keyed;
use crate::structures::export::{Commands, Word, Words, number, scan_table, text, word};

#[derive(Clone, Copy)]
enum Stage {
    /// The fields from a table's scan cursor on, or from an index in a listpack.
    Fields(u64),
    /// The TTLs of a table, in the order of expiration.
    TableTtls(ExpiryCursor),
    /// The TTLs of a listpack, from an index on.
    ListpackTtls(usize),
    Done,
}

/// How much of a hash has been exported.
#[derive(Clone, Copy)]
pub struct ExportCursor(Stage);

impl ExportCursor {
    /// The cursor before the first command.
    pub const START: Self = ExportCursor(Stage::Fields(0));

    /// Adds the next command, unless the hash is complete.
    pub fn next<'v>(&mut self, key: &'v [u8], hash: &'v Hash, out: &mut Commands<'v>) {
        while out.list.is_empty() {
            self.0 = match self.0 {
                Stage::Fields(position) => {
                    add_fields(key, hash, position, out).map_or_else(|| first_ttl_stage(hash), Stage::Fields)
                }
                Stage::TableTtls(cursor) => add_table_ttl(key, hash, cursor, out).map_or(Stage::Done, Stage::TableTtls),
                Stage::ListpackTtls(index) => {
                    add_listpack_ttl(key, hash, index, out).map_or(Stage::Done, Stage::ListpackTtls)
                }
                Stage::Done => return,
            };
        }
    }
}

fn first_ttl_stage(hash: &Hash) -> Stage {
    match hash.form {
        _ if hash.soonest().is_none() => Stage::Done,
        Form::Table(_) => Stage::TableTtls(ExpiryCursor::START),
        Form::Pack(_) | Form::Timed(_) => Stage::ListpackTtls(0),
    }
}

/// Adds an HSET for any fields at a position, and returns the next position unless the fields have ended.
fn add_fields<'v>(key: &'v [u8], hash: &'v Hash, position: u64, out: &mut Commands<'v>) -> Option<u64> {
    let Some(table) = hash.table() else {
        if position >= hash.len() as u64 {
            return None;
        }
        let mut fields =
            hash.all_entries().skip(position as usize).map(|(name, value, _)| (word(name), Some(word(value))));
        return Some(position + out.fill("HSET", key, &mut fields) as u64);
    };
    let (fields, next) = scan_table(table, position);
    if !fields.is_empty() {
        let mut words = vec![text("HSET"), key.into()];
        words.extend(fields.iter().flat_map(|field| [field.key().into(), field.value().into()]));
        out.elements += fields.len();
        out.push(words);
    }
    next
}

/// Adds the next TTL of a table, if there is one, and returns the cursor after it.
fn add_table_ttl<'v>(
    key: &'v [u8],
    hash: &'v Hash,
    mut cursor: ExpiryCursor,
    out: &mut Commands<'v>,
) -> Option<ExpiryCursor> {
    let Form::Table(table) = &hash.form else { return None };
    let (at, fields) = table.next_expiring(&mut cursor)?;
    out.elements += 1;
    out.push(hpexpireat(key, at, fields.into_iter().map(Word::from).collect()));
    Some(cursor)
}

/// Adds any TTL of the field at an index, and returns the next index if that field exists.
fn add_listpack_ttl<'v>(key: &'v [u8], hash: &'v Hash, index: usize, out: &mut Commands<'v>) -> Option<usize> {
    let (name, _, at) = hash.all_entries().nth(index)?;
    if let Some(at) = at {
        out.push(hpexpireat(key, at, vec![word(name)]));
    }
    Some(index + 1)
}

fn hpexpireat<'v>(key: &'v [u8], at: i64, fields: Words<'v>) -> Words<'v> {
    let mut words = vec![text("HPEXPIREAT"), key.into(), number(at), text("FIELDS"), number(fields.len())];
    words.extend(fields);
    words
}
