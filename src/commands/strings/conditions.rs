//! Conditional writes: the IFEQ, IFNE, IFDEQ and IFDNE options of SET and DELEX. Also DELIFEQ and DIGEST.

use super::{Context, Handled, Outcome};
use crate::bytes::number::I64_TEXT;
use crate::bytes::xxh3::xxh3;
use crate::keyspace::{StrRef, ValueRef};
use crate::resp::{Args, Fault};

/// A comparison with the string that a key holds.
#[derive(Clone, Copy)]
pub(super) enum Comparison<'a> {
    /// IFEQ: the value equals this one.
    Equal(&'a [u8]),
    /// IFNE: the value differs from this one.
    NotEqual(&'a [u8]),
    /// IFDEQ: the value's digest equals this one.
    DigestEqual(&'a [u8]),
    /// IFDNE: the value's digest differs from this one.
    DigestNotEqual(&'a [u8]),
}

impl<'a> Comparison<'a> {
    /// Parses an option and its operand, if `word` names a comparison.
    pub(super) fn named(word: &[u8], with: &'a [u8]) -> Option<Self> {
        let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
        match () {
            () if is("ifeq") => Some(Comparison::Equal(with)),
            () if is("ifne") => Some(Comparison::NotEqual(with)),
            () if is("ifdeq") => Some(Comparison::DigestEqual(with)),
            () if is("ifdne") => Some(Comparison::DigestNotEqual(with)),
            () => None,
        }
    }

    /// Whether `string` satisfies the comparison. A digest operand of the wrong length is an error.
    pub(super) fn passes(self, string: StrRef) -> Result<bool, Fault> {
        let mut text = [0; I64_TEXT];
        let bytes = string.bytes(&mut text);
        match self {
            Comparison::Equal(other) => Ok(bytes == other),
            Comparison::NotEqual(other) => Ok(bytes != other),
            Comparison::DigestEqual(other) | Comparison::DigestNotEqual(other) => {
                let digest = digest_of(bytes);
                if other.len() != digest.len() {
                    return Err(Fault::Text("ERR must be exactly 16 hexadecimal characters"));
                }
                Ok(other.eq_ignore_ascii_case(&digest) == matches!(self, Comparison::DigestEqual(_)))
            }
        }
    }

    /// Whether a missing key satisfies the comparison.
    pub(super) fn passes_if_missing(self) -> bool {
        matches!(self, Comparison::NotEqual(_) | Comparison::DigestNotEqual(_))
    }
}

/// The XXH3 digest as 16 hexadecimal digits.
fn digest_of(bytes: &[u8]) -> [u8; 16] {
    let digest = xxh3(bytes);
    std::array::from_fn(|at| b"0123456789abcdef"[(digest >> (60 - 4 * at)) as usize & 15])
}

pub(super) fn digest(ctx: &mut Context, args: Args) -> Handled {
    match ctx.keys.read_string(args.at(1))? {
        Some(string) => ctx.reply.bulk(&digest_of(string.bytes(&mut [0; I64_TEXT]))),
        None => ctx.reply.null(),
    }
    Ok(Outcome::Done)
}

pub(super) fn delex(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let deletes = match args.len() {
        2 => true,
        4 => match ctx.keys.read(key) {
            None => false,
            Some(ValueRef::Str(string)) => Comparison::named(args.at(2), args.at(3))
                .ok_or(Fault::Text("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"))?
                .passes(string)?,
            Some(_) => return Err(Fault::Text("ERR Key should be of string type if conditions are specified")),
        },
        _ => return Err(Fault::Arity(ctx.name)),
    };
    delete_if(ctx, key, deletes)
}

pub(super) fn delifeq(ctx: &mut Context, args: Args) -> Handled {
    let (key, comparison) = (args.at(1), Comparison::Equal(args.at(2)));
    let deletes = ctx.keys.read_string(key)?.map_or(Ok(false), |string| comparison.passes(string))?;
    delete_if(ctx, key, deletes)
}

fn delete_if(ctx: &mut Context, key: &[u8], deletes: bool) -> Handled {
    let deleted = deletes && ctx.keys.delete(key);
    if deleted {
        ctx.keys.effect(&[b"DEL", key]);
    }
    ctx.reply.flag(deleted);
    Ok(Outcome::Done)
}
