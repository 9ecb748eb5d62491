//! The machine as its host sees it: load a program, start it, run it for some steps, answer its calls.

use super::call::Signal;
use super::clock::Clock;
use super::compiler;
use super::heap::{Fault, Heap};
use super::libraries::{self, Native, Task};
use super::table::{take_walked, NONE};
use super::thread::{Frame, Status, Thread};
use super::value::{Kind, Value};

/// Most bytes that the registers of one function can take; what lies beyond is room for its calls.
pub(crate) const WINDOW: usize = 256;
/// Places that are always there behind the arguments of a native.
pub(crate) const MARGIN: usize = 64;

/// The largest stack, in values, whose allocation is reused by the next program.
const MAX_REUSED_STACK: usize = 1024;
/// The same for frames, tasks and open upvalues.
const MAX_REUSED_FRAMES: usize = 16;

/// The place of the main thread.
pub(crate) const MAIN: u32 = 0;

/// What a run came to.
#[derive(Debug)]
pub enum Outcome {
    /// The program returned; [`Machine::results`] has its values until the next start.
    Done,
    /// The program ended with an error.
    Failed(Failure),
    /// The steps are used up: the next [`Machine::run`] goes on.
    OutOfSteps,
    /// An operation that cannot be suspended, such as `cjson.encode`, took too many steps. The program has ended.
    Overrun,
    /// The machine's bytes are used up: the program is over, whatever it would have caught.
    OutOfMemory,
    /// The program called a function of the host, whose arguments [`Machine::arguments`] has. [`Machine::answer`] or
    /// [`Machine::raise`] must come before the next run.
    Call(u32),
}

/// An error that nothing caught, and where it was raised.
#[derive(Debug)]
pub struct Failure {
    /// What was raised.
    pub error: Value,
    /// The chunk and line of the function that raised it; a native's place is its caller's.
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

/// A value that is kept from collection until [`Machine::release`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pin(u32);

/// A Lua 5.1 with the libraries that Redis gives to scripts.
///
/// A [`Value`] that the host holds is good until the next [`Machine::run`], unless it is pinned or can be reached from
/// what is.
pub struct Machine {
    pub(crate) heap: Heap,
    /// The thread that runs, out of its place in the heap.
    pub(crate) thread: Thread,
    pub(crate) current: u32,
    /// The error that is on its way.
    pub(crate) error: Value,
    /// Whether the error is beyond any handler.
    pub(crate) hopeless: bool,
    /// Where the first unhandled error was raised.
    pub(crate) raised_at: Option<(Vec<u8>, u32)>,
    pub(crate) globals: Value,
    /// The metatable of strings.
    pub(crate) string_meta: u32,
    /// The names of the metamethods, see [`super::operations::Event`].
    pub(crate) events: Vec<Value>,
    /// The strings `KEYS` and `ARGV`.
    pub(crate) argument_names: [Value; 2],
    /// Whether a call instruction runs the current native.
    pub(crate) called_by_code: bool,
    /// What a native calls, and what it goes on with.
    pub(crate) next_task: Task,
    pub(crate) next_call: (u32, u32),
    /// Results for the native on top: their place and count.
    pub(crate) delivered: (u32, u32),
    pub(crate) signal: Signal,
    /// The host's function that is being called.
    pub(crate) host_call: Option<u32>,
    /// Whether a native runs: what fails then has no line.
    pub(crate) in_native: bool,
    /// What `pairs` and `ipairs` give, which loops do by themselves.
    pub(crate) next_function: Value,
    pub(crate) index_function: Value,
    pub(crate) random: u64,
    /// Whether `pcall` gives errors as they are.
    pub(crate) is_plain: bool,
    clock: Clock,
    /// The steps that all runs were given. Less those that remain, it is the number of executed steps.
    granted: i64,
    /// Where short strings are joined.
    pub(crate) text: Vec<u8>,
    pins: Vec<Value>,
    /// The first unused pin, or [`NONE`]. Each unused pin holds the index of the next as a number.
    free_pin: u32,
    results: (u32, u32),
    pub(crate) epoch: u32,
}

impl Machine {
    /// A machine whose objects may take `limit` bytes in all, with its libraries and open globals.
    pub fn new(limit: usize) -> Machine {
        let mut machine = Machine {
            heap: Heap::new(limit.max(1 << 20)),
            thread: Thread::default(),
            current: 0,
            error: Value::NIL,
            hopeless: false,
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
            is_plain: false,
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
        // A new machine has room for its libraries: a megabyte at least.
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

    /// Starts `function`; what ran before is dropped.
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

    /// Ends what runs, whatever it waits for, and forgets its results.
    pub fn stop(&mut self) {
        let thread = &self.thread;
        let frames = thread.frames.capacity().max(thread.tasks.capacity()).max(thread.open.capacity());
        let has_returned = thread.resumer == NONE && thread.frames.is_empty() && thread.open.is_empty();
        if has_returned && thread.stack.capacity() <= MAX_REUSED_STACK && frames <= MAX_REUSED_FRAMES {
            self.heap.give_back(thread.stack.len() * size_of::<Value>());
            self.thread.reset();
        } else {
            self.drop_threads();
        }
        // A call from the host is the first that 5.1 makes to itself.
        self.thread.depth = 1;
        self.current = MAIN;
        self.signal = Signal::None;
        self.next_task = Task::None;
        self.results = (0, 0);
        self.raised_at = None;
        self.hopeless = false;
        self.heap.full = false;
        self.heap.steps = 0;
        take_walked();
        self.delivered = (0, 0);
    }

    /// Frees the running thread and the threads that resumed it.
    pub(crate) fn drop_threads(&mut self) {
        loop {
            // Closures that outlive the program keep their variables.
            self.close_upvalues(0);
            self.heap.give_back(
                self.thread.stack.len() * size_of::<Value>() + self.thread.frames.capacity() * size_of::<Frame>(),
            );
            match std::mem::take(&mut self.thread).resumer {
                NONE => break,
                resumer => self.thread = std::mem::take(&mut self.heap.threads.slots[resumer as usize]),
            }
        }
    }

    /// Runs what was started for about so many steps.
    pub fn run(&mut self, steps: u64) -> Outcome {
        let steps = steps.min(i64::MAX as u64) as i64;
        self.granted = self.granted.wrapping_add(steps).wrapping_sub(self.heap.steps);
        self.heap.steps = steps;
        self.drive()
    }

    /// The steps that remain of the last run. Negative if it took more than it was given.
    pub fn steps_left(&mut self) -> i64 {
        self.heap.steps -= take_walked();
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

    /// The arguments of the host's function that was called.
    #[inline(always)]
    pub fn arguments(&self) -> &[Value] {
        let (start, count) = self.next_call;
        self.thread.stack.get(start as usize..(start + count) as usize).unwrap_or_default()
    }

    /// Gives the results of the host's function that was called.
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

    /// Has the host's function that was called end with an error.
    pub fn raise(&mut self, error: Value) {
        self.error = error;
        self.signal = Signal::Raise;
    }

    /// What the program returned.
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

    /// A string. Where the machine's bytes are used up it is empty, and the next run ends.
    pub fn string(&mut self, bytes: &[u8]) -> Value {
        self.heap.string(bytes).unwrap_or_else(|_| self.exhausted())
    }

    /// A table with room for so many items and fields.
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

    /// Whether a value could not be made for want of memory since the last run.
    pub fn is_full(&self) -> bool {
        self.heap.full
    }

    /// The bytes of a string; empty for anything else.
    pub fn bytes(&self, value: Value) -> &[u8] {
        if value.is_string() {
            self.heap.strings.bytes_at(value.place() as usize)
        } else {
            b""
        }
    }

    /// Any value as `tostring` writes it, without metamethods.
    pub fn text(&self, value: Value) -> Vec<u8> {
        let mut text = Vec::new();
        self.push_any(&mut text, value);
        text
    }

    /// What a table has under `key`, without metamethods; `nil` for what is no table.
    pub fn get(&self, table: Value, key: Value) -> Value {
        if table.is_table() {
            self.heap.get(table, key)
        } else {
            Value::NIL
        }
    }

    /// What a table has under a name, without metamethods. Makes no string.
    pub fn field(&self, table: Value, name: &[u8]) -> Value {
        let name = if table.is_table() { self.heap.strings.known(name) } else { None };
        name.map_or(Value::NIL, |name| self.get(table, name))
    }

    /// Puts a value into a table, without metamethods and even if it is read-only. Keys that no table can have are left
    /// out.
    pub fn set(&mut self, table: Value, key: Value, value: Value) {
        let bad = key.is_nil() || key.as_number().is_some_and(f64::is_nan) || !table.is_table();
        if !bad && self.heap.set(table, key, value).is_err() {
            self.exhausted();
        }
    }

    /// Like [`Machine::set`] for the integer key `index`.
    pub fn set_item(&mut self, table: Value, index: usize, value: Value) {
        if table.is_table() {
            if let Some(item) = self.heap.table_mut(table).array.get_mut(index.wrapping_sub(1)) {
                *item = value;
                return;
            }
        }
        self.set(table, Value::calculated(index as f64), value);
    }

    /// Sets the globals `KEYS` and `ARGV`, which change with every script.
    pub fn set_argument_globals(&mut self, [keys, arguments]: [Value; 2]) {
        self.set(self.globals, self.argument_names[0], keys);
        self.set(self.globals, self.argument_names[1], arguments);
    }

    /// Puts a value under a name.
    pub fn set_field(&mut self, table: Value, name: &[u8], value: Value) {
        let name = self.string(name);
        self.set(table, name, value);
    }

    /// The entry of a table at or behind `position`, and the position of the next one; begin at 0.
    pub fn next(&self, table: Value, position: usize) -> Option<(Value, Value, usize)> {
        table.is_table().then(|| self.heap.table(table).entry(position))?
    }

    /// The table of globals.
    pub fn globals(&self) -> Value {
        self.globals
    }

    /// A function of the host: calling it ends the run with [`Outcome::Call`] and this number.
    pub fn host_function(&mut self, number: u32) -> Value {
        let native =
            Native { run: libraries::call_host, data: [Value::calculated(number as f64), Value::NIL, Value::NIL] };
        self.heap.new_native(native).unwrap_or_else(|_| self.exhausted())
    }

    /// The metatable that all strings share. It cannot be reached from the globals.
    pub fn string_metatable(&self) -> Value {
        Value::table(self.string_meta)
    }

    /// Makes a table read-only for scripts, and all tables and metatables that can be reached from it.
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

    /// Has scripts end with an error when they read what `table` does not have, as Redis' globals do.
    pub fn refuse_unknown(&mut self, table: Value) {
        let native = Native { run: libraries::refuse_unknown, data: [Value::NIL; 3] };
        let function = self.heap.new_native(native).unwrap_or_else(|_| self.exhausted());
        let meta = self.table(0, 1);
        self.set_field(meta, b"__index", function);
        self.set_metatable(table, meta);
    }

    /// Gives a table a metatable.
    pub fn set_metatable(&mut self, table: Value, meta: Value) {
        if meta.is_table() && table.is_table() {
            self.heap.table_mut(table).meta = meta.place();
        }
    }

    /// Gives a function another table of globals.
    pub fn set_environment(&mut self, function: Value, environment: Value) {
        if function.is_closure() && environment.is_table() {
            self.heap.closures.slots[function.place() as usize].environment = environment.place();
        }
    }

    /// Has `pcall` give errors as Lua itself does, not as Redis: to be held against another Lua.
    pub fn set_plain_errors(&mut self) {
        self.is_plain = true;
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

    /// Keeps a value from collection.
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

    /// The value that is kept.
    pub fn pinned(&self, pin: Pin) -> Value {
        self.pins.get(pin.0 as usize).copied().unwrap_or(Value::NIL)
    }

    /// Lets go of a value.
    pub fn release(&mut self, pin: Pin) {
        if let Some(value) = self.pins.get_mut(pin.0 as usize) {
            *value = Value::calculated(self.free_pin as f64);
            self.free_pin = pin.0;
        }
    }

    pub(crate) fn pins(&self) -> &[Value] {
        &self.pins
    }

    /// Bytes that the machine's objects take, garbage included.
    pub fn used(&self) -> usize {
        self.heap.used
    }

    // Errors.

    /// Raises a message with the place where the running native was called.
    #[inline]
    pub(crate) fn fail<T>(&mut self, message: &[u8]) -> Result<T, Fault> {
        Err(self.raised(message, true))
    }

    /// Makes a message the error on its way, behind the place of the caller if it is `placed`.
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
