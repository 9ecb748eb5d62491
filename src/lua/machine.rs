//! The host's interface to the interpreter: load a program, run it in slices of steps, and handle its host function
//! calls.

use super::call::Signal;
use super::clock::Clock;
use super::compiler;
use super::heap::{Fault, Heap};
use super::libraries::{self, Native, Task};
use super::table::{NONE, take_deferred_steps};
use super::thread::{Frame, Status, Thread};
use super::value::{Kind, Value};

/// The number of stack slots that a function's registers can address.
pub(crate) const WINDOW: usize = 256;
/// The number of stack slots that are always available after a native's arguments.
pub(crate) const MARGIN: usize = 64;

/// The largest stack, in values, whose allocation is reused by the next program.
const MAX_REUSED_STACK: usize = 1024;
/// The same for frames, tasks and open upvalues.
const MAX_REUSED_FRAMES: usize = 16;

/// The arena index of the main thread.
pub(crate) const MAIN: u32 = 0;

/// The reason why [`Machine::run`] returned.
#[derive(Debug)]
pub enum Outcome {
    /// The program returned; [`Machine::results`] has its values until the next start.
    Done,
    /// The program ended with an error.
    Failed(Failure),
    /// The step budget is used up. The next [`Machine::run`] resumes the program.
    OutOfSteps,
    /// An operation that cannot be suspended, such as `cjson.encode`, took too many steps. The program has ended.
    Overrun,
    /// The memory limit was reached. The program has ended, even if it was inside `pcall`.
    OutOfMemory,
    /// The program called the host function with this number. Read [`Machine::arguments`], then call
    /// [`Machine::answer`] or [`Machine::raise`] before the next run.
    Call(u32),
}

/// An uncaught error.
#[derive(Debug)]
pub struct Failure {
    /// The error value.
    pub error: Value,
    /// The chunk name and line where it was raised. For a native, the location of its caller.
    pub place: Option<(Vec<u8>, u32)>,
}

impl std::fmt::Debug for Value {
    fn fmt(&self, out: &mut std::fmt::Formatter) -> std::fmt::Result {
        out.write_str(match self.kind() {
            Kind::Nil => "nil",
            Kind::Number => "a number",
            _ => "a value",
        })
    }
}

/// A handle that protects a value from garbage collection until [`Machine::release`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pin(u32);

/// A Lua 5.1 interpreter with the libraries that Redis provides to scripts.
///
/// A [`Value`] that the host holds is valid only until the next [`Machine::run`], unless it is pinned or reachable from
/// a pinned value.
pub struct Machine {
    pub(crate) heap: Heap,
    /// The running thread, moved out of its heap slot `current`.
    pub(crate) thread: Thread,
    pub(crate) current: u32,
    /// The error that is being raised.
    pub(crate) error: Value,
    /// Whether a stack overflowed again during error handling. No `xpcall` handler is called for such an error.
    pub(crate) double_fault: bool,
    /// Where the first unhandled error was raised.
    pub(crate) raised_at: Option<(Vec<u8>, u32)>,
    pub(crate) globals: Value,
    /// The metatable of strings.
    pub(crate) string_meta: u32,
    /// The names of the metamethods, see [`super::operations::Event`].
    pub(crate) events: Vec<Value>,
    /// The strings `KEYS` and `ARGV`.
    pub(crate) argument_names: [Value; 2],
    /// Whether the current native was called by an instruction, so that errors can look up its name.
    pub(crate) called_by_code: bool,
    /// The continuation of a native that is about to be suspended, and the call that it requests: the function's stack
    /// index and the argument count.
    pub(crate) next_task: Task,
    pub(crate) next_call: (u32, u32),
    /// The stack index and count of the values delivered to the topmost suspended native.
    pub(crate) delivered: (u32, u32),
    pub(crate) signal: Signal,
    /// The number of the host function that is being called.
    pub(crate) host_call: Option<u32>,
    /// Whether a native is running. Runtime errors then have no line prefix.
    pub(crate) in_native: bool,
    /// The iterators that `pairs` and `ipairs` return. `for` loops recognize them and iterate without a call.
    pub(crate) next_function: Value,
    pub(crate) index_function: Value,
    pub(crate) random: u64,
    /// Whether `pcall` returns error tables unchanged, as standard Lua does.
    pub(crate) plain_errors: bool,
    clock: Clock,
    /// The total steps granted to all runs. Subtracting the remaining steps gives the number of executed steps.
    granted: i64,
    /// A reusable buffer for concatenating short strings.
    pub(crate) text: Vec<u8>,
    pins: Vec<Value>,
    /// The first unused pin, or [`NONE`]. Each unused pin holds the index of the next as a number.
    free_pin: u32,
    results: (u32, u32),
    pub(crate) epoch: u32,
}

impl Machine {
    /// Creates a machine with a memory limit of `limit` bytes (at least 1 MiB), the libraries, and writable globals.
    pub fn new(limit: usize) -> Machine {
        let mut machine = Machine {
            heap: Heap::new(limit.max(1 << 20)),
            thread: Thread::default(),
            current: 0,
            error: Value::NIL,
            double_fault: false,
            raised_at: None,
            globals: Value::NIL,
            string_meta: NONE,
            events: Vec::new(),
            argument_names: [Value::NIL; 2],
            called_by_code: false,
            next_task: Task::None,
            next_call: (0, 0),
            delivered: (0, 0),
            signal: Signal::None,
            host_call: None,
            in_native: false,
            next_function: Value::NIL,
            index_function: Value::NIL,
            random: 0x330E,
            plain_errors: false,
            clock: Clock::default(),
            granted: 0,
            text: Vec::new(),
            pins: Vec::new(),
            free_pin: NONE,
            results: (0, 0),
            epoch: 0,
        };
        let _ = machine.heap.threads.add(Thread::default());
        machine.thread.depth = 1;
        // This cannot fail: the limit is at least 1 MiB, which is enough for the libraries.
        let _ = libraries::open(&mut machine);
        machine
    }

    /// Sets the source of the instance's memory usage, so that programs are stopped before the instance runs out.
    pub fn set_memory_source(&mut self, source: Option<fn() -> crate::memory::Usage>) {
        self.heap.host_usage = source;
    }

    /// Ends the current program and compiles `source`. Errors name it `chunk`, as in `user_script:1: …`. The error is a
    /// string, or `nil` if a resource limit was reached. May collect garbage.
    pub fn load(&mut self, source: &[u8], chunk: &[u8]) -> Result<Value, Value> {
        self.stop();
        match self.retrying(0, |machine| machine.compile(source, chunk, machine.thread.depth)) {
            Ok(function) => Ok(function),
            Err(Fault::Raised) => Err(self.error),
            Err(_) => {
                self.collect_garbage();
                Err(Value::NIL)
            }
        }
    }

    pub(crate) fn compile(&mut self, source: &[u8], chunk: &[u8], depth: u32) -> Result<Value, Fault> {
        match compiler::compile(&mut self.heap, source, chunk, depth) {
            Ok(proto) => self.heap.new_closure(proto, Box::default(), self.globals.place()),
            Err(Ok(message)) => {
                self.error = self.heap.string(&message)?;
                Err(Fault::Raised)
            }
            Err(Err(fault)) => Err(fault),
        }
    }

    /// Ends the current program and prepares to call `function`.
    pub fn start(&mut self, function: Value, arguments: &[Value]) {
        self.stop();
        self.thread.status = Status::Running;
        self.thread.environment = self.globals.place();
        if self.ensure(arguments.len() + 1 + WINDOW + MARGIN).is_err() {
            self.exhausted();
            return;
        }
        self.thread.stack[0] = function;
        self.write_stack(1, arguments);
        self.next_call = (0, arguments.len() as u32);
        self.signal = Signal::Begin;
    }

    /// Ends the current program, even if it is suspended, and discards its results.
    pub fn stop(&mut self) {
        let thread = &self.thread;
        let frames = thread.frames.capacity().max(thread.tasks.capacity()).max(thread.open.capacity());
        let has_returned = thread.resumer == NONE && thread.frames.is_empty() && thread.open.is_empty();
        if has_returned && thread.stack.capacity() <= MAX_REUSED_STACK && frames <= MAX_REUSED_FRAMES {
            self.heap.uncharge(thread.stack.len() * size_of::<Value>());
            self.thread.reset();
        } else {
            self.drop_threads();
        }
        // In Lua 5.1, the call from the host counts as the first nested C call.
        self.thread.depth = 1;
        self.current = MAIN;
        self.signal = Signal::None;
        self.next_task = Task::None;
        self.results = (0, 0);
        self.raised_at = None;
        self.double_fault = false;
        self.heap.full = false;
        self.heap.steps = 0;
        take_deferred_steps();
        self.delivered = (0, 0);
    }

    /// Frees the running thread and the threads that resumed it.
    pub(crate) fn drop_threads(&mut self) {
        loop {
            // Closures that outlive the program keep their variables.
            self.close_upvalues(0);
            self.heap.uncharge(
                self.thread.stack.len() * size_of::<Value>() + self.thread.frames.capacity() * size_of::<Frame>(),
            );
            match std::mem::take(&mut self.thread).resumer {
                NONE => break,
                resumer => self.thread = std::mem::take(&mut self.heap.threads.slots[resumer as usize]),
            }
        }
    }

    /// Runs the started program for about `steps` steps.
    pub fn run(&mut self, steps: u64) -> Outcome {
        let steps = steps.min(i64::MAX as u64) as i64;
        self.granted = self.granted.wrapping_add(steps).wrapping_sub(self.heap.steps);
        self.heap.steps = steps;
        self.drive()
    }

    /// The steps that remain of the last run. Negative if it took more than it was given.
    pub fn steps_left(&mut self) -> i64 {
        self.heap.steps -= take_deferred_steps();
        self.heap.steps
    }

    /// Charges steps for work that the host did for the program.
    pub fn charge(&mut self, steps: usize) {
        self.heap.steps -= steps as i64;
    }

    /// Checks that the host can allocate a block, of at most twice the limit, for a call from the program. If not, the
    /// next run ends with [`Outcome::OutOfMemory`]. May collect garbage.
    pub fn require(&mut self, bytes: usize) -> bool {
        let fits =
            bytes / 2 <= self.heap.limit && self.retrying(0, |machine| machine.heap.host_room_for(bytes)).is_ok();
        self.heap.full |= !fits;
        fits
    }

    /// The arguments of the pending host function call.
    #[inline(always)]
    pub fn arguments(&self) -> &[Value] {
        let (start, count) = self.next_call;
        self.thread.stack.get(start as usize..(start + count) as usize).unwrap_or_default()
    }

    /// Completes the pending host function call with these results.
    pub fn answer(&mut self, values: &[Value]) {
        let Some(frame) = self.thread.frames.last() else { return };
        let start = frame.function as usize;
        if self.ensure(start + values.len() + MARGIN).is_err() {
            self.exhausted();
            return;
        }
        self.write_stack(start, values);
        self.delivered = (start as u32, values.len() as u32);
    }

    /// Copies a few values to the stack. `copy_from_slice` would be a call out of the wasm module.
    #[inline(always)]
    fn write_stack(&mut self, mut at: usize, values: &[Value]) {
        for &value in values {
            self.thread.stack[at] = value;
            at += 1;
        }
    }

    /// Completes the pending host function call with an error.
    pub fn raise(&mut self, error: Value) {
        self.error = error;
        self.signal = Signal::Raise;
    }

    /// The program's return values.
    pub fn results(&self) -> &[Value] {
        let (start, count) = self.results;
        self.thread.stack.get(start as usize..(start + count) as usize).unwrap_or_default()
    }

    pub(crate) fn finish(&mut self, start: u32, count: u32) {
        self.results = (start, count);
    }

    /// Whether a program was started and has not ended.
    pub fn is_running(&self) -> bool {
        !self.thread.frames.is_empty() || matches!(self.signal, Signal::Begin)
    }

    // Values.

    /// Creates a string. If memory is exhausted, returns `nil` and the next run ends with [`Outcome::OutOfMemory`].
    pub fn string(&mut self, bytes: &[u8]) -> Value {
        self.heap.string(bytes).unwrap_or_else(|_| self.exhausted())
    }

    /// Creates a table with capacity for `items` array items and `fields` hash entries.
    pub fn table(&mut self, items: usize, fields: usize) -> Value {
        match self.heap.new_table(items, fields) {
            Ok(table) => Value::table(table),
            Err(_) => self.exhausted(),
        }
    }

    #[cold]
    fn exhausted(&mut self) -> Value {
        self.heap.full = true;
        Value::NIL
    }

    /// Whether the host failed to allocate a value since the last run.
    pub fn is_full(&self) -> bool {
        self.heap.full
    }

    /// The bytes of a string; empty for anything else.
    pub fn bytes(&self, value: Value) -> &[u8] {
        if value.is_string() { self.heap.strings.bytes_at(value.place() as usize) } else { b"" }
    }

    /// Converts any value to a string as `tostring` does, but without metamethods.
    pub fn text(&self, value: Value) -> Vec<u8> {
        let mut text = Vec::new();
        self.push_tostring(&mut text, value);
        text
    }

    /// Reads `table[key]` without metamethods. Returns `nil` if `table` is not a table.
    pub fn get(&self, table: Value, key: Value) -> Value {
        if table.is_table() { self.heap.get(table, key) } else { Value::NIL }
    }

    /// Reads `table[name]` without metamethods and without allocating a string.
    pub fn field(&self, table: Value, name: &[u8]) -> Value {
        let name = if table.is_table() { self.heap.strings.known(name) } else { None };
        name.map_or(Value::NIL, |name| self.get(table, name))
    }

    /// Sets `table[key]` without metamethods, even if the table is read-only. Ignores `nil` and NaN keys.
    pub fn set(&mut self, table: Value, key: Value, value: Value) {
        let bad = key.is_nil() || key.as_number().is_some_and(f64::is_nan) || !table.is_table();
        if !bad && self.heap.set(table, key, value).is_err() {
            self.exhausted();
        }
    }

    /// Like [`Machine::set`] for the integer key `index`.
    pub fn set_item(&mut self, table: Value, index: usize, value: Value) {
        if table.is_table()
            && let Some(item) = self.heap.table_mut(table).array.get_mut(index.wrapping_sub(1))
        {
            *item = value;
            return;
        }
        self.set(table, Value::calculated(index as f64), value);
    }

    /// Sets the globals `KEYS` and `ARGV`, which change with every script.
    pub fn set_argument_globals(&mut self, [keys, arguments]: [Value; 2]) {
        self.set(self.globals, self.argument_names[0], keys);
        self.set(self.globals, self.argument_names[1], arguments);
    }

    /// Like [`Machine::set`] for the string key `name`.
    pub fn set_field(&mut self, table: Value, name: &[u8], value: Value) {
        let name = self.string(name);
        self.set(table, name, value);
    }

    /// The first entry of a table at or after `position`, and the next position. Iteration starts at 0.
    pub fn next(&self, table: Value, position: usize) -> Option<(Value, Value, usize)> {
        table.is_table().then(|| self.heap.table(table).entry(position))?
    }

    /// The table of globals.
    pub fn globals(&self) -> Value {
        self.globals
    }

    /// Creates a host function. Calling it suspends the run with [`Outcome::Call`] and this number.
    pub fn host_function(&mut self, number: u32) -> Value {
        let native =
            Native { run: libraries::call_host, data: [Value::calculated(number as f64), Value::NIL, Value::NIL] };
        self.heap.new_native(native).unwrap_or_else(|_| self.exhausted())
    }

    /// The metatable that all strings share. It cannot be reached from the globals.
    pub fn string_metatable(&self) -> Value {
        Value::table(self.string_meta)
    }

    /// Makes a table read-only for scripts, along with all tables and metatables reachable from it.
    pub fn protect(&mut self, table: Value) {
        let mut open = vec![table];
        while let Some(table) = open.pop() {
            if !table.is_table() || self.heap.table(table).readonly {
                continue;
            }
            self.heap.table_mut(table).readonly = true;
            let table = self.heap.table(table);
            if table.meta != NONE {
                open.push(Value::table(table.meta));
            }
            let mut position = 0;
            while let Some((_, value, next)) = table.entry(position) {
                open.push(value);
                position = next;
            }
        }
    }

    /// Makes reading a missing key of `table` an error, as Redis does for globals.
    pub fn refuse_unknown(&mut self, table: Value) {
        let native = Native { run: libraries::refuse_unknown, data: [Value::NIL; 3] };
        let function = self.heap.new_native(native).unwrap_or_else(|_| self.exhausted());
        let meta = self.table(0, 1);
        self.set_field(meta, b"__index", function);
        self.set_metatable(table, meta);
    }

    /// Sets a table's metatable.
    pub fn set_metatable(&mut self, table: Value, meta: Value) {
        if meta.is_table() && table.is_table() {
            self.heap.table_mut(table).meta = meta.place();
        }
    }

    /// Sets a function's environment, the table that holds its globals.
    pub fn set_environment(&mut self, function: Value, environment: Value) {
        if function.is_closure() && environment.is_table() {
            self.heap.closures.slots[function.place() as usize].environment = environment.place();
        }
    }

    /// Makes `pcall` return errors as standard Lua does instead of as Redis does, for comparison tests against standard
    /// Lua.
    pub fn set_plain_errors(&mut self) {
        self.plain_errors = true;
    }

    /// Seeds `math.random`.
    pub fn seed(&mut self, seed: i32) {
        self.random = (seed as u32 as u64) << 16 | 0x330E;
    }

    /// Sets `os.clock` for the next program: its first reading, and a monotonic clock in nanoseconds that advances it.
    pub fn set_clock(&mut self, seconds: f64, source: Option<fn() -> u64>) {
        self.clock.restart(seconds, source);
    }

    /// The value of `os.clock`.
    pub(crate) fn read_clock(&mut self) -> f64 {
        self.clock.read(self.granted.wrapping_sub(self.heap.steps))
    }

    /// Protects a value from garbage collection.
    pub fn pin(&mut self, value: Value) -> Pin {
        let index = self.free_pin;
        if index == NONE {
            self.pins.push(value);
            return Pin(self.pins.len() as u32 - 1);
        }
        self.free_pin = std::mem::replace(&mut self.pins[index as usize], value).raw_number() as u32;
        Pin(index)
    }

    /// Makes sure that the next [`Machine::pin`] does not allocate. Returns false if memory is exhausted.
    pub fn reserve_pin(&mut self) -> bool {
        self.free_pin != NONE || self.heap.reserve(&mut self.pins, 1).is_ok()
    }

    /// Returns a pinned value.
    pub fn pinned(&self, pin: Pin) -> Value {
        self.pins.get(pin.0 as usize).copied().unwrap_or(Value::NIL)
    }

    /// Unpins a value.
    pub fn release(&mut self, pin: Pin) {
        if let Some(value) = self.pins.get_mut(pin.0 as usize) {
            *value = Value::calculated(self.free_pin as f64);
            self.free_pin = pin.0;
        }
    }

    pub(crate) fn pins(&self) -> &[Value] {
        &self.pins
    }

    /// The memory used by the machine's objects in bytes, including garbage.
    pub fn used(&self) -> usize {
        self.heap.used
    }

    // Errors.

    /// Raises an error, prefixed with the location of the running native's caller.
    #[inline]
    pub(crate) fn fail<T>(&mut self, message: &[u8]) -> Result<T, Fault> {
        Err(self.raised(message, true))
    }

    /// Sets the current error to `message`, prefixed with the caller's location if `placed` is true.
    #[cold]
    #[inline(never)]
    pub(crate) fn raised(&mut self, message: &[u8], placed: bool) -> Fault {
        let mut text = if placed { self.position(1) } else { Vec::new() };
        match self.heap.append(&mut text, message).and_then(|()| self.heap.own_string(text)) {
            Ok(error) => self.error = error,
            Err(fault) => return fault,
        }
        Fault::Raised
    }
}

impl crate::memory::Relocate for Machine {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.heap.relocate(mover);
        self.thread.relocate(mover);
        mover.vector(&mut self.events);
        mover.vector(&mut self.text);
        mover.vector(&mut self.pins);
    }
}
