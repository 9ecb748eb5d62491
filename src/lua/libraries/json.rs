//! The `cjson` library, compatible with the one in Redis. Encoding and decoding use explicit stacks instead of
//! recursion.
//!
//! Each instance of the library (see `cjson.new`) has its own settings, in a table that its functions share.

use super::{Native, Run};
use crate::lua::call::{Arguments, Next};
use crate::lua::heap::{Fault, Heap};
use crate::lua::machine::Machine;
use crate::lua::number;
use crate::lua::table::NONE;
use crate::lua::value::{Kind, Value};

type Result<T> = std::result::Result<T, Fault>;

/// The number of Lua stack slots that the C implementation can use for nested tables.
const MAX_STACK_SLOTS: usize = 7990;

/// A setting, as an index into the settings table.
#[derive(Clone, Copy)]
enum Setting {
    SparseConvert = 1,
    SparseRatio,
    SparseSafe,
    EncodeDepth,
    DecodeDepth,
    Precision,
    KeepBuffer,
    EncodeInvalid,
    DecodeInvalid,
    MarkArrays,
}

const DEFAULTS: [i32; 10] = [0, 2, 10, 1000, 1000, 14, 1, 0, 1, 0];

/// The field of a metatable that makes its tables encode as arrays, even when they are empty.
const ARRAY_MARK: &[u8] = b"__is_cjson_array";

pub(super) fn open(machine: &mut Machine) -> Result<()> {
    let library = new_library(machine)?;
    let name = machine.heap.string(b"cjson")?;
    machine.heap.set(machine.globals, name, library)
}

fn new_library(machine: &mut Machine) -> Result<Value> {
    let settings = Value::table(machine.heap.new_table(DEFAULTS.len(), 0)?);
    for (at, &value) in DEFAULTS.iter().enumerate() {
        machine.heap.set(settings, Value::calculated(at as f64 + 1.0), Value::calculated(value as f64))?;
    }
    let library = Value::table(machine.heap.new_table(0, 0)?);
    let functions: [(&[u8], Run); 11] = [
        (b"encode", encode),
        (b"decode", decode),
        (b"encode_sparse_array", encode_sparse_array),
        (b"encode_max_depth", |machine, arguments| {
            integer_setting(machine, arguments, Setting::EncodeDepth, 1, i32::MAX)
        }),
        (b"decode_max_depth", |machine, arguments| {
            integer_setting(machine, arguments, Setting::DecodeDepth, 1, i32::MAX)
        }),
        (b"encode_number_precision", |machine, arguments| {
            integer_setting(machine, arguments, Setting::Precision, 1, 14)
        }),
        (b"encode_keep_buffer", |machine, arguments| choice(machine, arguments, Setting::KeepBuffer, 2)),
        (b"encode_invalid_numbers", |machine, arguments| choice(machine, arguments, Setting::EncodeInvalid, 3)),
        (b"decode_invalid_numbers", |machine, arguments| choice(machine, arguments, Setting::DecodeInvalid, 2)),
        (b"decode_array_with_array_mt", |machine, arguments| choice(machine, arguments, Setting::MarkArrays, 2)),
        (b"new", |machine, arguments| {
            let library = new_library(machine)?;
            machine.return_value(arguments, library)
        }),
    ];
    for (name, run) in functions {
        let name = machine.heap.string(name)?;
        let function = machine.heap.new_native(Native { run, data: [settings, Value::NIL, Value::NIL] })?;
        machine.heap.set(library, name, function)?;
    }
    let (module, version) = (machine.heap.string(b"cjson")?, machine.heap.string(b"2.1.0")?);
    for (name, value) in [(&b"null"[..], Value::NULL), (b"_NAME", module), (b"_VERSION", version)] {
        let name = machine.heap.string(name)?;
        machine.heap.set(library, name, value)?;
    }
    Ok(library)
}

// Settings.

/// The settings table of the running function.
fn settings(machine: &Machine, arguments: Arguments) -> Value {
    let native = machine.thread.stack[arguments.function as usize];
    machine.heap.natives.slots[native.place() as usize].data[0]
}

fn setting(machine: &Machine, settings: Value, setting: Setting) -> i32 {
    machine.heap.table(settings).get_index(setting as u32).as_number().unwrap_or(0.0) as i32
}

fn check_count(machine: &mut Machine, arguments: Arguments, max: u32) -> Result<()> {
    if arguments.count > max {
        return machine.bad_argument(max + 1, b"found too many arguments");
    }
    Ok(())
}

/// Updates an integer setting if the argument is present, and returns the current value.
fn set_integer(
    machine: &mut Machine,
    arguments: Arguments,
    at: u32,
    which: Setting,
    min: i32,
    max: i32,
) -> Result<Value> {
    let settings = settings(machine, arguments);
    if !machine.argument(arguments, at).is_nil() {
        let value = machine.integer_argument(arguments, at)? as i32;
        if value < min || value > max {
            let mut text = b"expected integer between ".to_vec();
            crate::bytes::number::push_i64(&mut text, min as i64);
            text.extend_from_slice(b" and ");
            crate::bytes::number::push_i64(&mut text, max as i64);
            return machine.bad_argument(1, &text);
        }
        machine.heap.set(settings, Value::calculated(which as i32 as f64), Value::calculated(value as f64))?;
    }
    Ok(Value::calculated(setting(machine, settings, which) as f64))
}

/// Updates a setting to `off`, `on` or (if `count` is 3) `null` if the argument is present, and returns the current
/// value.
fn set_choice(machine: &mut Machine, arguments: Arguments, at: u32, which: Setting, count: usize) -> Result<Value> {
    const NAMES: [&[u8]; 3] = [b"off", b"on", b"null"];
    let settings = settings(machine, arguments);
    let value = machine.argument(arguments, at);
    if !value.is_nil() {
        let chosen = if value.kind() == Kind::Boolean {
            value.is_true() as usize
        } else {
            let text = machine.string_argument(arguments, at)?;
            let text = crate::bytes::c_text(crate::lua::excerpt(machine.heap.strings.bytes(text))).to_vec();
            match NAMES[..count].iter().position(|&name| name == text) {
                Some(chosen) => chosen,
                None => return machine.bad_argument(at, &[b"invalid option '", &text[..], b"'"].concat()),
            }
        };
        machine.heap.set(settings, Value::calculated(which as i32 as f64), Value::calculated(chosen as f64))?;
    }
    match setting(machine, settings, which) {
        2 => machine.heap.string(b"null"),
        value => Ok(Value::boolean(value == 1)),
    }
}

fn integer_setting(machine: &mut Machine, arguments: Arguments, which: Setting, min: i32, max: i32) -> Result<Next> {
    check_count(machine, arguments, 1)?;
    let value = set_integer(machine, arguments, 1, which, min, max)?;
    machine.return_value(arguments, value)
}

fn choice(machine: &mut Machine, arguments: Arguments, which: Setting, count: usize) -> Result<Next> {
    check_count(machine, arguments, 1)?;
    let value = set_choice(machine, arguments, 1, which, count)?;
    machine.return_value(arguments, value)
}

fn encode_sparse_array(machine: &mut Machine, arguments: Arguments) -> Result<Next> {
    check_count(machine, arguments, 3)?;
    let values = [
        set_choice(machine, arguments, 1, Setting::SparseConvert, 2)?,
        set_integer(machine, arguments, 2, Setting::SparseRatio, 0, i32::MAX)?,
        set_integer(machine, arguments, 3, Setting::SparseSafe, 0, i32::MAX)?,
    ];
    machine.return_values(arguments, &values)
}

// Encoding.

/// A pending encoding step.
enum Step {
    Value(Value),
    /// The remaining items of an array: the next index and the last one.
    Items(Value, i32, i32),
    /// The remaining entries of an object, from an iteration position.
    Entries(Value, usize),
}

#[cold]
fn cannot_serialise<T>(machine: &mut Machine, value: Value, why: &[u8]) -> Result<T> {
    let text = [b"Cannot serialise ", value.kind().name(), b": ", why].concat();
    machine.fail(&text)
}

fn push_string(heap: &mut Heap, out: &mut Vec<u8>, value: Value) -> Result<()> {
    let text = heap.strings.bytes(value);
    heap.make_room(out, text.len())?;
    out.push(b'"');
    for chunk in text.chunks(64) {
        // The padding covers the longest escapes, at six bytes each.
        heap.make_room(out, 0)?;
        push_escaped(out, chunk);
    }
    out.push(b'"');
    heap.work(text.len() / 2)
}

fn push_escaped(out: &mut Vec<u8>, text: &[u8]) {
    for &byte in text {
        let short = match byte {
            b'"' | b'\\' | b'/' => byte,
            8 => b'b',
            b'\t' => b't',
            b'\n' => b'n',
            12 => b'f',
            b'\r' => b'r',
            0..=31 | 127 => {
                out.extend_from_slice(b"\\u00");
                out.extend([byte >> 4, byte & 15].map(|digit| b"0123456789abcdef"[digit as usize]));
                continue;
            }
            _ => {
                out.push(byte);
                continue;
            }
        };
        out.extend_from_slice(&[b'\\', short]);
    }
}

fn push_number(machine: &mut Machine, out: &mut Vec<u8>, settings: Value, value: Value) -> Result<()> {
    let number = value.raw_number();
    if !number.is_finite() {
        match setting(machine, settings, Setting::EncodeInvalid) {
            0 => return cannot_serialise(machine, value, b"must not be NaN or Inf"),
            1 if number.is_nan() => out.extend_from_slice(b"nan"),
            1 => number::push_special(out, number),
            _ => out.extend_from_slice(b"null"),
        }
        return Ok(());
    }
    number::push_with(out, number, setting(machine, settings, Setting::Precision) as usize);
    Ok(())
}

/// The largest index of a table whose keys are all positive integers. Returns -1 if the table must be encoded as an
/// object: it has other keys, or is too sparse and conversion is enabled.
fn list_length(machine: &mut Machine, settings: Value, table: Value) -> Result<i32> {
    // Converts like a C cast to `int` on x86, where overflow yields the minimum.
    let int = |number: f64| if number > i32::MAX as f64 { i32::MIN } else { number as i32 };
    let (mut greatest, mut items, mut position) = (0, 0i32, 0);
    while let Some((key, _, next)) = machine.heap.table(table).entry(position) {
        match key.as_number() {
            Some(number) if number.floor() == number && number >= 1.0 => {
                if number > greatest as f64 {
                    greatest = int(number);
                }
                items += 1;
            }
            _ => return Ok(-1),
        }
        position = next;
    }
    machine.heap.steps -= items as i64 / 4;
    let ratio = setting(machine, settings, Setting::SparseRatio);
    if ratio > 0 && greatest > items.wrapping_mul(ratio) && greatest > setting(machine, settings, Setting::SparseSafe) {
        if setting(machine, settings, Setting::SparseConvert) == 0 {
            return cannot_serialise(machine, table, b"excessively sparse array");
        }
        return Ok(-1);
    }
    Ok(greatest)
}

fn is_marked_as_array(machine: &Machine, table: Value) -> bool {
    let meta = machine.metatable(table);
    meta != NONE && machine.field(Value::table(meta), ARRAY_MARK).is_true()
}

fn encode(machine: &mut Machine, arguments: Arguments) -> Result<Next> {
    if arguments.count != 1 {
        return machine.bad_argument(1, b"expected 1 argument");
    }
    let settings = settings(machine, arguments);
    let mut out = Vec::new();
    let mut steps = vec![Step::Value(machine.argument(arguments, 1))];
    let (mut depth, mut stack_slots) = (0i32, 0);
    while let Some(step) = steps.pop() {
        machine.heap.work(1)?;
        machine.heap.make_room(&mut out, 0)?;
        machine.heap.reserve(&mut steps, 2)?;
        match step {
            Step::Value(value) => match value.kind() {
                Kind::String => push_string(&mut machine.heap, &mut out, value)?,
                Kind::Number => push_number(machine, &mut out, settings, value)?,
                Kind::Boolean => out.extend_from_slice(if value.is_true() { b"true" } else { b"false" }),
                Kind::Nil => out.extend_from_slice(b"null"),
                Kind::Table => {
                    depth += 1;
                    if depth > setting(machine, settings, Setting::EncodeDepth) || stack_slots + 3 > MAX_STACK_SLOTS {
                        let mut text = b"Cannot serialise, excessive nesting (".to_vec();
                        crate::bytes::number::push_i64(&mut text, depth as i64);
                        text.push(b')');
                        return machine.fail(&text);
                    }
                    let is_marked = is_marked_as_array(machine, value);
                    let length = match is_marked {
                        true => machine.heap.table(value).length() as i32,
                        false => list_length(machine, settings, value)?,
                    };
                    if is_marked || length > 0 {
                        stack_slots += 1;
                        out.push(b'[');
                        steps.push(Step::Items(value, 1, length));
                    } else {
                        stack_slots += 2;
                        out.push(b'{');
                        steps.push(Step::Entries(value, 0));
                    }
                }
                _ if value == Value::NULL => out.extend_from_slice(b"null"),
                _ => return cannot_serialise(machine, value, b"type not supported"),
            },
            Step::Items(table, at, last) => {
                if at > last {
                    out.push(b']');
                    (depth, stack_slots) = (depth - 1, stack_slots - 1);
                    continue;
                }
                if at > 1 {
                    out.push(b',');
                }
                steps.push(Step::Items(table, at.wrapping_add(1), last));
                steps.push(Step::Value(machine.heap.table(table).get_index(at as u32)));
            }
            Step::Entries(table, position) => {
                let Some((key, value, next)) = machine.heap.table(table).entry(position) else {
                    out.push(b'}');
                    (depth, stack_slots) = (depth - 1, stack_slots - 2);
                    continue;
                };
                if out.last() != Some(&b'{') || position > 0 {
                    out.push(b',');
                }
                if key.is_string() {
                    push_string(&mut machine.heap, &mut out, key)?;
                } else if key.is_number() {
                    out.push(b'"');
                    push_number(machine, &mut out, settings, key)?;
                    out.push(b'"');
                } else {
                    return cannot_serialise(machine, key, b"table key must be a number or string");
                }
                out.push(b':');
                steps.push(Step::Entries(table, next));
                steps.push(Step::Value(value));
            }
        }
    }
    machine.return_string(arguments, out)
}

// Decoding.

/// A JSON token.
enum Token {
    Value(Value),
    Text(Vec<u8>),
    /// One of `{}[]:,`, or zero for the end of input.
    Mark(u8),
    Error(&'static [u8]),
    OutOfMemory,
}

struct Reader {
    text: Value,
    at: usize,
    /// The offset of the current token.
    start: usize,
    /// Whether to accept numbers that are not valid JSON.
    lenient: bool,
}

/// Parses four hexadecimal digits.
fn code_unit(text: &[u8], at: usize) -> Option<u32> {
    let mut code = 0;
    for &byte in text.get(at..at + 4)? {
        code = code << 4 | (byte as char).to_digit(16)?;
    }
    Some(code)
}

/// Decodes the `\u` escape or surrogate pair at `at`, appends it as UTF-8, and returns its length in the input.
fn unescape(text: &[u8], at: usize, out: &mut Vec<u8>) -> Option<usize> {
    let mut code = code_unit(text, at + 2)?;
    let mut length = 6;
    if code & 0xF800 == 0xD800 {
        if code & 0x400 != 0 || text.get(at + 6..at + 8) != Some(b"\\u") {
            return None;
        }
        let low = code_unit(text, at + 8)?;
        if low & 0xFC00 != 0xDC00 {
            return None;
        }
        code = ((code & 0x3FF) << 10 | (low & 0x3FF)) + 0x1_0000;
        length = 12;
    }
    let character = char::from_u32(code)?;
    out.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
    Some(length)
}

/// Whether the input starts with a number that strict JSON forbids: a plus sign, a leading zero, hexadecimal, infinity
/// or NaN.
fn is_lax_number(text: &[u8]) -> bool {
    let text = match text.first() {
        Some(b'+') => return true,
        Some(b'-') => &text[1..],
        _ => text,
    };
    match text.first() {
        Some(b'0') => text.get(1).is_some_and(|byte| byte | 32 == b'x' || byte.is_ascii_digit()),
        Some(&byte) if byte <= b'9' => false,
        _ => text.len() >= 3 && (text[..3].eq_ignore_ascii_case(b"inf") || text[..3].eq_ignore_ascii_case(b"nan")),
    }
}

impl Reader {
    fn next(&mut self, machine: &Machine) -> Token {
        let text = machine.heap.strings.bytes(self.text);
        while matches!(text.get(self.at), Some(b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
        self.start = self.at;
        let first = text.get(self.at).copied().unwrap_or(0);
        let rest = &text[self.at.min(text.len())..];
        match first {
            0 => return Token::Mark(0),
            b'{' | b'}' | b'[' | b']' | b':' | b',' => {
                self.at += 1;
                return Token::Mark(first);
            }
            b'"' => return self.string(&machine.heap, text),
            b'-' | b'0'..=b'9' => {
                if !self.lenient && is_lax_number(rest) {
                    return Token::Error(b"invalid number");
                }
                return self.number(rest);
            }
            _ => {}
        }
        for (word, value) in [(&b"true"[..], Value::TRUE), (b"false", Value::FALSE), (b"null", Value::NULL)] {
            if rest.starts_with(word) {
                self.at += word.len();
                return Token::Value(value);
            }
        }
        if self.lenient && matches!(first, b'i' | b'I' | b'n' | b'N' | b'+') && is_lax_number(rest) {
            return self.number(rest);
        }
        Token::Error(b"invalid token")
    }

    fn number(&mut self, rest: &[u8]) -> Token {
        match number::read_start(rest) {
            Some((number, length)) => {
                self.at += length;
                Token::Value(Value::number(number))
            }
            None => Token::Error(b"invalid number"),
        }
    }

    fn string(&mut self, heap: &Heap, text: &[u8]) -> Token {
        let mut out = Vec::new();
        self.at += 1;
        loop {
            let plain = text[self.at..].iter().take_while(|byte| !matches!(byte, b'"' | b'\\' | 0)).count();
            if heap.append(&mut out, &text[self.at..self.at + plain]).is_err() {
                return Token::OutOfMemory;
            }
            self.at += plain;
            let error: &[u8] = match text.get(self.at) {
                Some(b'"') => {
                    self.at += 1;
                    return Token::Text(out);
                }
                Some(b'\\') => {
                    let byte = match text.get(self.at + 1) {
                        Some(&byte @ (b'"' | b'\\' | b'/')) => byte,
                        Some(b'b') => 8,
                        Some(b't') => b'\t',
                        Some(b'n') => b'\n',
                        Some(b'f') => 12,
                        Some(b'r') => b'\r',
                        Some(b'u') => match unescape(text, self.at, &mut out) {
                            Some(length) => {
                                self.at += length;
                                continue;
                            }
                            None => {
                                self.start = self.at;
                                return Token::Error(b"invalid unicode escape code");
                            }
                        },
                        _ => {
                            self.start = self.at;
                            return Token::Error(b"invalid escape code");
                        }
                    };
                    out.push(byte);
                    self.at += 2;
                    continue;
                }
                _ => b"unexpected end of string",
            };
            self.start = self.at;
            return Token::Error(error);
        }
    }

    #[cold]
    fn fail<T>(&self, machine: &mut Machine, expected: &[u8], found: &Token) -> Result<T> {
        let found: &[u8] = match found {
            Token::OutOfMemory => return Err(Fault::Memory),
            Token::Error(error) => error,
            Token::Text(_) => b"T_STRING",
            Token::Value(value) if value.is_number() => b"T_NUMBER",
            Token::Value(Value::NULL) => b"T_NULL",
            Token::Value(_) => b"T_BOOLEAN",
            Token::Mark(b'{') => b"T_OBJ_BEGIN",
            Token::Mark(b'}') => b"T_OBJ_END",
            Token::Mark(b'[') => b"T_ARR_BEGIN",
            Token::Mark(b']') => b"T_ARR_END",
            Token::Mark(b':') => b"T_COLON",
            Token::Mark(b',') => b"T_COMMA",
            Token::Mark(_) => b"T_END",
        };
        let mut text = [b"Expected ", expected, b" but found ", found, b" at character "].concat();
        crate::bytes::number::push_i64(&mut text, self.start as i64 + 1);
        machine.fail(&text)
    }
}

/// An array or object that is being decoded.
struct Container {
    table: Value,
    /// The number of items in an array so far, or `None` for an object.
    items: Option<u32>,
    key: Value,
}

/// Marks a table as an array by giving it its own read-only metatable, as Redis does.
fn mark_as_array(heap: &mut Heap, table: Value) -> Result<()> {
    let (meta, name) = (Value::table(heap.new_table(0, 1)?), heap.string(ARRAY_MARK)?);
    heap.set(meta, name, Value::TRUE)?;
    heap.table_mut(meta).readonly = true;
    heap.table_mut(table).meta = meta.place();
    Ok(())
}

fn decode(machine: &mut Machine, arguments: Arguments) -> Result<Next> {
    if arguments.count != 1 {
        return machine.bad_argument(1, b"expected 1 argument");
    }
    let settings = settings(machine, arguments);
    let text = machine.string_argument(arguments, 1)?;
    if let [0, _, ..] | [_, 0, ..] = machine.heap.strings.bytes(text) {
        return machine.fail(b"JSON parser does not support UTF-16 or UTF-32");
    }
    machine.heap.work(machine.heap.strings.bytes(text).len() / 4)?;
    let lenient = setting(machine, settings, Setting::DecodeInvalid) != 0;
    let max = setting(machine, settings, Setting::DecodeDepth);
    let marks_arrays = setting(machine, settings, Setting::MarkArrays) != 0;
    let mut reader = Reader { text, at: 0, start: 0, lenient };
    let mut open: Vec<Container> = Vec::new();
    let mut stack_slots = 0;
    let mut token = reader.next(machine);
    let result = 'values: loop {
        machine.heap.work(1)?;
        let mut value = match token {
            Token::Value(value) => value,
            Token::Text(bytes) => machine.heap.own_string(bytes)?,
            Token::Mark(mark @ (b'{' | b'[')) => {
                let is_list = mark == b'[';
                stack_slots += if is_list { 1 } else { 2 };
                if open.len() as i64 >= max as i64 || stack_slots + 1 > MAX_STACK_SLOTS {
                    let mut text = b"Found too many nested data structures (".to_vec();
                    crate::bytes::number::push_i64(&mut text, open.len() as i64 + 1);
                    text.extend_from_slice(b") at character ");
                    crate::bytes::number::push_i64(&mut text, reader.at as i64);
                    return machine.fail(&text);
                }
                let table = Value::table(machine.heap.new_table(0, 0)?);
                if is_list && marks_arrays {
                    mark_as_array(&mut machine.heap, table)?;
                }
                token = reader.next(machine);
                if !matches!(token, Token::Mark(end) if end == mark + 2) {
                    machine.heap.reserve(&mut open, 1)?;
                    open.push(Container { table, items: is_list.then_some(0), key: Value::NIL });
                    if !is_list {
                        token = key(machine, &mut reader, &mut open, token)?;
                    }
                    continue;
                }
                stack_slots -= if is_list { 1 } else { 2 };
                table
            }
            _ => return reader.fail(machine, b"value", &token),
        };
        // Store the value in the innermost table. If that table ends, store it in its parent, and so on.
        loop {
            let Some(top) = open.last_mut() else { break 'values value };
            let is_list = top.items.is_some();
            let key_of = match &mut top.items {
                Some(items) => {
                    *items += 1;
                    Value::calculated(*items as f64)
                }
                None => top.key,
            };
            machine.heap.set(top.table, key_of, value)?;
            token = reader.next(machine);
            match token {
                Token::Mark(b',') => {
                    token = reader.next(machine);
                    if !is_list {
                        token = key(machine, &mut reader, &mut open, token)?;
                    }
                    break;
                }
                Token::Mark(b']') if is_list => stack_slots -= 1,
                Token::Mark(b'}') if !is_list => stack_slots -= 2,
                _ => {
                    let expected: &[u8] = if is_list { b"comma or array end" } else { b"comma or object end" };
                    return reader.fail(machine, expected, &token);
                }
            }
            value = top.table;
            open.pop();
        }
    };
    let end = reader.next(machine);
    if !matches!(end, Token::Mark(0)) {
        return reader.fail(machine, b"the end", &end);
    }
    machine.return_value(arguments, result)
}

/// Parses an object key and its colon, and returns the next token.
fn key(machine: &mut Machine, reader: &mut Reader, open: &mut [Container], token: Token) -> Result<Token> {
    let Token::Text(bytes) = token else { return reader.fail(machine, b"object key string", &token) };
    let key = machine.heap.own_string(bytes)?;
    if let Some(top) = open.last_mut() {
        top.key = key;
    }
    let colon = reader.next(machine);
    if !matches!(colon, Token::Mark(b':')) {
        return reader.fail(machine, b"colon", &colon);
    }
    Ok(reader.next(machine))
}
