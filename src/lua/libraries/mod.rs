//! The libraries that scripts can call, one per file. This file holds the shared parts: argument checks, their error
//! messages, and the continuations of suspended natives.

mod base;
mod bits;
mod coroutines;
mod format;
mod json;
mod math;
mod msgpack;
mod pattern;
mod strings;
mod structs;
mod tables;

use super::call::{Arguments, Next};
use super::heap::Fault;
use super::machine::Machine;
use super::value::Value;

/// The implementation of a native function.
pub(crate) type Run = fn(&mut Machine, Arguments) -> Result<Next, Fault>;

/// A native function and the values that it keeps between calls.
#[derive(Clone, Copy)]
pub(crate) struct Native {
    pub run: Run,
    pub data: [Value; 3],
}

impl Default for Native {
    fn default() -> Self {
        Native { run: nothing, data: [Value::NIL; 3] }
    }
}

fn nothing(_: &mut Machine, _: Arguments) -> Result<Next, Fault> {
    Ok(Next::Values(0))
}

/// The continuation of a suspended native.
#[derive(Default)]
pub(crate) enum Task {
    #[default]
    None,
    /// Return the delivered values as the native's results.
    Wait,
    /// Continue concatenating this stack range. The metamethod's result goes into the second to last slot.
    Concat(u32, u32),
    /// `pcall`, with the C call depth at which it was called.
    Protected(u32),
    /// `xpcall`, with the C call depth and the error handler.
    Handled(u32, Value),
    /// The error handler of `xpcall` is running.
    Handler,
    /// `coroutine.resume`, or a function returned by `coroutine.wrap`.
    Resumed {
        wrapped: bool,
        failed: bool,
    },
    /// `table.foreach`, or `table.foreachi` if the flag is set, with the current key.
    ForEach(Value, bool),
    /// `load`, with the source so far, whether the reader has already signalled the end, and the C call depth.
    Load(Vec<u8>, bool, u32),
    Sort(Box<tables::Sort>),
    /// `table.insert`, with the index at which to continue shifting items.
    Insert(i32),
    Search(Box<strings::Search>),
}

impl Task {
    /// Whether Lua 5.1 has no frame for this task, so that it does not count as a stack level.
    pub fn is_hidden(&self) -> bool {
        matches!(self, Task::Concat(..) | Task::Handler)
    }

    /// Bytes of the buffers that the task holds while it is suspended.
    pub fn size(&self) -> usize {
        match self {
            Task::Load(source, ..) => source.capacity(),
            Task::Search(search) => search.size(),
            _ => 0,
        }
    }

    /// The values that it holds outside the stack, for the garbage collector.
    pub fn values(&self) -> [Value; 3] {
        match self {
            Task::Handled(_, value) | Task::ForEach(value, _) => [*value, Value::NIL, Value::NIL],
            Task::Sort(sort) => sort.values(),
            Task::Search(search) => search.values(),
            _ => [Value::NIL; 3],
        }
    }
}

/// Continues a suspended native with the delivered values.
pub(super) fn step(machine: &mut Machine, arguments: Arguments, task: Task) -> Result<Next, Fault> {
    let (start, count) = machine.delivered;
    match task {
        Task::None => Ok(Next::Values(0)),
        Task::Wait => Ok(Next::Values(count)),
        Task::Concat(first, last) => {
            machine.in_native = false;
            let value = if count > 0 { machine.thread.stack[start as usize] } else { Value::NIL };
            machine.thread.stack[last as usize - 1] = value;
            match machine.concat(first, last - 1)? {
                Some(value) => {
                    // Completing this frame decrements the depth, which was not incremented for it.
                    machine.thread.depth += 1;
                    machine.return_value(arguments, value)
                }
                None => Ok(Next::Settled),
            }
        }
        Task::Protected(_) | Task::Handled(..) => {
            let function = arguments.function as usize;
            machine.thread.stack[function] = Value::TRUE;
            machine.thread.stack.copy_within(start as usize..(start + count) as usize, function + 1);
            Ok(Next::Values(count + 1))
        }
        Task::Handler => {
            let error = if count > 0 { machine.thread.stack[start as usize] } else { Value::NIL };
            machine.handled(error)?;
            Ok(Next::Settled)
        }
        Task::Resumed { wrapped, failed } => coroutines::resumed(machine, arguments, wrapped, failed),
        Task::ForEach(key, only_items) => tables::called(machine, arguments, key, only_items),
        Task::Load(source, at_end, _) => base::load_piece(machine, arguments, source, at_end),
        Task::Sort(sort) => tables::resume_sort(machine, arguments, sort),
        Task::Insert(end) => tables::resume_insert(machine, arguments, end),
        Task::Search(search) => strings::resume_search(machine, arguments, search),
    }
}

/// The values that `pcall` returns after `false` for the current error. Redis raises tables, but older scripts expect a
/// string, so a string or number in the `err` field replaces the table. Any other `err` value is returned after the
/// table.
pub(super) fn caught(machine: &mut Machine) -> Result<(Value, Option<Value>), Fault> {
    if std::mem::take(&mut machine.double_fault) {
        return Ok((machine.heap.string(b"error in error handling")?, None));
    }
    if !machine.error.is_table() || machine.plain_errors {
        return Ok((machine.error, None));
    }
    let text = machine.field(machine.error, b"err");
    if text.is_string() || text.is_number() {
        return Ok((text, None));
    }
    Ok((machine.error, Some(text)))
}

/// The native behind every host function.
pub(super) fn call_host(machine: &mut Machine, arguments: Arguments) -> Result<Next, Fault> {
    let native = machine.thread.stack[arguments.function as usize];
    let number = machine.heap.natives.slots[native.place() as usize].data[0].raw_number();
    Ok(Next::Host(number as u32))
}

/// The `__index` of protected globals.
pub(super) fn refuse_unknown(machine: &mut Machine, arguments: Arguments) -> Result<Next, Fault> {
    if arguments.count != 2 {
        return machine.fail(b"Wrong number of arguments to luaProtectedTableError");
    }
    let mut name = Vec::new();
    if !machine.heap.append_value(&mut name, machine.argument(arguments, 2))? {
        return machine.fail(b"Second argument to luaProtectedTableError must be a string or number");
    }
    let mut text = b"Script attempted to access nonexistent global variable '".to_vec();
    text.extend_from_slice(crate::bytes::c_text(super::excerpt(&name)));
    text.push(b'\'');
    machine.fail(&text)
}

/// Installs the libraries in a new machine.
pub(super) fn open(machine: &mut Machine) -> Result<(), Fault> {
    for name in super::operations::EVENTS {
        let name = machine.heap.string(name)?;
        machine.events.push(name);
    }
    machine.argument_names = [machine.heap.string(b"KEYS")?, machine.heap.string(b"ARGV")?];
    machine.globals = Value::table(machine.heap.new_table(0, 0)?);
    base::open(machine)?;
    tables::open(machine)?;
    strings::open(machine)?;
    math::open(machine)?;
    coroutines::open(machine)?;
    json::open(machine)?;
    structs::open(machine)?;
    msgpack::open(machine)?;
    bits::open(machine)?;
    machine.collect();
    Ok(())
}

/// Converts a number to an integer as a C cast does on x86: NaN and out-of-range values become `i64::MIN`.
pub(crate) fn integer(number: f64) -> i64 {
    const END: f64 = 9_223_372_036_854_775_808.0;
    if (-END..END).contains(&number) { number as i64 } else { i64::MIN }
}

impl Machine {
    /// Registers functions in `table`.
    fn register(&mut self, table: Value, functions: &[(&[u8], Run)]) -> Result<(), Fault> {
        for &(name, run) in functions {
            let name = self.heap.string(name)?;
            let function = self.heap.new_native(Native { run, data: [Value::NIL; 3] })?;
            self.heap.set(table, name, function)?;
        }
        Ok(())
    }

    /// Creates a library table and stores it in the global `name`.
    fn library(&mut self, name: &[u8], functions: &[(&[u8], Run)]) -> Result<Value, Fault> {
        let table = Value::table(self.heap.new_table(0, functions.len())?);
        self.register(table, functions)?;
        let name = self.heap.string(name)?;
        self.heap.set(self.globals, name, table)?;
        Ok(table)
    }

    /// Returns one value.
    #[inline]
    pub(crate) fn return_value(&mut self, arguments: Arguments, value: Value) -> Result<Next, Fault> {
        self.thread.stack[arguments.function as usize] = value;
        Ok(Next::Values(1))
    }

    #[inline]
    fn return_number(&mut self, arguments: Arguments, number: f64) -> Result<Next, Fault> {
        self.return_value(arguments, Value::calculated(number))
    }

    fn return_string(&mut self, arguments: Arguments, bytes: Vec<u8>) -> Result<Next, Fault> {
        let value = self.heap.own_string(bytes)?;
        self.return_value(arguments, value)
    }

    /// Returns several values.
    fn return_values(&mut self, arguments: Arguments, values: &[Value]) -> Result<Next, Fault> {
        let start = arguments.function as usize;
        self.ensure(start + values.len() + super::machine::MARGIN)?;
        self.thread.stack[start..start + values.len()].copy_from_slice(values);
        Ok(Next::Values(values.len() as u32))
    }

    /// The argument at a one-based position, or `nil` if it is missing.
    #[inline]
    pub(crate) fn argument(&self, arguments: Arguments, number: u32) -> Value {
        if number <= arguments.count { self.thread.stack[(arguments.function + number) as usize] } else { Value::NIL }
    }

    /// Raises "bad argument #1 to 'name' (…)".
    #[inline]
    pub(crate) fn bad_argument<T>(&mut self, number: u32, why: &[u8]) -> Result<T, Fault> {
        Err(self.wrong_argument(number, why))
    }

    #[cold]
    #[inline(never)]
    fn wrong_argument(&mut self, mut number: u32, why: &[u8]) -> Fault {
        let (role, name) = self.called_as().unwrap_or((b"", b"?".to_vec()));
        let mut text = Vec::new();
        if role == b"method" {
            number -= 1;
        }
        if role == b"method" && number == 0 {
            text.extend_from_slice(b"calling '");
            text.extend_from_slice(&name);
            text.extend_from_slice(b"' on bad self (");
        } else {
            text.extend_from_slice(b"bad argument #");
            crate::bytes::number::push_i64(&mut text, number as i64);
            text.extend_from_slice(b" to '");
            text.extend_from_slice(&name);
            text.extend_from_slice(b"' (");
        }
        text.extend_from_slice(why);
        text.push(b')');
        self.raised(&text, true)
    }

    /// Raises "string expected, got nil" and the like.
    #[inline]
    pub(crate) fn bad_type<T>(&mut self, arguments: Arguments, number: u32, expected: &[u8]) -> Result<T, Fault> {
        Err(self.unexpected_type(arguments, number, expected))
    }

    #[cold]
    #[inline(never)]
    fn unexpected_type(&mut self, arguments: Arguments, number: u32, expected: &[u8]) -> Fault {
        let got = if number > arguments.count { b"no value" } else { self.argument(arguments, number).kind().name() };
        let mut text = expected.to_vec();
        text.extend_from_slice(b" expected, got ");
        text.extend_from_slice(got);
        self.wrong_argument(number, &text)
    }

    /// A required argument of any type.
    fn any(&mut self, arguments: Arguments, number: u32) -> Result<Value, Fault> {
        if number > arguments.count {
            return self.bad_argument(number, b"value expected");
        }
        Ok(self.argument(arguments, number))
    }

    /// An argument that must be a table.
    fn table_argument(&mut self, arguments: Arguments, number: u32) -> Result<Value, Fault> {
        let value = self.argument(arguments, number);
        if !value.is_table() {
            return self.bad_type(arguments, number, b"table");
        }
        Ok(value)
    }

    /// An argument that must be a function.
    fn function_argument(&mut self, arguments: Arguments, number: u32) -> Result<Value, Fault> {
        let value = self.argument(arguments, number);
        if !value.is_function() {
            return self.bad_type(arguments, number, b"function");
        }
        Ok(value)
    }

    /// An argument that must be a number or a numeric string.
    #[inline(never)]
    fn number_argument(&mut self, arguments: Arguments, number: u32) -> Result<f64, Fault> {
        let value = self.argument(arguments, number);
        if value.is_long() {
            self.heap.work(0)?;
        }
        match self.to_number(value) {
            Some(number) => Ok(number),
            None => self.bad_type(arguments, number, b"number"),
        }
    }

    fn integer_argument(&mut self, arguments: Arguments, number: u32) -> Result<i64, Fault> {
        Ok(integer(self.number_argument(arguments, number)?))
    }

    /// An integer argument, or `default` if it is missing or `nil`.
    fn optional_integer(&mut self, arguments: Arguments, number: u32, default: i64) -> Result<i64, Fault> {
        if self.argument(arguments, number).is_nil() {
            return Ok(default);
        }
        self.integer_argument(arguments, number)
    }

    /// A string argument. A number is converted to a string in place.
    #[inline(never)]
    fn string_argument(&mut self, arguments: Arguments, number: u32) -> Result<Value, Fault> {
        let value = self.argument(arguments, number);
        if value.is_string() {
            return Ok(value);
        }
        if !value.is_number() {
            return self.bad_type(arguments, number, b"string");
        }
        let mut text = Vec::new();
        self.push_text(&mut text, value);
        let text = self.heap.string(&text)?;
        self.thread.stack[(arguments.function + number) as usize] = text;
        Ok(text)
    }
}
