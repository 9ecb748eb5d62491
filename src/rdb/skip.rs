//! Skips data that Cachelet cannot store or an import does not select, in input that may arrive in pieces. Nothing is held or
//! decompressed.
//!
//! ```text
//! module data:  (tag, item)× | 0         tags: 1 and 2 a length, 3 four bytes, 4 eight bytes, 5 a string
//! module value: type ID | module data
//! key metadata: count | (class u32 LE, module data)×      the class is four letters, a version and three flags
//! array:        count | 0, or 1 and the insert index | (index, tag, item)×      tags: 0 and 3 a string, 1 and 2 eight bytes
//! ```

use super::damage::Kind;
#[cfg(feature = "dump")]
use super::layout::Layout;
use super::read::{Read, Reader, module_name};
use super::text::Length;
use super::types;

/// The flag with which a class of key metadata allows a server without its module to drop it.
const MAY_IGNORE: u32 = 1;

/// How much is left to skip.
pub(super) struct Skipper {
    /// Bytes of the current item.
    bytes: u64,
    /// Elements of an array, or `None` for module data.
    elements: Option<u64>,
    /// The position in a value of any other type.
    #[cfg(feature = "dump")]
    layout: Option<Layout>,
}

impl Skipper {
    /// Module data starts at the reader's position.
    pub(super) const MODULE_DATA: Skipper = Skipper {
        bytes: 0,
        elements: None,
        #[cfg(feature = "dump")]
        layout: None,
    };

    /// Starts a value of any known type.
    #[cfg(feature = "dump")]
    pub(super) fn for_any_value(kind: u8, reader: &mut Reader) -> Read<Self> {
        if kind == types::MODULE_2 || kind == types::ARRAY && !reader.is_valkey() {
            return Ok(Skipper::for_value(kind, reader)?.0);
        }
        match Layout::of(kind, reader.is_valkey()) {
            None => reader.damage(super::versions::unknown(reader.version, kind)),
            layout => Ok(Skipper { layout, ..Skipper::MODULE_DATA }),
        }
    }

    /// Reads the header of an array or a module value. Returns the name of its type too.
    pub(super) fn for_value(kind: u8, reader: &mut Reader) -> Read<(Self, Box<str>)> {
        let first = reader.length()?;
        if kind == types::MODULE_2 {
            return Ok((Skipper::MODULE_DATA, module_name(first)));
        }
        if reader.length()? != 0 {
            reader.length()?;
        }
        Ok((Skipper { elements: Some(first), ..Skipper::MODULE_DATA }, "array".into()))
    }

    /// Reads to the end. After [`Kind::Truncated`], call it again with input that starts at the reader's position.
    pub(super) fn resume(&mut self, reader: &mut Reader) -> Read<()> {
        loop {
            while self.bytes > 0 {
                // Without input, this asks for more.
                self.bytes -= reader.raw(self.bytes.min(reader.left().max(1) as u64))?.len() as u64;
            }
            let at = reader.position();
            match self.item(reader).inspect_err(|_| reader.rewind(at))? {
                Some(bytes) => self.bytes = bytes,
                None => return Ok(()),
            }
        }
    }

    /// Reads the header of the next item, and returns the number of bytes that follow it, or `None` at the end.
    fn item(&mut self, reader: &mut Reader) -> Read<Option<u64>> {
        #[cfg(feature = "dump")]
        if let Some(layout) = &mut self.layout {
            return layout.item(reader);
        }
        let at = reader.position();
        let bytes = match self.elements {
            Some(0) => return Ok(None),
            Some(_) => match (reader.length()?, reader.length()?) {
                (_, 0 | 3) => string_size(reader)?,
                (_, 1 | 2) => 8,
                _ => return reader.damage_at(at, Kind::Nested("array")),
            },
            None => match reader.length()? {
                0 => return Ok(None),
                1 | 2 => reader.length().map(|_| 0)?,
                3 => 4,
                4 => 8,
                5 => string_size(reader)?,
                _ => return reader.damage_at(at, Kind::Nested("module data")),
            },
        };
        self.elements = self.elements.map(|left| left - 1);
        Ok(Some(bytes))
    }
}

/// Reads the header of a string, and returns the number of bytes that follow it.
pub(super) fn string_size(reader: &mut Reader) -> Read<u64> {
    let at = reader.position();
    match reader.length_or_encoding()? {
        Length::Plain(length) => Ok(length),
        Length::Encoding(width @ 0..=2) => Ok(1 << width),
        Length::Encoding(3) => Ok((reader.length()?, reader.length()?).0),
        Length::Encoding(other) => reader.damage_at(at, Kind::StringEncoding(other)),
    }
}

/// Reads the class of an item of key metadata. Returns its name, and whether the item may be dropped unnoticed.
pub(super) fn metadata_class(reader: &mut Reader) -> Read<(Box<str>, bool)> {
    let class = u32::from_le_bytes(reader.fixed()?);
    Ok((module_name(u64::from(class) << 32)[..4].into(), class & MAY_IGNORE != 0))
}
