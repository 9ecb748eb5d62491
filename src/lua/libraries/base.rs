//! The base library: global functions such as `pcall`, `pairs` and `tostring`.

use super::{Native, Task};
use crate::lua::call::{Arguments, Next};
use crate::lua::excerpt;
use crate::lua::heap::{Fault, Proxy};
use crate::lua::machine::Machine;
use crate::lua::operations::Event;
use crate::lua::table::NONE;
use crate::lua::value::Value;

type Result = std::result::Result<Next, Fault>;

pub(super) fn open(machine: &mut Machine) -> std::result::Result<(), Fault> {
    let globals = machine.globals;
    machine.register(
        globals,
        &[
            (b"assert", assert),
            (b"collectgarbage", collectgarbage),
            (b"error", error),
            (b"gcinfo", gcinfo),
            (b"getfenv", getfenv),
            (b"getmetatable", getmetatable),
            (b"ipairs", ipairs),
            (b"load", load),
            (b"loadstring", loadstring),
            (b"newproxy", newproxy),
            (b"next", next),
            (b"pairs", pairs),
            (b"pcall", pcall),
            (b"rawequal", rawequal),
            (b"rawget", rawget),
            (b"rawset", rawset),
            (b"select", select),
            (b"setfenv", setfenv),
            (b"setmetatable", setmetatable),
            (b"tonumber", tonumber),
            (b"tostring", tostring),
            (b"type", kind),
            (b"unpack", unpack),
            (b"xpcall", xpcall),
        ],
    )?;
    machine.next_function = machine.field(globals, b"next");
    machine.index_function = machine.heap.new_native(Native { run: next_item, ..Native::default() })?;
    let version = machine.heap.string(b"Lua 5.1")?;
    for (name, value) in [(&b"_G"[..], globals), (b"_VERSION", version)] {
        let name = machine.heap.string(name)?;
        machine.heap.set(globals, name, value)?;
    }
    Ok(())
}

fn assert(machine: &mut Machine, arguments: Arguments) -> Result {
    if machine.any(arguments, 1)?.is_true() {
        machine.thread.stack.copy_within(
            arguments.function as usize + 1..(arguments.function + arguments.count) as usize + 1,
            arguments.function as usize,
        );
        return Ok(Next::Values(arguments.count));
    }
    if machine.argument(arguments, 2).is_nil() {
        return machine.fail(b"assertion failed!");
    }
    let message = machine.string_argument(arguments, 2)?;
    let message = machine.heap.copy(crate::bytes::c_text(machine.heap.strings.bytes(message)))?;
    machine.fail(&message)
}

fn collectgarbage(machine: &mut Machine, arguments: Arguments) -> Result {
    let option = match machine.argument(arguments, 1) {
        value if value.is_nil() => b"collect".to_vec(),
        _ => {
            let option = machine.string_argument(arguments, 1)?;
            excerpt(machine.heap.strings.bytes(option)).to_vec()
        }
    };
    machine.optional_integer(arguments, 2, 0)?;
    let result = match &option[..] {
        b"collect" | b"step" => {
            // The collection runs at the next instruction that checks the threshold.
            machine.heap.threshold.set(0);
            if option == b"step" {
                return machine.return_value(arguments, Value::TRUE);
            }
            0.0
        }
        b"count" => machine.heap.used as f64 / 1024.0,
        b"stop" | b"restart" => 0.0,
        b"setpause" | b"setstepmul" => 200.0,
        _ => {
            let text = [b"invalid option '", crate::bytes::c_text(&option), b"'"].concat();
            return machine.bad_argument(1, &text);
        }
    };
    machine.return_number(arguments, result)
}

fn gcinfo(machine: &mut Machine, arguments: Arguments) -> Result {
    machine.return_number(arguments, (machine.heap.used >> 10) as f64)
}

fn error(machine: &mut Machine, arguments: Arguments) -> Result {
    let level = machine.optional_integer(arguments, 2, 1)? as i32;
    let mut value = machine.argument(arguments, 1);
    if (value.is_string() || value.is_number()) && level > 0 {
        let mut text = machine.position(level as u32);
        machine.heap.append_value(&mut text, value)?;
        value = machine.heap.own_string(text)?;
    }
    machine.error = value;
    Err(Fault::Raised)
}

/// Resolves the first argument of `getfenv` or `setfenv`: a function or a stack level. Returns `nil` for level 0.
fn function_at(machine: &mut Machine, arguments: Arguments, is_optional: bool) -> std::result::Result<Value, Fault> {
    let value = machine.argument(arguments, 1);
    if value.is_function() {
        return Ok(value);
    }
    let level = match is_optional {
        true => machine.optional_integer(arguments, 1, 1)?,
        false => machine.integer_argument(arguments, 1)?,
    } as i32;
    if level < 0 {
        return machine.bad_argument(1, b"level must be non-negative");
    }
    if level == 0 {
        return Ok(Value::NIL);
    }
    match machine.level(level as u32) {
        None => machine.bad_argument(1, b"invalid level"),
        Some(None) => {
            let mut text = b"no function environment for tail call at level ".to_vec();
            crate::bytes::number::push_i64(&mut text, level as i64);
            machine.fail(&text)
        }
        Some(Some(frame)) => Ok(machine.thread.stack[machine.thread.frames[frame].function as usize]),
    }
}

fn getfenv(machine: &mut Machine, arguments: Arguments) -> Result {
    let function = function_at(machine, arguments, true)?;
    let environment = if function.is_closure() {
        Value::table(machine.heap.closures.slots[function.place() as usize].environment)
    } else if function.is_nil() {
        Value::table(machine.thread.environment)
    } else {
        machine.globals
    };
    machine.return_value(arguments, environment)
}

fn setfenv(machine: &mut Machine, arguments: Arguments) -> Result {
    let environment = machine.table_argument(arguments, 2)?;
    let is_zero = machine.argument(arguments, 1).as_number() == Some(0.0);
    let function = function_at(machine, arguments, false)?;
    if is_zero {
        machine.thread.environment = environment.place();
        return Ok(Next::Values(0));
    }
    if !function.is_closure() {
        return machine.fail(b"'setfenv' cannot change environment of given object");
    }
    machine.heap.closures.slots[function.place() as usize].environment = environment.place();
    machine.return_value(arguments, function)
}

fn getmetatable(machine: &mut Machine, arguments: Arguments) -> Result {
    let value = machine.any(arguments, 1)?;
    let meta = match machine.metatable(value) {
        NONE => Value::NIL,
        meta => match machine.metamethod(value, Event::Metatable) {
            shown if shown.is_nil() => Value::table(meta),
            shown => shown,
        },
    };
    machine.return_value(arguments, meta)
}

fn setmetatable(machine: &mut Machine, arguments: Arguments) -> Result {
    let table = machine.table_argument(arguments, 1)?;
    let meta = machine.argument(arguments, 2);
    if arguments.count < 2 || !(meta.is_nil() || meta.is_table()) {
        return machine.bad_argument(2, b"nil or table expected");
    }
    if !machine.metamethod(table, Event::Metatable).is_nil() {
        return machine.fail(b"cannot change a protected metatable");
    }
    if machine.heap.table(table).readonly {
        return machine.fault(b"Attempt to modify a readonly table");
    }
    machine.heap.table_mut(table).meta = if meta.is_nil() { NONE } else { meta.place() };
    machine.return_value(arguments, table)
}

fn next(machine: &mut Machine, arguments: Arguments) -> Result {
    let table = machine.table_argument(arguments, 1)?;
    let key = machine.argument(arguments, 2);
    let table = machine.heap.table(table);
    let Some(position) = table.position(&machine.heap.strings, key) else {
        return machine.fault(b"invalid key to 'next'");
    };
    match table.entry(position) {
        Some((key, value, _)) => machine.return_values(arguments, &[key, value]),
        None => machine.return_value(arguments, Value::NIL),
    }
}

fn pairs(machine: &mut Machine, arguments: Arguments) -> Result {
    let table = machine.table_argument(arguments, 1)?;
    machine.return_values(arguments, &[machine.next_function, table, Value::NIL])
}

fn ipairs(machine: &mut Machine, arguments: Arguments) -> Result {
    let table = machine.table_argument(arguments, 1)?;
    machine.return_values(arguments, &[machine.index_function, table, Value::calculated(0.0)])
}

fn next_item(machine: &mut Machine, arguments: Arguments) -> Result {
    let index = (machine.integer_argument(arguments, 2)? as i32).wrapping_add(1);
    let table = machine.table_argument(arguments, 1)?;
    let index = Value::calculated(index as f64);
    match machine.heap.get(table, index) {
        value if value.is_nil() => Ok(Next::Values(0)),
        value => machine.return_values(arguments, &[index, value]),
    }
}

fn rawequal(machine: &mut Machine, arguments: Arguments) -> Result {
    let (a, b) = (machine.any(arguments, 1)?, machine.any(arguments, 2)?);
    let same = machine.heap.strings.same(a, b);
    machine.return_value(arguments, Value::boolean(same))
}

fn rawget(machine: &mut Machine, arguments: Arguments) -> Result {
    let table = machine.table_argument(arguments, 1)?;
    let key = machine.any(arguments, 2)?;
    let value = machine.heap.get(table, key);
    machine.return_value(arguments, value)
}

fn rawset(machine: &mut Machine, arguments: Arguments) -> Result {
    let table = machine.table_argument(arguments, 1)?;
    let key = machine.any(arguments, 2)?;
    let value = machine.any(arguments, 3)?;
    machine.raw_set(table, key, value)?;
    machine.return_value(arguments, table)
}

fn select(machine: &mut Machine, arguments: Arguments) -> Result {
    let first = machine.argument(arguments, 1);
    if first.is_string() && machine.heap.strings.bytes(first).first() == Some(&b'#') {
        return machine.return_number(arguments, arguments.count as f64 - 1.0);
    }
    let mut from = machine.integer_argument(arguments, 1)? as i32 as i64;
    let count = arguments.count as i64;
    if from < 0 {
        from += count;
    } else if from > count {
        from = count;
    }
    if from < 1 {
        return machine.bad_argument(1, b"index out of range");
    }
    let function = arguments.function as usize;
    machine.thread.stack.copy_within(function + 1 + from as usize..function + 1 + count as usize, function);
    Ok(Next::Values((count - from) as u32))
}

fn tonumber(machine: &mut Machine, arguments: Arguments) -> Result {
    let base = if arguments.count < 2 { 10 } else { machine.optional_integer(arguments, 2, 10)? as i32 };
    if base == 10 {
        let value = machine.any(arguments, 1)?;
        let number = machine.to_number(value);
        return machine.return_value(arguments, number.map_or(Value::NIL, Value::number));
    }
    let text = machine.string_argument(arguments, 1)?;
    if !(2..=36).contains(&base) {
        return machine.bad_argument(2, b"base out of range");
    }
    machine.heap.work(machine.heap.strings.bytes(text).len())?;
    let number = in_base(machine.heap.strings.bytes(text), base as u32);
    machine.return_value(arguments, number.map_or(Value::NIL, Value::number))
}

/// Parses like C's `strtoul`: accepts a sign and `0x` in base 16, and saturates on overflow. Allows trailing
/// whitespace.
fn in_base(text: &[u8], base: u32) -> Option<f64> {
    let space = |byte: &u8| matches!(byte, b' ' | 9..=13);
    let mut text = crate::bytes::c_text(text);
    let start = text.iter().position(|byte| !space(byte))?;
    text = &text[start..];
    let negative = text[0] == b'-';
    if matches!(text[0], b'-' | b'+') {
        text = &text[1..];
    }
    let digit = |byte: u8| (byte as char).to_digit(36).filter(|&digit| digit < base);
    if base == 16 && text.len() > 2 && text[..2].eq_ignore_ascii_case(b"0x") && digit(text[2]).is_some() {
        text = &text[2..];
    }
    let count = text.iter().take_while(|&&byte| digit(byte).is_some()).count();
    if count == 0 || !text[count..].iter().all(space) {
        return None;
    }
    let mut value = Some(0u64);
    for &byte in &text[..count] {
        let digit = digit(byte).unwrap_or(0) as u64;
        value = value.and_then(|value| value.checked_mul(base as u64)?.checked_add(digit));
    }
    Some(match value {
        None => u64::MAX as f64,
        Some(value) if negative => value.wrapping_neg() as f64,
        Some(value) => value as f64,
    })
}

fn tostring(machine: &mut Machine, arguments: Arguments) -> Result {
    let value = machine.any(arguments, 1)?;
    let handler = machine.metamethod(value, Event::ToString);
    if !handler.is_nil() {
        machine.next_task = Task::Wait;
        let function = arguments.function;
        machine.thread.stack[function as usize] = handler;
        machine.thread.stack[function as usize + 1] = value;
        machine.next_call = (function, 1);
        return Ok(Next::Call);
    }
    if value.is_string() {
        return machine.return_value(arguments, value);
    }
    let mut text = Vec::new();
    machine.push_tostring(&mut text, value);
    machine.return_string(arguments, text)
}

fn kind(machine: &mut Machine, arguments: Arguments) -> Result {
    let name = machine.any(arguments, 1)?.kind().name();
    let name = machine.heap.string(name)?;
    machine.return_value(arguments, name)
}

fn unpack(machine: &mut Machine, arguments: Arguments) -> Result {
    let table = machine.table_argument(arguments, 1)?;
    let first = machine.optional_integer(arguments, 2, 1)? as i32;
    let last = match machine.argument(arguments, 3) {
        value if value.is_nil() => machine.heap.table(table).length() as i32,
        _ => machine.integer_argument(arguments, 3)? as i32,
    };
    if first > last {
        return Ok(Next::Values(0));
    }
    let count = last.wrapping_sub(first).wrapping_add(1);
    if count <= 0 || !machine.fits_stack_limit(arguments, count as usize) {
        return machine.fail(b"too many results to unpack");
    }
    let start = arguments.function as usize;
    machine.ensure(start + count as usize + crate::lua::machine::MARGIN)?;
    machine.heap.steps -= count as i64 / 4;
    for at in 0..count {
        let key = Value::calculated((first + at) as f64);
        machine.thread.stack[start + at as usize] = machine.heap.get(table, key);
    }
    Ok(Next::Values(count as u32))
}

fn newproxy(machine: &mut Machine, arguments: Arguments) -> Result {
    let like = machine.argument(arguments, 1);
    let meta = if !like.is_true() {
        NONE
    } else if like == Value::TRUE {
        machine.heap.new_table(0, 0)?
    } else if like.is_proxy() && machine.metatable(like) != NONE {
        machine.metatable(like)
    } else {
        return machine.bad_argument(1, b"boolean or proxy expected");
    };
    machine.heap.take(64)?;
    let proxy = machine.heap.proxies.add(Proxy { meta })?;
    machine.return_value(arguments, Value::proxy(proxy))
}

fn pcall(machine: &mut Machine, arguments: Arguments) -> Result {
    machine.any(arguments, 1)?;
    machine.next_task = Task::Protected(machine.thread.depth);
    machine.next_call = (arguments.function + 1, arguments.count - 1);
    Ok(Next::Call)
}

fn xpcall(machine: &mut Machine, arguments: Arguments) -> Result {
    let handler = machine.any(arguments, 2)?;
    machine.next_task = Task::Handled(machine.thread.depth, handler);
    machine.next_call = (arguments.function + 1, 0);
    Ok(Next::Call)
}

/// Compiles source code for `load` and `loadstring`. Returns the function, or `nil` and an error message.
fn compile(machine: &mut Machine, arguments: Arguments, source: &[u8], chunk: &[u8]) -> Result {
    match machine.compile(source, chunk, machine.thread.depth + 1) {
        Ok(function) => {
            if function.is_closure() {
                // The function inherits the thread's environment.
                machine.heap.closures.slots[function.place() as usize].environment = machine.thread.environment;
            }
            machine.return_value(arguments, function)
        }
        Err(Fault::Raised) => machine.return_values(arguments, &[Value::NIL, machine.error]),
        Err(fault) => Err(fault),
    }
}

fn chunk_name(machine: &mut Machine, arguments: Arguments, default: &[u8]) -> std::result::Result<Vec<u8>, Fault> {
    if machine.argument(arguments, 2).is_nil() {
        return Ok(excerpt(default).to_vec());
    }
    let name = machine.string_argument(arguments, 2)?;
    Ok(crate::bytes::c_text(excerpt(machine.heap.strings.bytes(name))).to_vec())
}

fn loadstring(machine: &mut Machine, arguments: Arguments) -> Result {
    let source = machine.string_argument(arguments, 1)?;
    let source = machine.heap.copy(machine.heap.strings.bytes(source))?;
    let chunk = chunk_name(machine, arguments, crate::bytes::c_text(&source))?;
    compile(machine, arguments, &source, &chunk)
}

fn load(machine: &mut Machine, arguments: Arguments) -> Result {
    chunk_name(machine, arguments, b"")?;
    machine.function_argument(arguments, 1)?;
    read_piece(machine, arguments, Vec::new(), false)
}

/// Calls the reader function of `load` for the next piece of source code.
fn read_piece(machine: &mut Machine, arguments: Arguments, source: Vec<u8>, at_end: bool) -> Result {
    let free = arguments.function + arguments.count + 1;
    machine.thread.stack[free as usize] = machine.argument(arguments, 1);
    machine.next_task = Task::Load(source, at_end, machine.thread.depth);
    machine.next_call = (free, 0);
    Ok(Next::Call)
}

pub(super) fn load_piece(machine: &mut Machine, arguments: Arguments, mut source: Vec<u8>, at_end: bool) -> Result {
    let (start, count) = machine.delivered;
    let piece = if count > 0 { machine.thread.stack[start as usize] } else { Value::NIL };
    let before = source.len();
    if !piece.is_nil() && !machine.retrying(start + count, |machine| machine.heap.append_value(&mut source, piece))? {
        let error = machine.heap.string(b"reader function must return a string")?;
        return machine.return_values(arguments, &[Value::NIL, error]);
    }
    if source.len() > before {
        return read_piece(machine, arguments, source, false);
    }
    if source.is_empty() && !at_end {
        // Lua 5.1 calls the reader twice if the source is empty.
        return read_piece(machine, arguments, source, true);
    }
    let chunk = chunk_name(machine, arguments, b"=(load)")?;
    compile(machine, arguments, &source, &chunk)
}

impl Machine {
    /// Sets a field without metamethods, for natives.
    pub(super) fn raw_set(&mut self, table: Value, key: Value, value: Value) -> std::result::Result<(), Fault> {
        if self.heap.table(table).readonly {
            return self.fault(b"Attempt to modify a readonly table");
        }
        if key.is_nil() {
            return self.fault(b"table index is nil");
        }
        if key.as_number().is_some_and(f64::is_nan) {
            return self.fault(b"table index is NaN");
        }
        self.heap.set(table, key, value)
    }

    /// Whether `count` more values fit within Lua 5.1's limit on the stack size of a C function.
    pub(super) fn fits_stack_limit(&self, arguments: Arguments, count: usize) -> bool {
        count + arguments.count as usize <= 8000
    }

    /// Appends any value as a string, without calling `__tostring`. Addresses are derived from arena indices, so they
    /// are the same on every platform.
    pub(crate) fn push_tostring(&self, out: &mut Vec<u8>, value: Value) {
        if self.push_text(out, value) {
            return;
        }
        match value {
            Value::NIL => out.extend_from_slice(b"nil"),
            Value::TRUE => out.extend_from_slice(b"true"),
            Value::FALSE => out.extend_from_slice(b"false"),
            _ => {
                out.extend_from_slice(value.kind().name());
                out.extend_from_slice(b": ");
                push_address(out, value);
            }
        }
    }
}

/// Writes an object's address in the format of `%p`.
pub(super) fn push_address(out: &mut Vec<u8>, value: Value) {
    if value == Value::NULL {
        return out.extend_from_slice(b"(nil)");
    }
    out.extend_from_slice(b"0x");
    let address = (value.bits() >> 48 & 7) << 44 | 0x5500_0000_0000 | (value.place() as u64) << 5;
    for digit in (0..12).rev() {
        out.push(b"0123456789abcdef"[(address >> (digit * 4) & 15) as usize]);
    }
}
