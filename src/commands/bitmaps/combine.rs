//! BITOP: bitwise operations on whole strings. Shorter strings are padded with zeros.

use super::{Context, Handled, Outcome};
use crate::bytes::number::I64_TEXT;
use crate::bytes::vector::{Vector, combine, pad_with_zeros};
use crate::commands::Size;
use crate::keyspace::{Class, Str, StrRef, Value, ValueRef};
use crate::memory::{Need, room_for};
use crate::resp::{Args, Fault};

/// Which bits are set in the result.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Operator {
    And,
    Or,
    Xor,
    Not,
    /// Bits set in the first source and in no other.
    Diff,
    /// Bits set in any other source but not in the first.
    Diff1,
    /// Bits set in the first source and in any other.
    AndOr,
    /// Bits set in exactly one source.
    One,
}

const OPERATORS: [(&str, Operator); 8] = [
    ("AND", Operator::And),
    ("OR", Operator::Or),
    ("XOR", Operator::Xor),
    ("NOT", Operator::Not),
    ("DIFF", Operator::Diff),
    ("DIFF1", Operator::Diff1),
    ("ANDOR", Operator::AndOr),
    ("ONE", Operator::One),
];

impl Operator {
    /// Whether it compares the first source with the union of the others.
    fn singles_out_first(self) -> bool {
        matches!(self, Operator::Diff | Operator::Diff1 | Operator::AndOr)
    }

    /// Combines `other` into `bytes`, which must be at least as long.
    #[inline(never)]
    fn combine(self, bytes: &mut [u8], other: &[u8]) {
        let (shared, rest) = bytes.split_at_mut(other.len());
        match self {
            Operator::And | Operator::AndOr => combine(shared, other, Vector::and),
            Operator::Or => combine(shared, other, Vector::or),
            Operator::Xor | Operator::One => combine(shared, other, Vector::xor),
            // NOT has one source, which `bytes` is a copy of.
            Operator::Not => combine(shared, other, |own, _| own.xor(Vector::repeat(!0))),
            Operator::Diff => combine(shared, other, |own, other| other.and_not(own)),
            Operator::Diff1 => combine(shared, other, Vector::and_not),
        }
        if matches!(self, Operator::And | Operator::AndOr | Operator::Diff) {
            rest.fill(0);
        }
    }
}

fn zeros(length: usize) -> Result<Vec<u8>, Fault> {
    let mut bytes = room_for(length).ok_or(Fault::NO_MEMORY)?;
    pad_with_zeros(&mut bytes, length);
    Ok(bytes)
}

pub(super) fn bitop(ctx: &mut Context, args: Args) -> Handled {
    let (name, operator) = OPERATORS.into_iter().find(|(name, _)| args.is(1, name)).ok_or(Fault::Syntax)?;
    let (destination, sources) = (args.at(2), args.iter_from(3));
    if operator == Operator::Not && sources.len() != 1 {
        return Err(Fault::Text("ERR BITOP NOT must be called with a single source key."));
    }
    if operator.singles_out_first() && sources.len() < 2 {
        return Err(Fault::naming("ERR BITOP ", name.as_bytes(), " must be called with at least two source keys."));
    }
    let mut longest = 0;
    for source in sources.clone() {
        longest = longest.max(ctx.keys.read_string(source)?.map_or(0, StrRef::len));
    }
    // Redis 7.4 cannot replay the newer operators, so they replicate as their result.
    let records_result =
        ctx.keys.space().changes.record_effects && (operator.singles_out_first() || operator == Operator::One);
    if longest == 0 {
        if ctx.keys.delete(destination) && records_result {
            ctx.keys.effect(&[b"DEL", destination]);
        }
        ctx.reply.int(0);
        return Ok(Outcome::Done);
    }

    let mut need = Need::default();
    // The effect's copy of the result takes the place of ONE's working memory.
    need.value(longest, longest).piece(if operator == Operator::One && !records_result { longest } else { 0 });
    if records_result {
        ctx.room.add_effects(&mut need, Size { count: 3, bytes: longest + destination.len(), longest });
    }
    ctx.room.reserve(&need)?;
    let mut result = room_for(longest).ok_or(Fault::NO_MEMORY)?;
    // For ONE: the bits that are set in any source so far.
    let mut seen = if operator == Operator::One { zeros(longest)? } else { Vec::new() };
    // The first source comes last, when the others have been combined.
    for (index, source) in sources.rev().enumerate() {
        let mut buffer = [0; I64_TEXT];
        let bytes = match ctx.keys.held(source) {
            Some(ValueRef::Str(value)) => value.bytes(&mut buffer),
            _ => &[],
        };
        let is_first = index + 4 == args.len();
        if index == 0 {
            result.extend_from_slice(bytes);
            pad_with_zeros(&mut result, longest);
        }
        match operator {
            Operator::One => {
                // Clear the source's bits, then set those that it adds to `seen`.
                let seen = &mut seen[..bytes.len()];
                Operator::Diff1.combine(&mut result, bytes);
                Operator::Xor.combine(&mut result, seen);
                Operator::Or.combine(seen, bytes);
                Operator::Xor.combine(&mut result, seen);
            }
            _ if index == 0 && operator != Operator::Not => {}
            _ if operator.singles_out_first() && !is_first => Operator::Or.combine(&mut result, bytes),
            _ => operator.combine(&mut result, bytes),
        }
    }
    drop(seen);
    if records_result {
        ctx.keys.effect(&[b"SET", destination, &result]);
    }
    ctx.keys.put(destination, Value::Str(Str::Growing(result)));
    ctx.keys.modified(destination, Class::STRING, "set");
    ctx.reply.count(longest);
    Ok(Outcome::Done)
}
