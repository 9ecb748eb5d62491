//! [`Reader`], a cursor that reads RDB lengths, strings and scores. `write.rs` shows their layout, and `decode.rs`
//! builds values from them.
//!
//! The input is untrusted and may be incomplete, so every read is checked, and an error has its offset. The reader also
//! checks free memory as it goes, because collections abort if an allocation fails.

use super::damage::{Damage, Kind};
use super::text::{Length, Text};
use super::{Decoder, lzf, versions};
use crate::bytes::number::{I64_TEXT, parse_f64};
use crate::keyspace::{EncodingLimits, Value};
use crate::memory::{RESERVE, can_allocate_block};
use crate::structures::listpack::Listpack;

pub(super) type Read<T> = Result<T, Damage>;

/// Free memory is checked each time this many bytes have been allocated.
const CHECK_INTERVAL: usize = RESERVE / 16;

/// An estimate of the bytes that a collection adds to each element.
const ELEMENT_OVERHEAD: usize = 64;

/// A cursor over RDB input, which also checks that decoded values fit in memory.
#[derive(Clone, Debug)]
pub struct Reader<'b> {
    bytes: &'b [u8],
    at: usize,
    /// The offset of `bytes` in the whole input.
    base: u64,
    /// The minimum length that `bytes` needed when a read last ran past their end.
    wanted: u64,
    /// More input may follow `bytes`.
    pub(super) is_partial: bool,
    /// The RDB version, on which the meaning of a type number depends.
    pub(super) version: u16,
    /// The largest index that the current value may allocate as it grows.
    pub(super) index_bytes: usize,
    /// An estimate of the bytes allocated so far, and its value at the next check of free memory.
    pub(super) cost: usize,
    next_check: usize,
    /// The size of the allocation that failed with [`Kind::NoMemory`].
    needed: usize,
}

impl<'b> Reader<'b> {
    /// A reader at the start of `bytes`.
    pub fn new(bytes: &'b [u8]) -> Self {
        Reader { is_partial: false, next_check: CHECK_INTERVAL, ..Reader::within(bytes, 0) }
    }

    /// A reader for one piece of a longer input. Errors count from `base`, the offset of the piece.
    pub fn within(bytes: &'b [u8], base: u64) -> Self {
        Reader {
            bytes,
            at: 0,
            base,
            wanted: 0,
            is_partial: true,
            version: versions::NEWEST_KNOWN,
            index_bytes: 0,
            cost: 0,
            next_check: 0,
            needed: 0,
        }
    }

    /// Whether type numbers are those of Valkey 9.
    pub(super) fn is_valkey(&self) -> bool {
        versions::is_valkey(self.version)
    }

    /// The position in the whole input.
    pub(super) fn offset(&self) -> u64 {
        self.base + self.at as u64
    }

    /// Returns to an earlier position.
    pub fn rewind(&mut self, position: usize) {
        self.at = position;
    }

    /// Up to `max_bytes` of the next bytes, without consuming them.
    pub fn peek(&self, max_bytes: usize) -> &'b [u8] {
        &self.bytes[self.at..][..max_bytes.min(self.left())]
    }

    /// An estimate of the memory taken by the values that were read.
    pub fn cost(&self) -> usize {
        self.cost
    }

    /// The size of the allocation that failed with [`Kind::NoMemory`].
    pub fn needed(&self) -> usize {
        self.needed
    }

    /// Checks that an element of `bytes` can be stored, because collections abort if an allocation fails.
    #[inline]
    pub fn reserve(&mut self, bytes: usize) -> Read<()> {
        self.cost = self.cost.saturating_add(bytes + ELEMENT_OVERHEAD);
        if self.cost < self.next_check {
            return Ok(());
        }
        self.check_memory(bytes)
    }

    #[cold]
    fn check_memory(&mut self, bytes: usize) -> Read<()> {
        let needed = bytes + self.index_bytes + 4 * CHECK_INTERVAL;
        if !can_allocate_block(needed) {
            return self.out_of_memory(needed);
        }
        self.next_check = self.cost.saturating_add(CHECK_INTERVAL);
        Ok(())
    }

    pub(super) fn out_of_memory<T>(&mut self, needed: usize) -> Read<T> {
        self.needed = needed;
        self.damage(Kind::NoMemory)
    }

    /// The number of bytes consumed.
    pub fn position(&self) -> usize {
        self.at
    }

    /// The number of bytes left.
    pub fn left(&self) -> usize {
        self.bytes.len() - self.at
    }

    /// After [`Kind::Truncated`], the minimum input length that the failed read needs.
    pub fn wanted(&self) -> u64 {
        self.wanted
    }

    /// An error at the current position.
    pub fn damage<T>(&self, kind: Kind) -> Read<T> {
        self.damage_at(self.at, kind)
    }

    pub(super) fn damage_at<T>(&self, at: usize, kind: Kind) -> Read<T> {
        Err(Damage::new(self.base + at as u64, kind))
    }

    /// Reads the next `length` bytes.
    pub fn raw(&mut self, length: u64) -> Read<&'b [u8]> {
        match usize::try_from(length).ok().filter(|&length| length <= self.left()) {
            Some(length) => {
                let bytes = &self.bytes[self.at..self.at + length];
                self.at += length;
                Ok(bytes)
            }
            None => {
                self.wanted = length.saturating_add(self.at as u64);
                self.damage(Kind::Truncated)
            }
        }
    }

    pub(super) fn fixed<const N: usize>(&mut self) -> Read<[u8; N]> {
        let bytes = self.raw(N as u64)?;
        Ok(bytes.try_into().expect("as many as asked for"))
    }

    /// Reads one byte.
    pub fn byte(&mut self) -> Read<u8> {
        Ok(self.fixed::<1>()?[0])
    }

    /// Reads a length, or the number of a string encoding in its place.
    pub fn length_or_encoding(&mut self) -> Read<Length> {
        let at = self.at;
        let first = self.byte()?;
        Ok(match (first >> 6, first) {
            (0, _) => Length::Plain(first as u64),
            (1, _) => Length::Plain((first as u64 & 63) << 8 | self.byte()? as u64),
            (3, _) => Length::Encoding(first & 63),
            (_, 0x80) => Length::Plain(u32::from_be_bytes(self.fixed()?) as u64),
            (_, 0x81) => Length::Plain(u64::from_be_bytes(self.fixed()?)),
            _ => return self.damage_at(at, Kind::Length),
        })
    }

    /// Reads a length.
    pub fn length(&mut self) -> Read<u64> {
        let at = self.at;
        match self.length_or_encoding()? {
            Length::Plain(length) => Ok(length),
            Length::Encoding(_) => self.damage_at(at, Kind::Length),
        }
    }

    /// Reads a nonzero count of elements of at least `min_bytes` bytes each. Complete input must be long enough for them.
    pub(super) fn count(&mut self, min_bytes: usize) -> Read<usize> {
        let at = self.at;
        let count = self.length()?;
        if count == 0 {
            return self.damage_at(at, Kind::Empty);
        }
        match usize::try_from(count).ok().filter(|&count| self.is_partial || count <= self.left() / min_bytes) {
            Some(count) => Ok(count),
            None if self.is_partial => self.damage_at(at, Kind::TooLarge),
            None => self.damage_at(at, Kind::Truncated),
        }
    }

    /// Reads a string in any encoding.
    pub fn string(&mut self) -> Read<Text<'b>> {
        let at = self.at;
        Ok(match self.length_or_encoding()? {
            Length::Plain(length) => Text::Slice(self.raw(length)?),
            Length::Encoding(0) => Text::Number(i8::from_le_bytes(self.fixed()?) as i64),
            Length::Encoding(1) => Text::Number(i16::from_le_bytes(self.fixed()?) as i64),
            Length::Encoding(2) => Text::Number(i32::from_le_bytes(self.fixed()?) as i64),
            Length::Encoding(3) => {
                let (size, length) = (self.length()?, self.length()?);
                match lzf::decompress(self.raw(size)?, length) {
                    Ok(bytes) => Text::Inflated(bytes),
                    Err(Kind::NoMemory) => return self.out_of_memory(length as usize),
                    Err(kind) => return self.damage_at(at, kind),
                }
            }
            Length::Encoding(other) => return self.damage_at(at, Kind::StringEncoding(other)),
        })
    }

    /// Reads a string, and checks that there is memory for the caller to copy it.
    pub fn element(&mut self) -> Read<Text<'b>> {
        let text = self.string()?;
        self.reserve(text.bytes(&mut [0; I64_TEXT]).len())?;
        Ok(text)
    }

    /// Reads a score of eight bytes. NaN is an error.
    pub fn double(&mut self) -> Read<f64> {
        let at = self.at;
        let number = f64::from_le_bytes(self.fixed()?);
        if number.is_nan() {
            return self.damage_at(at, Kind::Score);
        }
        Ok(number)
    }

    /// Reads a score in the old format: a length byte and decimal text, or 253 for NaN, 254 and 255 for the infinities.
    pub(super) fn double_text(&mut self) -> Read<f64> {
        let at = self.at;
        let number = match self.byte()? {
            253 => None,
            254 => Some(f64::INFINITY),
            255 => Some(f64::NEG_INFINITY),
            length => parse_f64(self.raw(length as u64)?),
        };
        match number {
            Some(number) => Ok(number),
            None => self.damage_at(at, Kind::Score),
        }
    }

    /// Reads a whole value of type `kind`.
    pub fn value(&mut self, kind: u8, limits: &EncodingLimits) -> Read<Value> {
        Decoder::new(kind, self).resume(self, limits)
    }

    /// Reads a string that holds another encoding, which `open` validates and converts.
    pub(super) fn nested<T>(&mut self, name: &'static str, open: impl FnOnce(&[u8]) -> Option<T>) -> Read<T> {
        let (at, text, mut buffer) = (self.at, self.string()?, [0; I64_TEXT]);
        let bytes = text.bytes(&mut buffer);
        // Conversion makes a temporary copy.
        self.reserve(bytes.len().saturating_add(Listpack::max_heap_bytes(bytes.len())))?;
        match open(bytes) {
            Some(opened) => Ok(opened),
            None => self.damage_at(at, Kind::Nested(name)),
        }
    }

    /// Reads a string that holds a listpack.
    pub(super) fn listpack(&mut self) -> Read<Listpack> {
        self.nested("listpack", Listpack::from_bytes)
    }
}

/// The name in a module type's ID: nine letters of six bits, followed by ten bits for the version.
pub(super) fn module_name(id: u64) -> Box<str> {
    const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    (0..9).map(|at| LETTERS[(id >> (58 - 6 * at)) as usize & 63] as char).collect::<String>().into_boxed_str()
}
