//! Calls, returns, errors and coroutines: everything that changes which function is running. Nothing here recurses. A
//! native that needs to call a function returns the request together with a [`Task`], which continues once the results
//! are ready.

use super::heap::Fault;
use super::libraries::{self, Task};
use super::machine::{Failure, MARGIN, Machine, Outcome, WINDOW};
use super::table::{NONE, take_deferred_steps};
use super::thread::{Entry, Frame, Status, Thread};
use super::value::Value;

/// The maximum call depth of a thread. An error handler may use up to twice as many frames.
const MAX_FRAMES: u32 = 20_000;

/// The arguments of a native: the `count` stack slots after `function`. Its results are written starting at `function`.
#[derive(Clone, Copy)]
pub(crate) struct Arguments {
    pub function: u32,
    pub count: u32,
}

/// An action that the host has requested for the start of the next run.
#[derive(Default)]
pub(crate) enum Signal {
    #[default]
    None,
    /// Start the program, which is in `next_call`.
    Begin,
    /// Raise the error with which the host function failed.
    Raise,
}

/// The action that a native requests when it returns.
pub(crate) enum Next {
    /// Return this many results, starting at the function's stack slot.
    Values(u32),
    /// Call `next_call`, then continue `next_task` with its results.
    Call,
    /// Suspend the run, and continue `next_task` in the next one.
    Again,
    /// Call the host function with this number and return its results.
    Host(u32),
    /// Resume the coroutine `next_call.0` with the arguments from stack index `next_call.1` on.
    Resume,
    /// Yield the native's arguments to the resuming thread.
    Yield,
    /// Do nothing: the native has already updated the call frames.
    Settled,
}

impl Machine {
    /// Runs until the program ends, runs out of steps or calls the host.
    pub(crate) fn drive(&mut self) -> Outcome {
        loop {
            if self.heap.full {
                self.collect_garbage();
                return Outcome::OutOfMemory;
            }
            let result = match std::mem::take(&mut self.signal) {
                Signal::Begin => self.invoke(self.next_call.0, self.next_call.1, -1, Entry::Start),
                Signal::Raise => Err(Fault::Raised),
                Signal::None => match self.thread.frames.last() {
                    None => return Outcome::Done,
                    Some(frame) if frame.is_native() => self.step(),
                    Some(_) => self.execute(),
                },
            };
            self.in_native = false;
            let Err(mut fault) = result else { continue };
            while fault == Fault::Raised {
                self.in_native = false;
                match self.unwind() {
                    Ok(true) => break,
                    Ok(false) => {
                        let place = self.raised_at.take();
                        let error = self.error;
                        self.stop();
                        return Outcome::Failed(Failure { error, place });
                    }
                    Err(other) => fault = other,
                }
            }
            match fault {
                Fault::Raised => {}
                Fault::Overrun => {
                    self.stop();
                    return Outcome::Overrun;
                }
                Fault::Memory | Fault::Exhausted => {
                    self.collect_garbage();
                    return Outcome::OutOfMemory;
                }
                Fault::Stopped => {
                    return match self.host_call.take() {
                        Some(number) => Outcome::Call(number),
                        None => Outcome::OutOfSteps,
                    };
                }
            }
        }
    }

    /// Calls the value at stack index `function` with the `count` arguments that follow it.
    pub(crate) fn invoke(
        &mut self,
        mut function: u32,
        mut count: u32,
        mut want: i32,
        mut entry: Entry,
    ) -> Result<(), Fault> {
        loop {
            let callee = self.thread.stack[function as usize];
            if entry.is_nested() {
                self.enter_nested_call()?;
            }
            if callee.is_closure() {
                return self.enter(function, count, want, entry);
            }
            let next = if callee.is_native() {
                self.ensure((function + count) as usize + MARGIN)?;
                self.called_by_code = matches!(entry, Entry::Call | Entry::Operation);
                self.in_native = true;
                let run = self.heap.natives.slots[callee.place() as usize].run;
                self.retrying(function + 1 + count, |machine| run(machine, Arguments { function, count }))?
            } else {
                self.insert_callable(function, count, entry)?;
                count += 1;
                if entry.is_nested() {
                    self.thread.depth -= 1;
                }
                continue;
            };
            if !self.proceed(next, Arguments { function, count }, want, entry)? {
                return Ok(());
            }
            (function, count) = self.next_call;
            want = -1;
            entry = Entry::Task;
        }
    }

    /// Inserts the `__call` metamethod before a called value that is not a function.
    fn insert_callable(&mut self, function: u32, count: u32, entry: Entry) -> Result<(), Fault> {
        let at = function as usize;
        let value = self.thread.stack[at];
        let handler = self.metamethod(value, super::operations::Event::Call);
        if !handler.is_function() {
            let register = match (entry, self.thread.frames.last()) {
                (Entry::Call | Entry::Operation, Some(frame)) => function.checked_sub(frame.base),
                _ => None,
            };
            return self.type_error(b"call", value, register.map(|register| register as u8));
        }
        self.ensure(at + count as usize + 1 + MARGIN)?;
        self.thread.stack.copy_within(at..=at + count as usize, at + 1);
        self.thread.stack[at] = handler;
        Ok(())
    }

    /// Performs the action that a native requested. Returns true if the caller must invoke `next_call` now.
    pub(crate) fn proceed(&mut self, next: Next, arguments: Arguments, want: i32, entry: Entry) -> Result<bool, Fault> {
        self.in_native = false;
        let Arguments { function, count } = arguments;
        match next {
            Next::Values(count) => {
                self.complete(function, count, want, entry)?;
                return Ok(false);
            }
            Next::Settled => return Ok(false),
            _ => {}
        }
        self.check_frames()?;
        let frame = Frame { closure: NONE, function, base: function + 1 + count, pc: 0, want, tail_calls: 0, entry };
        self.thread.frames.push(frame);
        let task = match next {
            Next::Call | Next::Again | Next::Resume => std::mem::replace(&mut self.next_task, Task::None),
            _ => Task::Wait,
        };
        self.heap.used += task.size();
        self.thread.tasks.push(task);
        match next {
            Next::Host(number) => {
                self.host_call = Some(number);
                self.next_call = (function + 1, count);
                self.delivered = (function, 0);
                Err(Fault::Stopped)
            }
            Next::Again => Err(Fault::Stopped),
            Next::Resume => self.resume(function + 1 + count).map(|()| false),
            Next::Yield => {
                let values = self.values(function + 1, count)?;
                self.thread.status = Status::Suspended;
                self.leave_thread(values, false)?;
                Ok(false)
            }
            _ => Ok(true),
        }
    }

    fn values(&mut self, start: u32, count: u32) -> Result<Vec<Value>, Fault> {
        self.heap.room_for(count as usize * size_of::<Value>())?;
        self.heap.steps -= count as i64 / 8;
        Ok(self.thread.stack[start as usize..(start + count) as usize].to_vec())
    }

    /// Reserves capacity for one more frame.
    #[inline(always)]
    pub(crate) fn reserve_frame(&mut self) -> Result<(), Fault> {
        if self.thread.frames.len() < self.thread.frames.capacity() {
            return Ok(());
        }
        self.grow_frames()
    }

    #[inline(never)]
    fn grow_frames(&mut self) -> Result<(), Fault> {
        let frames = &mut self.thread.frames;
        let additional = frames.len().max(4);
        super::budget::try_reserve(frames, additional)?;
        self.heap.adopt(additional * size_of::<Frame>())
    }

    #[inline(always)]
    fn check_frames(&mut self) -> Result<(), Fault> {
        if self.thread.frames.len() + 1 >= self.thread.capacity as usize {
            return self.overflow();
        }
        self.reserve_frame()
    }

    #[cold]
    fn overflow(&mut self) -> Result<(), Fault> {
        if self.thread.capacity > MAX_FRAMES {
            self.double_fault = true;
            return Err(Fault::Raised);
        }
        self.thread.capacity *= 2;
        self.fault(b"stack overflow")
    }

    /// Pushes the frame of a Lua function.
    #[inline]
    pub(crate) fn enter(&mut self, function: u32, count: u32, want: i32, entry: Entry) -> Result<(), Fault> {
        let closure = self.thread.stack[function as usize].place();
        self.check_frames()?;
        let proto = &self.heap.closures.slots[closure as usize].proto;
        let parameters = proto.parameters as u32;
        let (is_vararg, needs_arg) = (proto.is_vararg, proto.needs_arg);
        let mut base = function + 1;
        if is_vararg {
            base += count;
        }
        self.ensure(base as usize + WINDOW + MARGIN)?;
        if is_vararg {
            let first = function as usize + 1;
            for at in 0..parameters as usize {
                let value = if at < count as usize {
                    std::mem::replace(&mut self.thread.stack[first + at], Value::NIL)
                } else {
                    Value::NIL
                };
                self.thread.stack[base as usize + at] = value;
            }
            let table = if needs_arg { self.argument_table(function, count, parameters)? } else { Value::NIL };
            self.thread.stack[(base + parameters) as usize] = table;
        } else {
            for at in count..parameters {
                self.thread.stack[(base + at) as usize] = Value::NIL;
            }
        }
        self.thread.frames.push(Frame { closure, function, base, pc: 0, want, tail_calls: 0, entry });
        Ok(())
    }

    /// Builds the Lua 5.0 style `arg` table of a vararg function.
    #[cold]
    fn argument_table(&mut self, function: u32, count: u32, parameters: u32) -> Result<Value, Fault> {
        let extra = count.saturating_sub(parameters);
        let table = Value::table(self.heap.new_table(extra as usize, 1)?);
        for at in 0..extra {
            let value = self.thread.stack[(function + 1 + parameters + at) as usize];
            self.heap.set(table, Value::calculated((at + 1) as f64), value)?;
        }
        let name = self.heap.string(b"n")?;
        self.heap.set(table, name, Value::calculated(extra as f64))?;
        Ok(table)
    }

    /// Delivers `count` results, starting at stack index `function`, to the caller.
    #[inline]
    pub(crate) fn complete(&mut self, function: u32, count: u32, want: i32, entry: Entry) -> Result<(), Fault> {
        if entry.is_nested() {
            self.thread.depth -= 1;
        }
        match entry {
            Entry::Call => self.adjust(function, count, want),
            Entry::Operation => self.finish_operation(function, count, false),
            Entry::Negated => self.finish_operation(function, count, true),
            Entry::Task => self.delivered = (function, count),
            Entry::Start => return self.end_thread(function, count),
        }
        Ok(())
    }

    /// Pads `count` results with `nil` up to `want`, or sets the stack top if the caller wants all results.
    #[inline(always)]
    pub(crate) fn adjust(&mut self, function: u32, count: u32, want: i32) {
        if want < 0 {
            self.thread.top = function + count;
            return;
        }
        for at in count..want as u32 {
            self.thread.stack[(function + at) as usize] = Value::NIL;
        }
    }

    /// Returns from a Lua function with `count` values, starting at stack index `start`.
    #[inline]
    pub(crate) fn leave(&mut self, start: u32, count: u32) -> Result<(), Fault> {
        let Some(frame) = self.thread.frames.pop() else { return Ok(()) };
        let (from, to) = (start as usize, frame.function as usize);
        for at in 0..count as usize {
            self.thread.stack[to + at] = self.thread.stack[from + at];
        }
        self.complete(frame.function, count, frame.want, frame.entry)
    }

    /// Continues the suspended native in the top frame.
    fn step(&mut self) -> Result<(), Fault> {
        // A library function that calls other library functions in a loop never reaches the checks in `execute`.
        self.heap.steps -= take_deferred_steps();
        if self.heap.steps < 0 {
            return Err(Fault::Stopped);
        }
        if self.heap.used >= self.heap.threshold.get() {
            self.collect_below(self.delivered.0 + self.delivered.1);
        }
        // The reply of the host, or the values of a resumed coroutine, are already in place.
        if let ([.., frame], [.., Task::Wait]) = (&self.thread.frames[..], &self.thread.tasks[..]) {
            let Frame { function, want, entry, .. } = *frame;
            self.thread.frames.pop();
            self.thread.tasks.pop();
            return self.complete(function, self.delivered.1, want, entry);
        }
        let (Some(frame), Some(task)) = (self.thread.frames.pop(), self.thread.tasks.pop()) else { return Ok(()) };
        let arguments = Arguments { function: frame.function, count: frame.base - frame.function - 1 };
        self.called_by_code = matches!(frame.entry, Entry::Call | Entry::Operation);
        self.in_native = true;
        self.heap.uncharge(task.size());
        let next = libraries::step(self, arguments, task)?;
        if self.proceed(next, arguments, frame.want, frame.entry)? {
            self.heap.steps -= 1;
            let (function, count) = self.next_call;
            self.invoke(function, count, -1, Entry::Task)?;
        }
        Ok(())
    }

    /// Closes the open upvalues at stack index `level` and above, by moving their values out of the stack.
    #[inline(always)]
    pub(crate) fn close_upvalues(&mut self, level: u32) {
        while let Some(&place) = self.thread.open.last() {
            let upvalue = &mut self.heap.upvalues.slots[place as usize];
            if upvalue.slot < level {
                break;
            }
            upvalue.value = self.thread.stack[upvalue.slot as usize];
            upvalue.slot = NONE;
            self.thread.open.pop();
        }
    }

    // Errors.

    /// Unwinds to the nearest frame that catches the error, or calls its `xpcall` handler. Returns false if the error
    /// is uncaught.
    fn unwind(&mut self) -> Result<bool, Fault> {
        let mut task = self.thread.tasks.len();
        for at in (0..self.thread.frames.len()).rev() {
            if !self.thread.frames[at].is_native() {
                continue;
            }
            task -= 1;
            match self.thread.tasks[task] {
                Task::Protected(depth) => {
                    self.thread.depth = depth;
                    let (error, more) = libraries::caught(self)?;
                    self.catch(at, task, [Value::FALSE, error], more)?;
                    return Ok(true);
                }
                Task::Load(.., depth) => {
                    self.thread.depth = depth;
                    self.double_fault = false;
                    self.catch(at, task, [Value::NIL, self.error], None)?;
                    return Ok(true);
                }
                Task::Handled(depth, handler) => {
                    if !handler.is_function() || self.double_fault {
                        self.double_fault = false;
                        self.thread.depth = depth;
                        let error = self.heap.string(b"error in error handling")?;
                        self.catch(at, task, [Value::FALSE, error], None)?;
                        return Ok(true);
                    }
                    let free = self.first_free_slot();
                    let start = free as usize;
                    self.ensure(start + WINDOW + MARGIN)?;
                    let frame = Frame {
                        closure: NONE,
                        function: free,
                        base: free + 1,
                        pc: 0,
                        want: 1,
                        tail_calls: 0,
                        entry: Entry::Call,
                    };
                    self.reserve_frame()?;
                    self.thread.frames.push(frame);
                    self.thread.tasks.push(Task::Handler);
                    self.thread.stack[start + 1] = handler;
                    self.thread.stack[start + 2] = self.error;
                    self.invoke(free + 1, 1, 1, Entry::Task)?;
                    return Ok(true);
                }
                _ => {}
            }
        }
        if self.double_fault {
            self.double_fault = false;
            self.error = self.heap.string(b"error in error handling")?;
        }
        if self.thread.resumer == NONE {
            let mut top = self.thread.frames.len().wrapping_sub(1);
            // Skip the frame of the host function that failed, to report its caller.
            if self.thread.frames.get(top).is_some_and(Frame::is_native) {
                top = top.wrapping_sub(1);
            }
            self.raised_at = self.source_of(top);
            return Ok(false);
        }
        self.close_upvalues(0);
        self.thread.status = Status::Dead;
        self.leave_thread(vec![self.error], true)?;
        Ok(true)
    }

    /// Pops all frames above the native at `at`, and returns `results` and `more` from that native.
    fn catch(&mut self, at: usize, task: usize, results: [Value; 2], more: Option<Value>) -> Result<(), Fault> {
        let frame = self.thread.frames[at];
        // The error is in `results`. A second reference would keep it from being collected.
        self.error = Value::NIL;
        self.thread.frames.truncate(at);
        self.thread.tasks.truncate(task);
        if self.thread.capacity > MAX_FRAMES && at as u32 + 2 < MAX_FRAMES {
            self.thread.capacity = MAX_FRAMES;
        }
        self.close_upvalues(frame.function);
        let start = frame.function as usize;
        self.ensure(start + WINDOW + MARGIN)?;
        self.thread.stack[start..start + 2].copy_from_slice(&results);
        self.thread.stack[start + 2] = more.unwrap_or(Value::NIL);
        self.complete(frame.function, 2 + more.is_some() as u32, frame.want, frame.entry)
    }

    /// Completes the innermost `xpcall` with the `error` that its handler returned.
    pub(crate) fn handled(&mut self, error: Value) -> Result<(), Fault> {
        let mut task = self.thread.tasks.len();
        for at in (0..self.thread.frames.len()).rev() {
            if self.thread.frames[at].is_native() {
                task -= 1;
                if let Task::Handled(depth, _) = self.thread.tasks[task] {
                    self.thread.depth = depth;
                    return self.catch(at, task, [Value::FALSE, error], None);
                }
            }
        }
        Ok(())
    }

    // Coroutines.

    /// Switches to the coroutine `next_call.0`, passing the stack values from `next_call.1` up to `end`.
    fn resume(&mut self, end: u32) -> Result<(), Fault> {
        let (place, start) = self.next_call;
        let values = self.values(start, end - start)?;
        if self.current == NONE {
            self.current = self.heap.threads.add(Thread::default())?;
        }
        let mut other = std::mem::take(&mut self.heap.threads.slots[place as usize]);
        other.resumer = self.current;
        other.status = Status::Running;
        other.depth = self.thread.depth + 1;
        other.start_depth = other.depth;
        self.thread.status = Status::Normal;
        self.heap.threads.slots[self.current as usize] = std::mem::replace(&mut self.thread, other);
        self.current = place;
        let count = values.len();
        match self.thread.frames.last() {
            Some(frame) => {
                let start = frame.function as usize;
                self.ensure(start + count + WINDOW + MARGIN)?;
                self.thread.stack[start..start + count].copy_from_slice(&values);
                self.delivered = (start as u32, count as u32);
                Ok(())
            }
            None => {
                self.ensure(count + 1 + WINDOW + MARGIN)?;
                self.thread.stack[1..=count].copy_from_slice(&values);
                self.invoke(0, count as u32, -1, Entry::Start)
            }
        }
    }

    /// Switches back to the resuming thread and delivers `values`, which hold the error if `failed` is true.
    fn leave_thread(&mut self, values: Vec<Value>, failed: bool) -> Result<(), Fault> {
        let place = std::mem::replace(&mut self.thread.resumer, NONE);
        let other = std::mem::take(&mut self.heap.threads.slots[place as usize]);
        if self.thread.status == Status::Dead {
            self.heap.uncharge(self.thread.stack.len() * size_of::<Value>());
            self.thread = Thread { status: Status::Dead, ..Thread::default() };
        }
        self.heap.threads.slots[self.current as usize] = std::mem::replace(&mut self.thread, other);
        self.current = place;
        self.thread.status = Status::Running;
        if let Some(Task::Resumed { failed: it_failed, .. }) = self.thread.tasks.last_mut() {
            *it_failed = failed;
        }
        let base = self.thread.frames.last().map_or(0, |frame| frame.base);
        self.ensure(base as usize + values.len() + WINDOW + MARGIN)?;
        self.thread.stack[base as usize..base as usize + values.len()].copy_from_slice(&values);
        self.delivered = (base, values.len() as u32);
        Ok(())
    }

    /// Ends the thread after its first function has returned.
    fn end_thread(&mut self, start: u32, count: u32) -> Result<(), Fault> {
        if self.thread.resumer == NONE {
            self.finish(start, count);
            return Ok(());
        }
        let values = self.values(start, count)?;
        self.thread.status = Status::Dead;
        self.leave_thread(values, false)
    }
}
