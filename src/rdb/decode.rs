//! Decodes RDB values from input that may arrive in pieces.
//!
//! Each step reads one header or element completely before it changes the value. If the input ends or memory runs out,
//! the reader is rewound to the start of that step, and decoding can resume there.

use super::damage::{Damage, Kind};
use super::read::{Read, Reader, module_name};
#[cfg(feature = "on-demand")]
use super::sorted_parts::SortedParts;
use super::stream::StreamDecoder;
use super::text::{Length, Text};
use super::write::{PACKED, PART, PLAIN};
use super::{UNIT, lzf, old, types, versions};
use crate::bytes::number::{I64_TEXT, parse_i64};
use crate::keyspace::{EncodingLimits, Str, Value};
use crate::memory::{Mover, Relocate, UNCHECKED, room_for};
use crate::structures::hash::{Hash, LATEST};
use crate::structures::intset::Intset;
use crate::structures::list::{End, Fill, List};
use crate::structures::parts::{self, Part, PartStore, Root, Sizes, StoredError};
use crate::structures::set::{Limits as SetLimits, Set};
use crate::structures::sorted_set::{Change, SortedSet};

/// A stated length is allocated only after this fraction of it has arrived, so corrupt input cannot claim gigabytes.
pub(super) const MAX_PREALLOCATION_RATIO: usize = 128;

/// Moves elements of an incomplete collection to the store, in parts of these sizes.
pub type Fold<'f> = (Sizes, &'f mut dyn FnMut(&mut dyn Root, Sizes) -> Result<(), StoredError>);

/// A value that is being decoded.
#[derive(Default)]
pub struct Decoder {
    kind: u8,
    /// The offset of the value, for errors.
    start: u64,
    /// Elements that have not been read. For a large string, input bytes.
    left: usize,
    partial: Partial,
    /// The store of the parts that the value may refer to. Input from outside may not refer to any.
    store: Option<PartStore>,
}

#[derive(Default)]
enum Partial {
    #[default]
    Nothing,
    /// A large string, which is written directly into its final buffer.
    Text {
        bytes: Vec<u8>,
        length: usize,
        is_compressed: bool,
    },
    List(List),
    Set(Set),
    SortedSet(SortedSet),
    #[cfg(feature = "on-demand")]
    SortedParts(SortedParts),
    /// Field TTLs are relative to `base`. It is `None` if the encoding has none.
    Hash {
        hash: Hash,
        base: Option<u64>,
    },
    Stream(Box<StreamDecoder>),
    #[cfg(feature = "json")]
    Json(Box<super::json::JsonDecoder>),
}

/// One collection can take nearly all memory, and then only the holes between its own blocks are free.
impl Relocate for Decoder {
    fn relocate(&mut self, mover: &mut Mover) {
        match &mut self.partial {
            Partial::List(list) => list.relocate(mover),
            Partial::Set(set) => set.relocate(mover),
            Partial::SortedSet(set) => set.relocate(mover),
            #[cfg(feature = "on-demand")]
            Partial::SortedParts(parts) => parts.relocate(mover),
            Partial::Hash { hash, .. } => hash.relocate(mover),
            Partial::Stream(decoder) if cfg!(feature = "streams") => decoder.stream.relocate(mover),
            _ => {}
        }
    }
}

impl Decoder {
    /// Starts a value of an RDB type at the reader's position.
    pub fn new(kind: u8, reader: &Reader) -> Self {
        Decoder { kind, start: reader.offset(), left: 0, partial: Partial::Nothing, store: None }
    }

    /// Accepts references to the parts in a store.
    #[inline(always)]
    pub fn with_parts(self, store: Option<&PartStore>) -> Self {
        Decoder { store: store.filter(|_| parts::IS_BUILT).cloned(), ..self }
    }

    /// Reads to the end of the value. After [`Kind::Truncated`] or [`Kind::NoMemory`], call it again with input that
    /// starts at the reader's position. O(bytes), or O(n log n) for old encodings that need sorting.
    pub fn resume(&mut self, reader: &mut Reader, limits: &EncodingLimits) -> Read<Value> {
        self.resume_folding(reader, limits, None)
    }

    /// The root of an incomplete list, stream or sorted set, if it may be folded.
    pub fn root(&mut self) -> Option<&mut dyn Root> {
        match &mut self.partial {
            Partial::List(list) if list.root().is_some() => Some(list.root_mut()),
            Partial::Stream(decoder) if parts::IS_BUILT => Some(&mut decoder.stream.log),
            Partial::SortedSet(set) if parts::IS_BUILT && set.root().is_some() => Some(set),
            #[cfg(feature = "on-demand")]
            Partial::SortedParts(parts) if !parts.is_root() => Some(&mut parts.set),
            _ => None,
        }
    }

    /// Like [`Decoder::resume`], and calls `fold` whenever a root may need a step.
    pub fn resume_folding(
        &mut self,
        reader: &mut Reader,
        limits: &EncodingLimits,
        mut fold: Option<Fold>,
    ) -> Read<Value> {
        loop {
            if let Some(fold) = fold.as_mut().filter(|_| parts::IS_BUILT) {
                self.fold(fold).or_else(|error| refuse_for_store(reader, error))?;
            }
            let at = reader.position();
            let has_begun = !matches!(self.partial, Partial::Nothing);
            match if has_begun { self.step(reader, limits) } else { self.begin(reader, limits) } {
                Ok(None) => {}
                Ok(Some(value)) => return Ok(value),
                Err(damage) => {
                    if damage.kind.is_resumable() {
                        reader.rewind(at);
                    }
                    return Err(damage);
                }
            }
        }
    }

    fn fold(&mut self, (sizes, fold): &mut Fold) -> Result<(), StoredError> {
        let sizes = match &mut self.partial {
            #[cfg(feature = "on-demand")]
            Partial::SortedParts(parts) => parts.adopt(*sizes, self.left),
            _ => *sizes,
        };
        self.root().filter(|root| root.may_be_untidy(sizes)).map_or(Ok(()), |root| fold(root, sizes))
    }

    /// Reads the next element. V8 compiles a function at its first call, so a store of strings opens sooner if the code
    /// for collections is not inlined.
    #[inline(never)]
    fn step(&mut self, reader: &mut Reader, limits: &EncodingLimits) -> Read<Option<Value>> {
        let at = reader.position();
        let (mut one, mut other) = ([0; I64_TEXT], [0; I64_TEXT]);
        let is_new = match &mut self.partial {
            Partial::Nothing => unreachable!(),
            Partial::Stream(_) if cfg!(not(feature = "streams")) => return Ok(None),
            Partial::Stream(stream) => return stream.step(reader, self.store.as_ref()),
            #[cfg(feature = "json")]
            Partial::Json(json) => return json.step(reader, limits),
            #[cfg(feature = "on-demand")]
            Partial::SortedParts(parts) if parts.has_long_member() => {
                self.partial = Partial::SortedSet(parts.unfold(reader)?);
                return Ok(None);
            }
            #[cfg(feature = "on-demand")]
            Partial::SortedParts(parts) if self.left == 0 && parts.has_batch() => {
                return parts.add_batch(reader, &limits.sorted_set).map(|()| None);
            }
            #[cfg(feature = "on-demand")]
            Partial::SortedParts(parts) if self.left == 0 => {
                let set = parts.finish(reader)?;
                self.partial = Partial::Nothing;
                return Ok(Some(Value::SortedSet(set)));
            }
            _ if self.left == 0 => return self.finish(limits).map(Some),
            Partial::Text { bytes, length, is_compressed } => {
                let input = reader.peek(self.left);
                let used = if *is_compressed {
                    lzf::decompress_some(input, bytes, *length).filter(|&used| used > 0 || input.len() < self.left)
                } else {
                    bytes.extend_from_slice(input);
                    Some(input.len())
                };
                let Some(used) = used else { return Err(Damage::new(self.start, Kind::Compression)) };
                // Without progress, this asks for more input.
                reader.raw(if used > 0 { used } else { input.len() + 1 } as u64)?;
                self.left -= used;
                return Ok(None);
            }
            Partial::List(list) => {
                // The node index doubles as it grows.
                reader.index_bytes = 64 * list.nodes().len();
                list_element(self.kind, list, reader, limits, self.store.as_ref())?;
                true
            }
            Partial::Set(set) => {
                reader.index_bytes = set.len() / 2;
                set.add(reader.element()?.bytes(&mut one), &set_limits(limits))
            }
            Partial::SortedSet(set) => {
                #[cfg(feature = "on-demand")]
                if let Some(parts) = SortedParts::of_file(set, &limits.sorted_set) {
                    self.partial = Partial::SortedParts(parts);
                    return Ok(None);
                }
                reader.index_bytes = 2 * set.len();
                let (member, score) = (reader.element()?, score(self.kind, reader)?);
                set.insert(member.bytes(&mut one), score, &limits.sorted_set) == Change::Added
            }
            #[cfg(feature = "on-demand")]
            Partial::SortedParts(parts) => parts.step(reader, self.kind, &limits.sorted_set)?,
            Partial::Hash { hash, base } => {
                reader.index_bytes = hash.len();
                let expiry = base.map_or(Ok(None), |base| field_expiry(reader, base))?;
                let (field, value) = (reader.string()?, reader.string()?);
                let expiry =
                    if reader.is_valkey() && self.kind != types::HASH { valkey_expiry(reader)? } else { expiry };
                let (field, value) = (field.bytes(&mut one), value.bytes(&mut other));
                // Adding a TTL copies the field, so a long value is stored after that.
                let is_late = expiry.is_some() && field.len() + value.len() > UNCHECKED / 4;
                reader.reserve(field.len() * if is_late { 3 } else { 1 } + value.len())?;
                let first_value = if is_late { &[][..] } else { value };
                hash.set_if_absent(field, first_value, limits.hash)
                    && (expiry.is_none() || hash.set_expiry(field, expiry))
                    && !(is_late && hash.set_keeping_expiry(field, value, limits.hash))
            }
        };
        if !is_new {
            return reader.damage_at(at, Kind::Duplicate);
        }
        self.left -= 1;
        Ok(None)
    }

    /// Reads the header of a collection, or a whole value in a compact encoding.
    fn begin(&mut self, reader: &mut Reader, limits: &EncodingLimits) -> Read<Option<Value>> {
        let at = reader.position();
        (self.left, self.partial) = match self.kind {
            kind if reader.is_valkey() && kind > types::VALKEY_HASH_2 => {
                return reader.damage(versions::unknown(reader.version, kind));
            }
            types::ARRAY => return reader.damage(Kind::Array),
            types::STRING => match large_string(reader)? {
                Some(begun) => begun,
                None => return small_string(reader).map(Some),
            },
            types::LIST | types::LIST_QUICKLIST | types::LIST_QUICKLIST_2 => {
                (reader.count(1)?, Partial::List(List::unsettled()))
            }
            types::SET => {
                let (count, limits) = (reader.count(1)?, set_limits(limits));
                // Redis checks only the intset limit, but it writes small listpacks under another type.
                let is_large = count > limits.intset.max(limits.listpack.entries);
                let may_be_intset = !is_large && limits.intset > 0;
                (count, Partial::Set(if may_be_intset { Set::new() } else { Set::for_members(b"", count, &limits) }))
            }
            // A root is written as a set without members, which its parts follow.
            #[cfg(feature = "on-demand")]
            types::ZSET_2 if self.store.is_some() && reader.peek(1) == [0] => {
                let root = self.store.clone().map(|store| SortedParts::of_root(store, &limits.sorted_set));
                reader.length()?;
                (reader.count(1)?, root.map_or(Partial::Nothing, Partial::SortedParts))
            }
            types::ZSET | types::ZSET_2 => {
                let count = reader.count(2)?;
                let longest = self.longest_member(reader, count, limits)?;
                (count, Partial::SortedSet(SortedSet::sized(count, longest, &limits.sorted_set)))
            }
            types::HASH | types::HASH_METADATA | types::HASH_METADATA_PRE_GA => {
                // Release candidates of Redis 7.4 wrote absolute times.
                let base = match self.kind {
                    types::HASH => None,
                    types::HASH_METADATA => Some(u64::from_le_bytes(reader.fixed()?)),
                    _ => (!reader.is_valkey()).then_some(1),
                };
                let (count, mut hash) = (reader.count(2 + base.is_some() as usize)?, Hash::new());
                hash.make_room(count, limits.hash);
                if self.kind != types::HASH {
                    hash.make_timed();
                }
                (count, Partial::Hash { hash, base })
            }
            types::STREAM_LISTPACKS
            | types::STREAM_LISTPACKS_2
            | types::STREAM_LISTPACKS_3
            | types::STREAM_LISTPACKS_4
            | types::STREAM_LISTPACKS_5 => {
                if cfg!(not(feature = "streams")) {
                    return reader.damage(Kind::Lacks("streams"));
                }
                (0, Partial::Stream(Box::new(StreamDecoder::new(self.kind, self.start))))
            }
            #[cfg(feature = "json")]
            types::MODULE_2 if super::json::is_next(reader)? => {
                (0, Partial::Json(Box::new(super::json::JsonDecoder::new(self.start))))
            }
            kind => {
                let value = compact(kind, reader, limits)?;
                return if value.view().is_empty() { reader.damage_at(at, Kind::Empty) } else { Ok(Some(value)) };
            }
        };
        Ok(None)
    }

    /// Looks ahead for a member that rules out the listpack encoding, which stores scores differently.
    fn longest_member(&self, reader: &mut Reader, count: usize, limits: &EncodingLimits) -> Read<usize> {
        let (at, mut longest) = (reader.position(), 0);
        for _ in 0..if count <= limits.sorted_set.entries { count } else { 0 } {
            longest = longest.max(reader.string()?.bytes(&mut [0; I64_TEXT]).len());
            if longest > limits.sorted_set.value {
                break;
            }
            score(self.kind, reader)?;
        }
        reader.rewind(at);
        Ok(longest)
    }

    fn finish(&mut self, limits: &EncodingLimits) -> Read<Value> {
        Ok(match std::mem::replace(&mut self.partial, Partial::Nothing) {
            Partial::Text { bytes, length, .. } if bytes.len() == length => Value::Str(Str::Fixed(bytes.into())),
            Partial::List(list) if list.is_empty() => return Err(Damage::new(self.start, Kind::Empty)),
            Partial::List(mut list) => {
                list.settle(Fill::from_config(limits.list));
                Value::List(list)
            }
            Partial::Set(set) => Value::Set(set),
            Partial::SortedSet(set) => Value::SortedSet(set),
            Partial::Hash { hash, .. } => Value::Hash(hash),
            _ => return Err(Damage::new(self.start, Kind::Compression)),
        })
    }
}

fn set_limits(limits: &EncodingLimits) -> SetLimits {
    SetLimits { listpack: limits.set, intset: limits.intset }
}

/// If a string longer than [`UNIT`] comes next, reads its header and allocates its buffer.
fn large_string(reader: &mut Reader) -> Read<Option<(usize, Partial)>> {
    let at = reader.position();
    let (size, length, is_compressed) = match reader.length_or_encoding()? {
        Length::Plain(length) => (length, length, false),
        Length::Encoding(3) => (reader.length()?, reader.length()?, true),
        Length::Encoding(_) => (0, 0, false),
    };
    // `Reader::string` handles small strings, and reports impossible lengths.
    let is_possible = length <= size.saturating_mul(lzf::MAX_EXPANSION) && size.max(length) <= i32::MAX as u64;
    if length <= UNIT as u64 || !is_possible || size <= reader.left() as u64 {
        reader.rewind(at);
        return Ok(None);
    }
    let (size, length, data) = (size as usize, length as usize, reader.position());
    reader.raw(if reader.is_partial { length / MAX_PREALLOCATION_RATIO } else { size } as u64)?;
    reader.rewind(data);
    let Some(bytes) = room_for(length) else { return reader.out_of_memory(length) };
    reader.cost = reader.cost.saturating_add(length);
    Ok(Some((size, Partial::Text { bytes, length, is_compressed })))
}

fn small_string(reader: &mut Reader) -> Read<Value> {
    Ok(match reader.string()? {
        Text::Number(number) => Value::Str(Str::Int(number)),
        Text::Slice(bytes) => {
            reader.reserve(bytes.len())?;
            Value::string(bytes)
        }
        Text::Inflated(bytes) => {
            reader.cost = reader.cost.saturating_add(bytes.len());
            Value::Str(parse_i64(&bytes).map_or_else(|| Str::Fixed(bytes.into()), Str::Int))
        }
    })
}

pub(super) fn score(kind: u8, reader: &mut Reader) -> Read<f64> {
    if kind == types::ZSET { reader.double_text() } else { reader.double() }
}

/// Reads the TTL before a hash field: zero for none, else the milliseconds since `base` plus one.
fn field_expiry(reader: &mut Reader, base: u64) -> Read<Option<i64>> {
    let at = reader.position();
    let after = reader.length()?;
    if after == 0 {
        return Ok(None);
    }
    match after.checked_add(base).and_then(|sum| i64::try_from(sum - 1).ok()) {
        Some(expiry @ 1..=LATEST) => Ok(Some(expiry)),
        _ => reader.damage_at(at, Kind::Expiry),
    }
}

/// Reads the time that Valkey writes after a hash field's value, which is -1 for none.
fn valkey_expiry(reader: &mut Reader) -> Read<Option<i64>> {
    let at = reader.position();
    match i64::from_le_bytes(reader.fixed()?) {
        -1 => Ok(None),
        // Valkey accepts later times than Redis, whose latest is in the year 4199.
        expiry @ 0.. => Ok(Some(expiry.clamp(1, LATEST))),
        _ => reader.damage_at(at, Kind::Expiry),
    }
}

/// Reads an element of a plain list, or a node of a quicklist.
fn list_element(
    kind: u8,
    list: &mut List,
    reader: &mut Reader,
    limits: &EncodingLimits,
    store: Option<&PartStore>,
) -> Read<()> {
    let at = reader.position();
    match kind {
        types::LIST => {
            list.push(End::Back, reader.element()?.bytes(&mut [0; I64_TEXT]), Fill::from_config(limits.list))
        }
        types::LIST_QUICKLIST => list.push_pack(reader.nested("ziplist", old::ziplist)?),
        _ => match (reader.length()?, store) {
            (PACKED, _) => list.push_pack(reader.listpack()?),
            (PART, Some(store)) if parts::IS_BUILT => list.push_part(read_part(reader, store, &[parts::Kind::List])?),
            (PLAIN, _) => match reader.element()?.into_boxed() {
                element if element.is_empty() => return reader.damage_at(at, Kind::Nested("quicklist")),
                element => list.push_plain(element),
            },
            _ => return reader.damage_at(at, Kind::Nested("quicklist")),
        },
    }
    Ok(())
}

/// Reports that the parts of a value could not be written or read.
pub(super) fn refuse_for_store<T>(reader: &mut Reader, error: StoredError) -> Read<T> {
    match error {
        StoredError::NoMemory(bytes) => reader.out_of_memory(bytes),
        error => reader.damage(Kind::Store(format!("cannot store a part of a collection: {}", error.reason()).into())),
    }
}

/// Reads the reference to a part of a collection.
pub(super) fn read_part(reader: &mut Reader, store: &PartStore, kinds: &[parts::Kind]) -> Read<Part> {
    let (at, text, mut digits) = (reader.position(), reader.string()?, [0; I64_TEXT]);
    let bytes = text.bytes(&mut digits);
    // A tombstone of two bytes becomes an ID, in a list that doubles.
    reader.reserve(size_of::<Part>() + 16 * bytes.len().min(UNIT) + 4 * bytes.len())?;
    let part = Part::decode(store, bytes).filter(|part| kinds.contains(&part.kind()));
    part.map_or_else(|| reader.damage_at(at, Kind::Nested("part")), Ok)
}

/// Reads a value that is stored as a single string. The result may be empty.
#[inline(never)]
fn compact(kind: u8, reader: &mut Reader, limits: &EncodingLimits) -> Read<Value> {
    let at = reader.position();
    let pack = match kind {
        types::SET_INTSET => {
            let mut set = Set::Intset(reader.nested("intset", Intset::from_bytes)?);
            reader.reserve(if set.len() > limits.intset { 32 * set.len() } else { 0 })?;
            set.prepare(set.len(), &set_limits(limits));
            return Ok(Value::Set(set));
        }
        types::HASH_ZIPMAP => reader.nested("zipmap", old::zipmap)?,
        types::LIST_ZIPLIST | types::ZSET_ZIPLIST | types::HASH_ZIPLIST => reader.nested("ziplist", old::ziplist)?,
        types::SET_LISTPACK | types::ZSET_LISTPACK | types::HASH_LISTPACK | types::HASH_LISTPACK_EX_PRE_GA => {
            reader.listpack()?
        }
        types::HASH_LISTPACK_EX => {
            // The earliest expiration time, which the listpack also contains.
            reader.fixed::<8>()?;
            reader.listpack()?
        }
        types::MODULE_2 => {
            let id = reader.length()?;
            if cfg!(not(feature = "json")) && &*module_name(id) == "ReJSON-RL" {
                return reader.damage_at(at, Kind::Lacks("JSON documents"));
            }
            return reader.damage_at(at, Kind::Module(module_name(id)));
        }
        types::MODULE_PRE_GA => return reader.damage(Kind::Module("pre-4.0".into())),
        other => return reader.damage(versions::unknown(reader.version, other)),
    };
    // Validation needs an index, and the value may become a table.
    reader.reserve(32 * pack.len())?;
    let (value, error) = match kind {
        types::LIST_ZIPLIST => {
            // Redis keeps this encoding as one node, whatever its size.
            let mut list = List::unsettled();
            list.push_pack(pack);
            return Ok(Value::List(list));
        }
        types::SET_LISTPACK => {
            let members = pack.len();
            let is_distinct = members > limits.set.entries || pack.distinct(0);
            let mut set = Set::Listpack(pack);
            // Conversion to a table drops duplicates.
            set.prepare(members, &set_limits(limits));
            ((is_distinct && set.len() == members).then_some(Value::Set(set)), Kind::Duplicate)
        }
        types::ZSET_ZIPLIST | types::ZSET_LISTPACK => {
            (SortedSet::from_listpack(pack, &limits.sorted_set).map(Value::SortedSet), Kind::Nested("sorted set"))
        }
        types::HASH_LISTPACK_EX | types::HASH_LISTPACK_EX_PRE_GA => {
            (Hash::from_timed_listpack(pack, limits.hash).map(Value::Hash), Kind::Nested("hash"))
        }
        _ => (Hash::from_listpack(pack, limits.hash).map(Value::Hash), Kind::Nested("hash")),
    };
    value.map_or_else(|| reader.damage_at(at, error), Ok)
}
