//! Encodes values in RDB format, either whole or in pieces of bounded size.
//!
//! A value is a sequence of units, such as a header, a list node or a hash field with its value. Encoding can pause
//! between any two units, and inside a unit that is longer than [`UNIT`], so a large value needs no buffer of its own
//! size. [`Progress`] records only logical positions, so encoding can resume on a clone of the value, or after the
//! value has moved in memory. The value must not change.

use super::write::{PACKED, PART, PLAIN, Writer};
use crate::keyspace::{StrRef, ValueRef};
use crate::memory::{UNCHECKED, can_reserve, promised};
use crate::structures::dict::{CURSOR_BITS, Dict, Keyed};
use crate::structures::hash::Hash;
use crate::structures::intset::Intset;
use crate::structures::list::{List, NodeRef};
use crate::structures::listpack::{Item, Listpack};
use crate::structures::order::sort_by;
use crate::structures::pair::Pair;
use crate::structures::parts::{IS_BUILT, Kind, Piece, PieceRef, Read};
use crate::structures::set::Set;
use crate::structures::sorted_set::{SortedSet, Span};
use crate::structures::stream::StreamId;

/// A piece exceeds its limit by about this many bytes at most.
pub const UNIT: usize = 64 << 10;

/// Large strings are compressed in blocks of this size.
const BLOCK: usize = 32 << 10;

/// Upper bound on the bytes that RDB adds to an element for its lengths, score or expiration time.
const OVERHEAD: usize = 16;

/// A node of a part is copied if more pieces than this would each have to read it from the store.
const MAX_REREADS: usize = 4;

/// The size of a piece that holds a long string in LZF form, even if it does not compress.
pub(super) fn piece_for_string(length: usize) -> usize {
    length + length / 16
}

/// How much of a value has been encoded.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// The section of the value, such as its header or its elements.
    pub(super) stage: u8,
    /// The next element within the section, by index, hash position or stream ID.
    pub(super) index: usize,
    position: u64,
    pub(super) id: StreamId,
    /// The current consumer group of a stream.
    pub(super) group: usize,
    /// The position in a JSON document.
    #[cfg(feature = "json")]
    pub(super) json: crate::structures::json::Cursor,
    /// Bytes of the current unit that have been written.
    offset: usize,
    /// That unit, if it is a long node from a part. A build without parts has no room for it.
    long_node: [Option<Box<Piece>>; IS_BUILT as usize],
    /// The size of the longest unit that had to be split.
    pub largest: usize,
}

/// The piece is full. Encoding continues with the next call.
pub(super) struct Paused;

pub(super) type Encoded = Result<(), Paused>;

/// Writes a node of a list or a stream, and advances the progress past it.
type WriteNode = fn(&mut Encoder, PieceRef) -> Encoded;

/// A part of a unit.
#[derive(Clone, Copy)]
pub(super) enum Part<'v> {
    Length(u64),
    Raw(&'v [u8]),
    Text(Item<'v>),
    Pack(&'v Listpack),
    Ints(&'v Intset),
}

impl Part<'_> {
    /// The uncompressed size, without a length prefix.
    fn size(self) -> usize {
        match self {
            Part::Length(_) | Part::Text(Item::Int(_)) => 0,
            Part::Raw(bytes) | Part::Text(Item::Bytes(bytes)) => bytes.len(),
            Part::Pack(pack) => pack.byte_len(),
            Part::Ints(set) => set.byte_len(),
        }
    }

    fn write(self, writer: &mut Writer) {
        match self {
            Part::Length(length) => writer.length(length),
            Part::Raw(bytes) => writer.raw(bytes),
            Part::Text(item) => writer.item(item),
            Part::Pack(pack) => writer.string(&pack.to_bytes()),
            Part::Ints(set) => writer.string(&set.to_bytes()),
        }
    }

    /// Visits the uncompressed encoding in slices.
    fn visit(self, visit: &mut dyn FnMut(&[u8])) {
        let mut prefix = Writer::new();
        match self {
            Part::Length(_) | Part::Text(Item::Int(_)) => self.write(&mut prefix),
            Part::Raw(_) => {}
            _ => prefix.length(self.size() as u64),
        }
        visit(prefix.bytes());
        match self {
            Part::Length(_) | Part::Text(Item::Int(_)) => {}
            Part::Raw(bytes) | Part::Text(Item::Bytes(bytes)) => visit(bytes),
            Part::Pack(pack) => pack.visit_bytes(visit),
            Part::Ints(set) => set.visit_bytes(visit),
        }
    }
}

impl Writer {
    /// Writes a whole value, without its type. It may have parts only if the writer keeps them. O(bytes).
    pub fn value(&mut self, value: ValueRef) {
        match value {
            // Most values are short strings.
            ValueRef::Str(StrRef::Bytes(bytes)) => self.string(bytes),
            _ => {
                debug_assert!(self.keeps_parts || !value.has_parts(), "reading a part can fail");
                _ = self.value_piece(value, &mut Progress::default(), usize::MAX);
            }
        }
    }

    /// Continues to write a value until the writer holds `limit` bytes. Returns true when the value is complete.
    /// After an error, what has been written stays valid, and the call can be repeated.
    pub fn value_piece(&mut self, value: ValueRef, progress: &mut Progress, limit: usize) -> Read<bool> {
        let mut encoder = Encoder { writer: self, progress, limit };
        let encoded = match value {
            ValueRef::Str(StrRef::Int(number)) => encoder.unit(&[Part::Text(Item::Int(number))]),
            ValueRef::Str(StrRef::Bytes(bytes)) => encoder.string(bytes),
            ValueRef::List(list) if list.has_parts() && !encoder.writer.keeps_parts => encoder.unfolded_list(list)?,
            ValueRef::List(list) => encoder.list(list),
            ValueRef::Set(set) => encoder.set(set),
            ValueRef::SortedSet(set) if set.has_parts() => encoder.sorted_set_in_parts(set)?,
            ValueRef::SortedSet(set) => encoder.sorted_set(set),
            ValueRef::Hash(hash) => encoder.hash(hash),
            ValueRef::Stream(stream) => encoder.stream(stream.if_built())?,
            #[cfg(feature = "json")]
            ValueRef::Json(document) => return Ok(super::json::encode(self, document, progress, limit)),
            ValueRef::Stored(_) => unreachable!("the value is not loaded"),
        };
        Ok(encoded.is_ok())
    }
}

/// Writes one piece of a value.
pub(super) struct Encoder<'e> {
    pub(super) writer: &'e mut Writer,
    pub(super) progress: &'e mut Progress,
    limit: usize,
}

impl Encoder<'_> {
    fn check_limit(&self) -> Encoded {
        if self.writer.out.len() < self.limit { Ok(()) } else { Err(Paused) }
    }

    fn writes_at_once(&self, size: usize) -> bool {
        size <= UNIT || self.limit == usize::MAX
    }

    /// Writes a unit. After a pause, it must be called again with the same parts.
    pub(super) fn unit(&mut self, parts: &[Part]) -> Encoded {
        self.check_limit()?;
        let size = parts.iter().map(|part| part.size()).sum();
        if self.writes_at_once(size) {
            parts.iter().for_each(|part| part.write(self.writer));
            return Ok(());
        }
        self.progress.largest = self.progress.largest.max(size);
        // A long unit is not compressed, so any range of its bytes can be written without the others.
        let (out, from) = (&mut self.writer.out, self.progress.offset);
        let (to, mut total) = (from + (self.limit - out.len()), 0);
        for part in parts {
            part.visit(&mut |slice| {
                let within = |offset: usize| offset.saturating_sub(total).min(slice.len());
                out.extend_from_slice(&slice[within(from)..within(to)]);
                total += slice.len();
            });
        }
        if to < total {
            self.progress.offset = to;
            return Err(Paused);
        }
        self.progress.offset = 0;
        Ok(())
    }

    /// Writes a unit if encoding is at `stage`, and moves on to the next stage.
    pub(super) fn stage(&mut self, stage: u8, parts: &[Part]) -> Encoded {
        if self.progress.stage == stage {
            self.unit(parts)?;
            self.progress.stage += 1;
        }
        Ok(())
    }

    /// Writes the short parts that follow a list of stream IDs, without pausing, and moves on to `next`.
    pub(super) fn end_stage(&mut self, parts: &[Part], next: u8) {
        parts.iter().for_each(|part| part.write(self.writer));
        (self.progress.stage, self.progress.id) = (next, StreamId::MIN);
    }

    fn string(&mut self, bytes: &[u8]) -> Encoded {
        const PLAIN_TEXT: u8 = 1;
        const COMPRESSED: u8 = 2;
        if self.progress.stage == 0 && !self.writes_at_once(bytes.len()) {
            self.check_limit()?;
            self.progress.stage = PLAIN_TEXT;
            // RDB states the compressed size first, so a string that may exceed this piece is compressed twice.
            let start = self.writer.out.len();
            let is_one_pass = piece_for_string(bytes.len()) <= self.limit - start;
            if let Some(size) = self.compress(bytes, is_one_pass).filter(|&size| size < bytes.len()) {
                self.writer.byte(0xC3);
                self.writer.length(size as u64);
                self.writer.length(bytes.len() as u64);
                (self.progress.stage, self.progress.largest) = (COMPRESSED, bytes.len());
                if is_one_pass {
                    self.writer.out[start..].rotate_left(size);
                    self.progress.offset = bytes.len();
                }
            } else {
                self.writer.out.truncate(start);
            }
        }
        if self.progress.stage != COMPRESSED {
            return self.unit(&[Part::Text(Item::Bytes(bytes))]);
        }
        for block in bytes[self.progress.offset..].chunks(BLOCK) {
            self.check_limit()?;
            // This cannot fail, because the first pass allocated the compressor's table.
            self.writer.compressor.compress_block(block, &mut self.writer.out);
            self.progress.offset += block.len();
        }
        Ok(())
    }

    /// Returns the compressed size of a string.
    fn compress(&mut self, bytes: &[u8], keeps_output: bool) -> Option<usize> {
        let Writer { out, compressor, .. } = self.writer;
        let mut size = 0;
        for block in bytes.chunks(BLOCK) {
            let start = out.len();
            compressor.compress_block(block, out).then_some(())?;
            size += out.len() - start;
            if !keeps_output {
                out.truncate(start);
            }
        }
        Some(size)
    }

    fn list(&mut self, list: &List) -> Encoded {
        self.stage(0, &[Part::Length(list.nodes().len() as u64)])?;
        for node in list.nodes_from(self.progress.index) {
            self.list_node(node)?;
            self.progress.index += 1;
        }
        Ok(())
    }

    fn list_node(&mut self, node: NodeRef) -> Encoded {
        match node {
            NodeRef::Pack(pack) => self.unit(&[Part::Length(PACKED), Part::Pack(pack)]),
            NodeRef::Plain(bytes) => self.unit(&[Part::Length(PLAIN), Part::Text(Item::Bytes(bytes))]),
            NodeRef::Part(_) if !IS_BUILT => Ok(()),
            NodeRef::Part(part) => self.unit(&[Part::Length(PART), Part::Text(Item::Bytes(&part.encode()))]),
        }
    }

    /// Writes a list with the nodes of its parts. The progress counts elements.
    fn unfolded_list(&mut self, list: &List) -> Read<Encoded> {
        let mut encoded = Ok(());
        if self.progress.stage == 0 {
            encoded = self.stage(0, &[Part::Length(list.count_nodes()?)]);
        }
        let write = |encoder: &mut Encoder, (_, node): PieceRef| {
            encoder.list_node(node.into())?;
            encoder.progress.index += node.count(Kind::List) as usize;
            Ok(())
        };
        encoded = encoded.and_then(|()| self.resume_long_node(write));
        if encoded.is_ok() {
            list.visit_nodes(self.progress.index, &mut |node| {
                encoded = self.node_of_part((StreamId::MIN, node), write);
                encoded.is_ok()
            })?;
        }
        Ok(encoded)
    }

    /// Writes a node that may come from a part. The cache of parts has no room for a long one, so that is copied at a pause.
    pub(super) fn node_of_part(&mut self, (base, node): PieceRef, write: WriteNode) -> Encoded {
        write(self, (base, node)).inspect_err(|Paused| {
            let bytes = node.heap_bytes();
            let is_long = self.progress.offset > 0 && bytes / MAX_REREADS > self.limit;
            // The progress cannot name a position after the highest ID.
            if is_long && base != StreamId::MAX && can_reserve(2 * bytes + promised() + UNCHECKED) {
                self.progress.long_node.iter_mut().for_each(|copy| *copy = Some(Box::new((base, node.clone()))));
            }
        })
    }

    /// Continues with such a copy, if there is one.
    pub(super) fn resume_long_node(&mut self, write: WriteNode) -> Encoded {
        let Some(copy) = self.progress.long_node.first_mut().and_then(Option::take) else { return Ok(()) };
        let encoded = write(self, (copy.0, &copy.1));
        if let (Err(Paused), Some(kept)) = (&encoded, self.progress.long_node.first_mut()) {
            *kept = Some(copy);
        }
        encoded
    }

    fn set(&mut self, set: &Set) -> Encoded {
        if let Set::Intset(set) = set {
            return self.unit(&[Part::Ints(set)]);
        }
        self.stage(0, &[Part::Length(set.len() as u64)])?;
        if let Set::Table(members) = set {
            return self.table(members, &|encoder, member| encoder.unit(&[Part::Text(Item::Bytes(member.key()))]));
        }
        for member in set.iter().skip(self.progress.index) {
            self.unit(&[Part::Text(member)])?;
            self.progress.index += 1;
        }
        Ok(())
    }

    fn sorted_set(&mut self, set: &SortedSet) -> Encoded {
        if let Some(pack) = set.listpack() {
            return self.unit(&[Part::Pack(pack)]);
        }
        self.stage(0, &[Part::Length(set.len() as u64)])?;
        // Highest score first, so that a loader inserts each member at the front.
        for (member, score) in set.range(self.progress.index, set.len(), true) {
            self.unit(&[Part::Text(member), Part::Raw(&score.to_le_bytes())])?;
            self.progress.index += 1;
        }
        Ok(())
    }

    /// A root is written as a set without members, which the number of its parts and those parts follow.
    fn sorted_set_in_parts(&mut self, set: &SortedSet) -> Read<Encoded> {
        if self.writer.keeps_parts {
            let parts = set.sorted_parts();
            let header = self.stage(0, &[Part::Length(0), Part::Length(parts.len() as u64)]);
            return Ok(header.and_then(|()| {
                for part in parts[self.progress.index..].iter().filter_map(|(_, node)| node.part()) {
                    self.unit(&[Part::Text(Item::Bytes(&part.encode()))])?;
                    self.progress.index += 1;
                }
                Ok(())
            }));
        }
        let mut encoded = self.stage(0, &[Part::Length(set.len() as u64)]);
        let count = if encoded.is_ok() { set.len() - self.progress.index } else { 0 };
        set.visit(Span { start: self.progress.index, count }, true, |member, score| {
            encoded = self.unit(&[Part::Text(member), Part::Raw(&score.to_le_bytes())]);
            self.progress.index += usize::from(encoded.is_ok());
            encoded.is_ok()
        })?;
        Ok(encoded)
    }

    fn hash(&mut self, hash: &Hash) -> Encoded {
        if self.writer.writes_for_valkey(hash) {
            return self.valkey_hash(hash);
        }
        let soonest = hash.soonest();
        let soonest_bytes = soonest.unwrap_or(0).to_le_bytes();
        let Some(fields) = hash.table() else {
            return match hash.timed_listpack() {
                Some(pack) => self.unit(&[Part::Raw(&soonest_bytes), Part::Pack(pack)]),
                None => self.unit(hash.listpack().map(Part::Pack).as_slice()),
            };
        };
        // The first part of each unit exists only if some field has a TTL.
        let first = soonest.is_none() as usize;
        self.stage(0, &[Part::Raw(&soonest_bytes), Part::Length(hash.len() as u64)][first..])?;
        self.table(fields, &|encoder, field| {
            // Relative to the earliest expiration time, plus one. Zero means no TTL.
            let ttl = field.expiry().zip(soonest).map_or(0, |(at, soonest)| (at - soonest + 1) as u64);
            let (name, value) = (Item::Bytes(field.key()), Item::Bytes(field.value()));
            encoder.unit(&[Part::Length(ttl), Part::Text(name), Part::Text(value)][first..])
        })
    }

    fn valkey_hash(&mut self, hash: &Hash) -> Encoded {
        let write = |encoder: &mut Encoder, name: Item, value: Item, expiry: Option<i64>| {
            encoder.unit(&[Part::Text(name), Part::Text(value), Part::Raw(&expiry.unwrap_or(-1).to_le_bytes())])
        };
        let count = hash.table().map_or_else(|| hash.all_entries().count(), Dict::len);
        self.stage(0, &[Part::Length(count as u64)])?;
        if let Some(fields) = hash.table() {
            return self.table(fields, &|encoder, field| {
                write(encoder, Item::Bytes(field.key()), Item::Bytes(field.value()), field.expiry())
            });
        }
        for (name, value, expiry) in hash.all_entries().skip(self.progress.index) {
            write(self, name, value, expiry)?;
            self.progress.index += 1;
        }
        Ok(())
    }

    /// Writes the items of a hash table, one of its small inner tables at a time.
    fn table(&mut self, dict: &Dict<Pair>, write: &dyn Fn(&mut Encoder, &Pair) -> Encoded) -> Encoded {
        while self.progress.position < 1 << CURSOR_BITS {
            self.check_limit()?;
            let (items, range) = dict.table_at(self.progress.position);
            let mut items: Vec<&Pair> = items.collect();
            if self.writes_at_once(items.iter().map(|item| item.key().len() + item.value().len() + OVERHEAD).sum()) {
                let mut unlimited = Encoder { writer: self.writer, progress: self.progress, limit: usize::MAX };
                items.iter().try_for_each(|item| write(&mut unlimited, item))?;
            } else {
                // Compaction may reorder a table during a pause, so resuming needs an order of its own.
                sort_by(&mut items, |a, b| a.key().cmp(b.key()));
                for item in &items[self.progress.index..] {
                    write(self, item)?;
                    self.progress.index += 1;
                }
            }
            (self.progress.position, self.progress.index) = (range.end, 0);
        }
        Ok(())
    }
}
