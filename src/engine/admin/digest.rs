//! DEBUG DIGEST: a hash of all data. It is equal on servers with the same data, regardless of insertion order and
//! encoding.
//!
//! Ordered elements are hashed in sequence, and unordered ones are combined with XOR. See [`Digest`].

use crate::bytes::number::{I64_TEXT, push_f64, push_shortest};
use crate::bytes::sha1::{hex, sha1};
use crate::keyspace::{Entry, Keyspace, ValueRef};
use crate::rdb::pages::{to_fault, visit_all, with_value};
use crate::resp::Fault;
use crate::structures::list::End;
use crate::structures::listpack::Item;
use crate::structures::parts::{ForKey, Read};
use crate::structures::stream::{Order, StreamId};

/// A running SHA-1 digest.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(in crate::engine) struct Digest([u8; 20]);

impl Digest {
    /// The digest as 40 hexadecimal digits.
    pub(in crate::engine) fn text(self) -> String {
        hex(self.0).iter().map(|&digit| digit as char).collect()
    }

    /// Adds an element of an unordered collection, by XOR with its hash.
    fn join(&mut self, bytes: &[u8]) {
        self.0.iter_mut().zip(sha1(bytes)).for_each(|(held, new)| *held ^= new);
    }

    /// Adds the next element of a sequence, so that order affects the result.
    fn mix(&mut self, bytes: &[u8]) {
        self.join(bytes);
        self.0 = sha1(&self.0);
    }

    fn mix_item(&mut self, item: Item) {
        self.mix(item.bytes(&mut [0; I64_TEXT]));
    }
}

/// The digest of all databases. O(bytes).
pub(super) fn of_all(space: &Keyspace) -> Result<Digest, Fault> {
    let mut all = Digest::default();
    for (number, database) in (0..space.databases()).map(|db| (db, space.database(db))) {
        if database.is_empty() {
            continue;
        }
        all.mix(&(number as u32).to_be_bytes());
        let mut result = Ok(());
        let visit = &mut |entry: &Entry| {
            let mut digest = Digest::default();
            digest.mix(entry.key());
            if result.is_ok() {
                result = mix_value(&mut digest, space, entry);
            }
            all.join(&digest.0);
        };
        visit_all(space, number, visit).map_err(to_fault).and(result)?;
    }
    Ok(all)
}

/// The digest of a key's value, and of whether it has a TTL. O(bytes).
pub(in crate::engine) fn of_value(space: &Keyspace, entry: &Entry) -> Result<Digest, Fault> {
    let mut digest = Digest::default();
    mix_value(&mut digest, space, entry).map(|()| digest)
}

/// Formats a score with the fewest digits that parse back to the same number.
fn score_text(score: f64) -> Vec<u8> {
    let mut text = Vec::new();
    match score.is_finite() && score != 0.0 {
        true => push_shortest(&mut text, score),
        false => push_f64(&mut text, score),
    }
    text
}

fn mix_value(digest: &mut Digest, space: &Keyspace, entry: &Entry) -> Result<(), Fault> {
    with_value(space, entry, |value| mix_contents(digest, value))?.for_key(entry.key())?;
    if entry.expire_at().is_some() {
        digest.join(b"!!expire!!");
    }
    Ok(())
}

fn mix_contents(digest: &mut Digest, value: ValueRef) -> Read<()> {
    let kind = |digest: &mut Digest, number: u32| digest.mix(&number.to_be_bytes());
    match value {
        ValueRef::Stored(_) => unreachable!("the value is not loaded"),
        ValueRef::Str(text) => {
            kind(digest, 0);
            digest.mix(text.bytes(&mut [0; I64_TEXT]));
        }
        ValueRef::List(list) => {
            kind(digest, 1);
            list.visit(0, End::Front, |item| {
                digest.mix_item(item);
                true
            })?;
        }
        ValueRef::Set(set) => {
            kind(digest, 2);
            set.iter().for_each(|item| digest.join(item.bytes(&mut [0; I64_TEXT])));
        }
        ValueRef::SortedSet(set) => {
            kind(digest, 3);
            set.visit(set.all(), false, |member, score| {
                let mut each = Digest::default();
                each.mix_item(member);
                each.mix(&score_text(score));
                digest.join(&each.0);
                true
            })?;
        }
        ValueRef::Hash(hash) => {
            kind(digest, 4);
            for (field, value, expire_at) in hash.all_entries() {
                let mut each = Digest::default();
                each.mix_item(field);
                each.mix_item(value);
                if expire_at.is_some() {
                    each.join(b"!!hexpire!!");
                }
                digest.join(&each.0);
            }
        }
        ValueRef::Stream(stream) => {
            let stream = stream.if_built();
            kind(digest, 6);
            stream.log.visit(StreamId::ALL, Order::OldestFirst, usize::MAX, &mut |entry| {
                digest.mix(format!("{}.{}", entry.id.ms, entry.id.seq).as_bytes());
                for (field, value) in entry.fields {
                    digest.mix_item(field);
                    digest.mix_item(value);
                }
            })?;
        }
        #[cfg(feature = "json")]
        ValueRef::Json(document) => {
            use crate::structures::json::{Cursor, Printer};
            // Redis mixes in only the type of a module value. With the text, the digest also detects different documents.
            kind(digest, 5);
            let (mut cursor, mut text, mut is_done) = (Cursor::default(), Vec::new(), false);
            while !is_done {
                is_done = Printer::piece(document.root(), &mut cursor, &mut text, 16 << 10);
                digest.mix(&text);
                text.clear();
            }
        }
    }
    Ok(())
}

#[cfg(test)]
#[path = "digest_tests.rs"]
mod tests;
