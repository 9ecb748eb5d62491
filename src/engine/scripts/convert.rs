//! Converts between RESP replies and Lua values. Both directions use an explicit stack instead of recursion, so that
//! deep nesting cannot overflow the call stack.

use crate::bytes::number::parse_f64;
use crate::lua::{Machine, Value};
use crate::resp::{Args, Fault, Piece, Reply, lost_bytes, own_piece};
use std::ops::Range;

/// A table that is being filled with the replies that follow.
struct OpenTable {
    table: Value,
    kind: Fill,
    left: usize,
}

enum Fill {
    /// The next index of the array.
    Array(usize),
    /// The key that is waiting for its value, if any.
    Map(Option<Value>),
    Set,
    /// RESP3 attributes are discarded.
    Nothing,
}

/// Creates a table with one field, which is how scripts see the reply types that Lua lacks.
fn named(machine: &mut Machine, name: &[u8], value: Value) -> Value {
    let table = machine.table(0, 1);
    machine.set_field(table, name, value);
    table
}

/// Creates the tables of keys and arguments. A script gets them as the globals `KEYS` and `ARGV`.
pub(super) fn create_arguments(machine: &mut Machine, args: Args, keys: usize, is_function: bool) -> [Value; 2] {
    let tables = [string_list(machine, args, 3..3 + keys), string_list(machine, args, 3 + keys..args.len())];
    if !is_function && !machine.is_full() {
        machine.set_argument_globals(tables);
    }
    tables
}

/// A table with a range of the arguments.
fn string_list(machine: &mut Machine, args: Args, range: Range<usize>) -> Value {
    let (table, start) = (machine.table(range.len(), 0), range.start);
    for at in range {
        let value = machine.string(args.at(at));
        machine.set_item(table, at - start + 1, value);
    }
    table
}

/// Converts a command's complete reply to a Lua value.
pub(super) fn value_of(machine: &mut Machine, mut reply: &[u8], resp3: bool) -> Value {
    let mut open: Vec<OpenTable> = Vec::new();
    while let Ok(Some((piece, length))) = own_piece(reply) {
        reply = &reply[length..];
        let mut value = match piece {
            Piece::Int(number) => Value::number(number as f64),
            Piece::Bulk(bytes) => machine.string(bytes),
            Piece::Simple(text) => {
                let text = machine.string(text);
                named(machine, b"ok", text)
            }
            Piece::Error(text) => error(machine, text, true),
            Piece::Null if resp3 => Value::NIL,
            Piece::Null => Value::FALSE,
            Piece::Boolean(yes) => Value::boolean(yes),
            Piece::Double(text) => {
                let number = parse_f64(text).unwrap_or(f64::NAN);
                named(machine, b"double", Value::number(number))
            }
            Piece::Big(digits) => {
                let digits = machine.string(digits);
                named(machine, b"big_number", digits)
            }
            Piece::Verbatim(format, text) => {
                let inner = machine.table(0, 2);
                let (format, text) = (machine.string(format), machine.string(text));
                machine.set_field(inner, b"string", text);
                machine.set_field(inner, b"format", format);
                named(machine, b"verbatim_string", inner)
            }
            Piece::Array(count) | Piece::Push(count) => {
                let table = machine.table(count, 0);
                open.push(OpenTable { table, kind: Fill::Array(1), left: count });
                table
            }
            Piece::Map(pairs) => {
                let table = machine.table(0, pairs);
                open.push(OpenTable { table, kind: Fill::Map(None), left: 2 * pairs });
                table
            }
            Piece::Set(count) => {
                let table = machine.table(0, count);
                open.push(OpenTable { table, kind: Fill::Set, left: count });
                table
            }
            Piece::Attribute(pairs) => {
                if pairs > 0 {
                    open.push(OpenTable { table: Value::NIL, kind: Fill::Nothing, left: 2 * pairs });
                }
                continue;
            }
        };
        if machine.is_full() {
            break;
        }
        // Add each completed value to its parent.
        loop {
            match open.last_mut() {
                None => return value,
                Some(OpenTable { left: 0, .. }) => {
                    let whole = open.pop().expect("one is there");
                    value = match whole.kind {
                        Fill::Map(_) => named(machine, b"map", whole.table),
                        Fill::Set => named(machine, b"set", whole.table),
                        Fill::Array(_) => whole.table,
                        Fill::Nothing => break,
                    };
                }
                Some(filled) if filled.table == value && !value.is_nil() => break,
                Some(filled) => {
                    filled.left -= 1;
                    match &mut filled.kind {
                        Fill::Array(at) => {
                            machine.set_item(filled.table, *at, value);
                            *at += 1;
                        }
                        Fill::Map(key @ None) => *key = Some(value),
                        Fill::Map(key) => machine.set(filled.table, key.take().unwrap_or(Value::NIL), value),
                        Fill::Set => machine.set(filled.table, value, Value::TRUE),
                        Fill::Nothing => {}
                    }
                    if filled.left > 0 {
                        break;
                    }
                }
            }
        }
    }
    Value::NIL
}

/// Creates an error table. `is_counted` marks an error from a command, which is already in the error statistics.
pub(super) fn error(machine: &mut Machine, text: &[u8], is_counted: bool) -> Value {
    let text = machine.string(text);
    let table = named(machine, b"err", text);
    if is_counted {
        machine.set_field(table, b"ignore_error_stats_update", Value::TRUE);
    }
    table
}

/// A table that is being written to the reply.
enum OpenAggregate {
    Array {
        table: Value,
        at: usize,
        length: usize,
    },
    Map {
        table: Value,
        at: usize,
    },
    /// The value of the map key that is being written.
    Pair(Value),
    Set {
        table: Value,
        at: usize,
    },
}

/// Maximum nesting of a reply, which also stops cycles. Clients decode and serialize replies recursively.
const MAX_DEPTH: usize = 1000;

/// Maximum size of a reply, counting a shared value each time it occurs. Every value that fits in Lua's memory without
/// sharing is smaller.
const MAX_SIZE: usize = 2 * super::MEMORY;

/// The sizes of a table and of an element, which approximate the memory that a client needs for them.
const TABLE_SIZE: usize = 128;
const ELEMENT_SIZE: usize = 8;

const TOO_DEEP: Fault =
    Fault::Text("ERR reached lua stack limit: the script's reply is cyclic or nested more than 1000 levels deep");
const TOO_LARGE: Fault = Fault::Text("ERR the script's reply exceeds the size limit of 64 MiB");

/// Writes a script's return value. `resp3` is the protocol that the script selected, which determines how booleans are
/// converted. On an error, the caller must discard the partial reply.
pub(super) fn write(machine: &mut Machine, value: Value, reply: &mut Reply, resp3: bool) -> Result<(), Fault> {
    let (steps, mut size, mut depth) = (machine.steps_left(), 0, 0);
    let mut open: Vec<OpenAggregate> = Vec::new();
    let mut next = Some(value);
    loop {
        let value = match next.take() {
            Some(value) => value,
            None => match open.last_mut() {
                None => return Ok(()),
                Some(OpenAggregate::Array { table, at, length }) if *at < *length => {
                    *at += 1;
                    machine.get(*table, Value::number(*at as f64))
                }
                Some(OpenAggregate::Map { table, at }) if machine.next(*table, *at).is_some() => {
                    let (key, value, behind) = machine.next(*table, *at).expect("just seen");
                    *at = behind;
                    open.push(OpenAggregate::Pair(value));
                    key
                }
                Some(OpenAggregate::Set { table, at }) if machine.next(*table, *at).is_some() => {
                    let (key, _, behind) = machine.next(*table, *at).expect("just seen");
                    *at = behind;
                    key
                }
                Some(&mut OpenAggregate::Pair(value)) => {
                    open.pop();
                    value
                }
                Some(_) => {
                    open.pop();
                    depth -= 1;
                    continue;
                }
            },
        };
        size += machine.bytes(value).len();
        if size > MAX_SIZE {
            return Err(TOO_LARGE);
        }
        // A reply that does not fit is still visited to its end, so that its size is known.
        if value.is_table() {
            let start = reply.written() + lost_bytes();
            if let Some(table) = write_table(machine, value, reply, &mut size) {
                open.push(table);
                depth += 1;
            }
            size += TABLE_SIZE + reply.written() + lost_bytes() - start;
            // Steps count the work that produces no output, such as skipping the empty slots of a table.
            if size > MAX_SIZE || steps - machine.steps_left() > MAX_SIZE as i64 {
                return Err(TOO_LARGE);
            }
            if depth > MAX_DEPTH {
                return Err(TOO_DEEP);
            }
        } else if value.is_string() {
            reply.bulk(machine.bytes(value));
        } else if let Some(number) = value.as_number() {
            reply.int(integer(number));
        } else if value == Value::TRUE {
            if resp3 { reply.boolean(true) } else { reply.int(1) }
        } else if value == Value::FALSE && resp3 {
            reply.boolean(false);
        } else {
            reply.null();
        }
    }
}

/// Truncates a number to an integer. Numbers out of range become `i64::MIN`, as in C on x86.
fn integer(number: f64) -> i64 {
    const END: f64 = 9_223_372_036_854_775_808.0;
    if (-END..END).contains(&number) { number as i64 } else { i64::MIN }
}

/// Writes a one-line reply from a script's bytes. CR and LF become spaces.
pub(super) fn line(reply: &mut Reply, kind: u8, parts: &[&[u8]]) {
    reply.raw(&[kind]);
    for part in parts {
        for (index, piece) in part.split(|byte| matches!(byte, b'\r' | b'\n')).enumerate() {
            if index > 0 {
                reply.raw(b" ");
            }
            reply.raw(piece);
        }
    }
    reply.raw(b"\r\n");
}

/// Writes a table that represents a scalar reply. For an aggregate, writes its header, adds its elements to `size` and
/// returns the state for writing them.
fn write_table(machine: &Machine, table: Value, reply: &mut Reply, size: &mut usize) -> Option<OpenAggregate> {
    let text = |name: &[u8]| Some(machine.field(table, name)).filter(|value| value.is_string());
    let inner = |name: &[u8]| Some(machine.field(table, name)).filter(|value| value.is_table());
    let mut count = |table: Value| {
        let (mut at, mut count) = (0, 0);
        while let Some((_, _, behind)) = machine.next(table, at) {
            (at, count) = (behind, count + 1);
        }
        *size += 2 * count * ELEMENT_SIZE;
        count
    };
    if let Some(text) = text(b"err") {
        line(reply, b'-', &[machine.bytes(text)]);
    } else if let Some(text) = text(b"ok") {
        line(reply, b'+', &[machine.bytes(text)]);
    } else if let Some(number) = machine.field(table, b"double").as_number() {
        reply.double(number);
    } else if let Some(map) = inner(b"map") {
        reply.map(count(map));
        return Some(OpenAggregate::Map { table: map, at: 0 });
    } else if let Some(set) = inner(b"set") {
        reply.set(count(set));
        return Some(OpenAggregate::Set { table: set, at: 0 });
    } else if let Some(digits) = text(b"big_number") {
        let digits = machine.bytes(digits);
        match reply.resp3() {
            true => line(reply, b'(', &[digits]),
            false => reply.bulk(digits),
        }
    } else if let Some(verbatim) = inner(b"verbatim_string")
        .filter(|&inner| machine.field(inner, b"string").is_string() && machine.field(inner, b"format").is_string())
    {
        // The protocol requires exactly three bytes.
        let given = machine.bytes(machine.field(verbatim, b"format"));
        let format: String =
            (0..3).map(|at| given.get(at).filter(|byte| byte.is_ascii()).map_or(' ', |&byte| byte as char)).collect();
        reply.verbatim(&format, machine.bytes(machine.field(verbatim, b"string")));
    } else {
        let mut length = 0;
        while !machine.get(table, Value::number((length + 1) as f64)).is_nil() {
            length += 1;
        }
        *size += length * ELEMENT_SIZE;
        reply.array(length);
        return Some(OpenAggregate::Array { table, at: 0, length });
    }
    None
}

/// The number of values in a reply, and the length of the longest one.
pub(super) fn measure_reply(mut reply: &[u8]) -> (usize, usize) {
    let (mut count, mut longest) = (0, 0);
    while let Ok(Some((_, length))) = own_piece(reply) {
        (reply, count, longest) = (&reply[length..], count + 1, length.max(longest));
    }
    (count, longest)
}
