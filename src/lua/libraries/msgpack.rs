//! The `cmsgpack` library: MessagePack, compatible with the one in Redis. Nested tables use an explicit stack instead
//! of recursion.

use super::integer;
use crate::lua::call::{Arguments, Next};
use crate::lua::heap::Fault;
use crate::lua::machine::Machine;
use crate::lua::value::{Kind, Value};

type Result<T> = std::result::Result<T, Fault>;

/// Tables nested deeper than this are encoded as `nil`.
const MAX_NESTING: usize = 16;

/// The number of Lua stack slots that the C implementation can use while decoding.
const MAX_STACK_SLOTS: usize = 7990;

pub(super) fn open(machine: &mut Machine) -> Result<()> {
    let library = machine.library(
        b"cmsgpack",
        &[(b"pack", pack), (b"unpack", unpack), (b"unpack_one", unpack_one), (b"unpack_limit", unpack_limit)],
    )?;
    for (name, value) in [
        (&b"_NAME"[..], &b"cmsgpack"[..]),
        (b"_VERSION", b"lua-cmsgpack 0.4.0"),
        (b"_COPYRIGHT", b"Copyright (C) 2012, Salvatore Sanfilippo"),
        (b"_DESCRIPTION", b"MessagePack C implementation for Lua"),
    ] {
        let (name, value) = (machine.heap.string(name)?, machine.heap.string(value)?);
        machine.heap.set(library, name, value)?;
    }
    Ok(())
}

/// Appends a type byte and the low `size` bytes of a number, big-endian.
fn push(out: &mut Vec<u8>, kind: u8, number: u64, size: usize) {
    out.push(kind);
    out.extend_from_slice(&number.to_be_bytes()[8 - size..]);
}

fn push_number(out: &mut Vec<u8>, number: f64) {
    let whole = integer(number);
    if number.is_infinite() || whole as f64 != number {
        let short = number as f32;
        return if short as f64 == number {
            push(out, 0xCA, short.to_bits() as u64, 4)
        } else {
            push(out, 0xCB, number.to_bits(), 8)
        };
    }
    let bits = whole as u64;
    match whole {
        -32..=127 => out.push(whole as u8),
        128..=0xFF => push(out, 0xCC, bits, 1),
        0x100..=0xFFFF => push(out, 0xCD, bits, 2),
        0x1_0000..=0xFFFF_FFFF => push(out, 0xCE, bits, 4),
        0x1_0000_0000.. => push(out, 0xCF, bits, 8),
        -128..=-33 => push(out, 0xD0, bits, 1),
        -32768..=-129 => push(out, 0xD1, bits, 2),
        -2_147_483_648..=-32769 => push(out, 0xD2, bits, 4),
        _ => push(out, 0xD3, bits, 8),
    }
}

/// Appends the header of a string, array or map. A short length is packed into the type byte. Longer ones use the
/// 16-bit or 32-bit type in `types`.
fn push_length(out: &mut Vec<u8>, length: usize, short_type: u8, max: usize, types: [u8; 2]) {
    if length <= max {
        out.push(short_type | length as u8);
    } else if length <= 0xFFFF {
        push(out, types[0], length as u64, 2);
    } else {
        push(out, types[1], length as u64, 4);
    }
}

/// A pending encoding step. The last field is the nesting depth.
enum Step {
    Value(Value, usize),
    /// The remaining items of an array: the next index and the last one.
    Items(Value, u32, u32, usize),
    /// The remaining entries of a map, from an iteration position.
    Entries(Value, usize, usize),
}

/// Returns the table's length if it is an array without holes, and its number of entries.
fn measure(machine: &Machine, table: Value) -> (Option<u32>, usize) {
    let table = machine.heap.table(table);
    let (mut count, mut greatest, mut position, mut is_list) = (0, 0.0, 0, true);
    while let Some((key, _, next)) = table.entry(position) {
        let number = key.as_number().unwrap_or(0.0);
        is_list &= number > 0.0 && number as i32 as f64 == number;
        greatest = f64::max(greatest, number);
        count += 1;
        position = next;
    }
    ((is_list && greatest == count as f64).then(|| table.length()), count)
}

fn push_value(machine: &mut Machine, out: &mut Vec<u8>, value: Value) -> Result<()> {
    let mut steps = vec![Step::Value(value, 0)];
    while let Some(step) = steps.pop() {
        machine.heap.work(1)?;
        machine.heap.make_room(out, 0)?;
        match step {
            Step::Value(value, depth) => match value.kind() {
                Kind::String => {
                    let text = machine.heap.strings.bytes(value);
                    match text.len() {
                        length @ 32..=255 => push(out, 0xD9, length as u64, 1),
                        length => push_length(out, length, 0xA0, 31, [0xDA, 0xDB]),
                    }
                    machine.heap.append(out, text)?;
                }
                Kind::Boolean => out.push(0xC2 + value.is_true() as u8),
                Kind::Number => push_number(out, value.raw_number()),
                Kind::Table if depth < MAX_NESTING => {
                    let (items, count) = measure(machine, value);
                    machine.heap.steps -= count as i64;
                    if let Some(items) = items {
                        push_length(out, items as usize, 0x90, 15, [0xDC, 0xDD]);
                        steps.push(Step::Items(value, 1, items, depth + 1));
                    } else {
                        push_length(out, count, 0x80, 15, [0xDE, 0xDF]);
                        steps.push(Step::Entries(value, 0, depth + 1));
                    }
                }
                _ => out.push(0xC0),
            },
            Step::Items(table, at, last, depth) => {
                if at <= last {
                    steps.push(Step::Items(table, at + 1, last, depth));
                    steps.push(Step::Value(machine.heap.table(table).get_index(at), depth));
                }
            }
            Step::Entries(table, position, depth) => {
                if let Some((key, value, next)) = machine.heap.table(table).entry(position) {
                    steps.push(Step::Entries(table, next, depth));
                    steps.push(Step::Value(value, depth));
                    steps.push(Step::Value(key, depth));
                }
            }
        }
    }
    Ok(())
}

fn pack(machine: &mut Machine, arguments: Arguments) -> Result<Next> {
    if arguments.count == 0 {
        return machine.bad_argument(0, b"MessagePack pack needs input.");
    }
    let mut out = Vec::new();
    for at in 1..=arguments.count {
        let value = machine.argument(arguments, at);
        push_value(machine, &mut out, value)?;
    }
    machine.return_string(arguments, out)
}

/// An array or map that is being decoded.
struct Container {
    table: Value,
    left: u32,
    /// The index of the next array item, or 0 for a map.
    item: u32,
    /// The key whose value comes next.
    key: Option<Value>,
}

/// The error for truncated input.
const TRUNCATED: &[u8] = b"Missing bytes in input.";

/// A decoded scalar, or the header of a string, array or map.
enum Read {
    Value(Value),
    /// A string of this many bytes.
    Text(usize),
    List(u32),
    Map(u32),
}

/// Decodes a type byte and its fixed-size payload. Also returns the number of bytes consumed.
fn read(data: &[u8]) -> std::result::Result<(Read, usize), &'static [u8]> {
    let Some(&kind) = data.first() else { return Err(TRUNCATED) };
    let size = match kind {
        0xCC | 0xD0 | 0xD9 => 1,
        0xCD | 0xD1 | 0xDA | 0xDC | 0xDE => 2,
        0xCE | 0xD2 | 0xCA | 0xDB | 0xDD | 0xDF => 4,
        0xCF | 0xD3 | 0xCB => 8,
        _ => 0,
    };
    let Some(bytes) = data.get(1..1 + size) else { return Err(TRUNCATED) };
    let number = bytes.iter().fold(0u64, |number, &byte| number << 8 | byte as u64);
    let whole = |number: i64| Read::Value(Value::calculated(number as f64));
    let read = match kind {
        0xC0 => Read::Value(Value::NIL),
        0xC2 | 0xC3 => Read::Value(Value::boolean(kind == 0xC3)),
        0xCA => Read::Value(Value::number(f32::from_bits(number as u32) as f64)),
        0xCB => Read::Value(Value::number(f64::from_bits(number))),
        0xCC..=0xCF | 0xD3 => whole(number as i64),
        0xD0 => whole(number as i8 as i64),
        0xD1 => whole(number as i16 as i64),
        0xD2 => whole(number as i32 as i64),
        0xD9..=0xDB => Read::Text(number as usize),
        0xDC | 0xDD => Read::List(number as u32),
        0xDE | 0xDF => Read::Map(number as u32),
        0x00..=0x7F | 0xE0..=0xFF => whole(kind as i8 as i64),
        0xA0..=0xBF => Read::Text(kind as usize & 31),
        0x90..=0x9F => Read::List(kind as u32 & 15),
        0x80..=0x8F => Read::Map(kind as u32 & 15),
        _ => return Err(b"Bad data format in input."),
    };
    Ok((read, 1 + size))
}

/// Decodes one value at `at` and advances `at` past it.
fn read_value(machine: &mut Machine, data: Value, at: &mut usize, values: usize) -> Result<Value> {
    let mut open: Vec<Container> = Vec::new();
    loop {
        if values + 2 * open.len() > MAX_STACK_SLOTS {
            let text = b"stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)";
            return machine.fail(text);
        }
        let rest = machine.heap.strings.bytes(data).get(*at..).unwrap_or_default();
        let (found, size) = match read(rest) {
            Ok(found) => found,
            Err(message) => return machine.fail(message),
        };
        let mut value = match found {
            Read::Value(value) => Some(value),
            Read::Text(length) => {
                if rest.len() - size < length {
                    return machine.fail(TRUNCATED);
                }
                let start = *at + size;
                *at += length;
                Some(machine.heap.part(data, start, start + length)?)
            }
            Read::List(left) | Read::Map(left) => {
                let table = Value::table(machine.heap.new_table(0, 0)?);
                machine.heap.reserve(&mut open, 1)?;
                open.push(Container { table, left, item: matches!(found, Read::List(_)) as u32, key: None });
                None
            }
        };
        *at += size;
        machine.heap.work(1)?;
        // Store the value in the innermost table. If that completes the table, store it in its parent, and so on.
        loop {
            let Some(top) = open.last_mut() else { return Ok(value.unwrap_or(Value::NIL)) };
            if let Some(value) = value.take() {
                let key = if top.item > 0 {
                    top.item += 1;
                    Value::calculated(top.item as f64 - 1.0)
                } else if let Some(key) = top.key.take() {
                    key
                } else {
                    top.key = Some(value);
                    break;
                };
                top.left -= 1;
                machine.raw_set(top.table, key, value)?;
            }
            if top.left > 0 {
                break;
            }
            value = Some(top.table);
            open.pop();
        }
    }
}

/// Decodes up to `limit` values from `offset`, and returns them after the next offset (-1 at the end of input). If both
/// are 0, returns all values and no offset.
fn unpack_from(machine: &mut Machine, arguments: Arguments, limit: i64, offset: i64) -> Result<Next> {
    let data = machine.string_argument(arguments, 1)?;
    let length = machine.heap.strings.bytes(data).len();
    let (limit, offset) = (limit as i32, offset as i32);
    if offset < 0 || limit < 0 {
        let mut text = b"Invalid request to unpack with offset of ".to_vec();
        crate::bytes::number::push_i64(&mut text, offset as i64);
        text.extend_from_slice(b" and limit of ");
        crate::bytes::number::push_i64(&mut text, length as i64);
        text.push(b'.');
        return machine.fail(&text);
    }
    if offset as usize > length {
        let mut text = b"Start offset ".to_vec();
        crate::bytes::number::push_i64(&mut text, offset as i64);
        text.extend_from_slice(b" greater than input length ");
        crate::bytes::number::push_i64(&mut text, length as i64);
        text.push(b'.');
        return machine.fail(&text);
    }
    let all = limit == 0 && offset == 0;
    let mut at = offset as usize;
    let mut values = Vec::new();
    if !all {
        values.push(Value::NIL);
    }
    let max = if all { usize::MAX } else { limit as usize + 1 };
    while at < length && values.len() < max {
        let value = read_value(machine, data, &mut at, values.len())?;
        machine.heap.reserve(&mut values, 1)?;
        values.push(value);
    }
    if !all {
        values[0] = Value::calculated(if at == length { -1.0 } else { at as f64 });
    }
    machine.return_values(arguments, &values)
}

fn unpack(machine: &mut Machine, arguments: Arguments) -> Result<Next> {
    unpack_from(machine, arguments, 0, 0)
}

fn unpack_one(machine: &mut Machine, arguments: Arguments) -> Result<Next> {
    let offset = machine.optional_integer(arguments, 2, 0)?;
    unpack_from(machine, arguments, 1, offset)
}

fn unpack_limit(machine: &mut Machine, arguments: Arguments) -> Result<Next> {
    let limit = machine.integer_argument(arguments, 2)?;
    let offset = machine.optional_integer(arguments, 3, 0)?;
    unpack_from(machine, arguments, limit, offset)
}
