//! The interpreter loop. Common cases are handled inline. The rest is delegated to [`super::operations`] and
//! [`super::call`], after which the loop reloads the top frame.
//!
//! A function's registers are viewed as an array of 256 values, one for each register number that an instruction can
//! hold, so indexing needs no bounds check. The stack always extends that far.

use super::call::{Arguments, Next};
use super::function::{CONSTANT, Code, LIST_CHUNK, Op, Proto, Upvalue, unpack_size};
use super::heap::Fault;
use super::machine::{MARGIN, Machine, WINDOW};
use super::number;
use super::table::{NONE, take_deferred_steps};
use super::thread::Entry;
use super::value::Value;
use std::rc::Rc;

/// The register window that starts at stack index `base`.
#[inline(always)]
fn registers(stack: &mut [Value], base: usize) -> &mut [Value; WINDOW] {
    match stack.get_mut(base..).and_then(|rest| rest.first_chunk_mut()) {
        Some(window) => window,
        None => unreachable!("the stack reaches a window beyond every function"),
    }
}

/// The register of an `RK` operand, or `None` for a constant. Used to name variables in errors.
#[inline]
fn register(operand: i32) -> Option<u8> {
    (operand < CONSTANT as i32).then_some(operand as u8)
}

impl Machine {
    /// Runs Lua functions until the top frame is a native, an error occurs, or the step budget is used up.
    pub(crate) fn execute(&mut self) -> Result<(), Fault> {
        'frame: loop {
            let top = self.thread.frames.len().wrapping_sub(1);
            let frame = match self.thread.frames.get(top) {
                Some(frame) if !frame.is_native() => *frame,
                _ => return Ok(()),
            };
            if self.heap.steps < 0 {
                return Err(Fault::Stopped);
            }
            // Every call, return and caught error passes through here, with all live values on the stack.
            if self.heap.used >= self.heap.threshold.get() {
                self.collect();
            }
            let closure = frame.closure as usize;
            let proto = self.heap.closures.slots[closure].proto.clone();
            let code = &proto.code[..];
            let constants = &proto.constants[..];
            let base = frame.base as usize;
            let mut pc = frame.pc as usize;

            macro_rules! r {
                ($register:expr) => {
                    registers(&mut self.thread.stack, base)[($register) as usize & (WINDOW - 1)]
                };
            }
            macro_rules! operand {
                ($operand:expr) => {{
                    let operand = $operand as usize;
                    if operand < CONSTANT as usize { r!(operand) } else { constants[operand - CONSTANT as usize] }
                }};
            }
            // Errors and metamethods need the current program counter.
            macro_rules! save {
                () => {
                    self.thread.frames[top].pc = pc as u32
                };
            }
            // Stores an immediate result, or switches to the frame of the metamethod that will produce it.
            macro_rules! result {
                ($a:expr, $value:expr) => {
                    match $value? {
                        Some(value) => r!($a) = value,
                        None => continue 'frame,
                    }
                };
            }
            macro_rules! collect {
                () => {
                    if self.heap.used >= self.heap.threshold.get() {
                        save!();
                        self.collect();
                    }
                };
            }
            // Comparing long strings is slow enough to matter even in code without loops.
            macro_rules! check_long {
                ($value:expr) => {
                    if $value.is_long() {
                        self.heap.work(0)?;
                    }
                };
            }
            macro_rules! jump {
                ($offset:expr) => {{
                    let offset = $offset;
                    pc = (pc as i32 + offset) as usize;
                    if offset < 0 {
                        self.heap.steps += offset as i64 - take_deferred_steps();
                        if self.heap.steps < 0 {
                            save!();
                            return Err(Fault::Stopped);
                        }
                    }
                }};
            }
            macro_rules! arithmetic {
                ($i:expr, $calculate:expr) => {{
                    let (b, c) = (operand!($i.b), operand!($i.c));
                    if b.is_number() && c.is_number() {
                        r!($i.a) = Value::calculated($calculate(b.raw_number(), c.raw_number()));
                    } else {
                        save!();
                        let names = [register($i.b as i32), register($i.c)];
                        result!($i.a, self.arithmetic($i.op, b, c, names));
                    }
                }};
            }
            macro_rules! compare {
                ($i:expr, $or_equal:expr, $compare:expr) => {{
                    let (b, c) = (operand!($i.b), operand!($i.c));
                    let holds = if b.is_number() && c.is_number() {
                        $compare(b.raw_number(), c.raw_number())
                    } else {
                        save!();
                        match self.compare(b, c, $or_equal)? {
                            Some(holds) => holds,
                            None => continue 'frame,
                        }
                    };
                    pc += (holds != ($i.a != 0)) as usize;
                }};
            }

            loop {
                let i = code[pc];
                pc += 1;
                match i.op {
                    Op::Move => r!(i.a) = r!(i.b),
                    Op::Constant => r!(i.a) = constants[i.c as usize],
                    Op::Boolean => {
                        r!(i.a) = Value::boolean(i.b != 0);
                        pc += i.c as usize;
                    }
                    Op::Nil => {
                        for at in i.a as usize..=i.b as usize {
                            r!(at) = Value::NIL;
                        }
                    }
                    Op::GetUpvalue => {
                        let place = self.heap.closures.slots[closure].upvalues[i.b as usize];
                        let upvalue = self.heap.upvalues.slots[place as usize];
                        r!(i.a) = if upvalue.slot == NONE { upvalue.value } else { self.open_upvalue(upvalue) };
                    }
                    Op::SetUpvalue => {
                        let value = r!(i.a);
                        let place = self.heap.closures.slots[closure].upvalues[i.b as usize];
                        let upvalue = &mut self.heap.upvalues.slots[place as usize];
                        if upvalue.slot == NONE {
                            upvalue.value = value;
                        } else {
                            let upvalue = *upvalue;
                            self.set_open_upvalue(upvalue, value);
                        }
                    }
                    Op::GetGlobal => {
                        let environment = self.heap.closures.slots[closure].environment;
                        let (key, table) = (constants[i.c as usize], &self.heap.tables.slots[environment as usize]);
                        let mut value = match key.is_short() {
                            true => table.get_short(&self.heap.strings, key),
                            false => table.get(&self.heap.strings, key),
                        };
                        if value.is_nil() && table.meta != NONE {
                            save!();
                            match self.index(Value::table(environment), key, None)? {
                                Some(found) => value = found,
                                None => continue 'frame,
                            }
                        }
                        r!(i.a) = value;
                    }
                    Op::GetField => {
                        let (object, key) = (r!(i.b), constants[i.c as usize]);
                        if object.is_table() {
                            let table = self.heap.table(object);
                            let value = table.get_short(&self.heap.strings, key);
                            if !value.is_nil() || table.meta == NONE {
                                r!(i.a) = value;
                                continue;
                            }
                        }
                        save!();
                        result!(i.a, self.index(object, key, Some(i.b as u8)));
                    }
                    Op::GetTable => {
                        let (object, key) = (r!(i.b), operand!(i.c));
                        check_long!(key);
                        if object.is_table() {
                            let table = self.heap.table(object);
                            let value = table.item(key).unwrap_or_else(|| table.get(&self.heap.strings, key));
                            if !value.is_nil() || table.meta == NONE {
                                r!(i.a) = value;
                                continue;
                            }
                        }
                        save!();
                        result!(i.a, self.index(object, key, Some(i.b as u8)));
                    }
                    Op::Method => {
                        let (object, key) = (r!(i.b), operand!(i.c));
                        r!(i.a as usize + 1) = object;
                        save!();
                        result!(i.a, self.index(object, key, Some(i.b as u8)));
                    }
                    Op::SetGlobal => {
                        let environment = Value::table(self.heap.closures.slots[closure].environment);
                        let value = r!(i.a);
                        save!();
                        if self.assign(environment, constants[i.c as usize], value, None)? {
                            continue 'frame;
                        }
                    }
                    Op::SetTable => {
                        let (object, key, value) = (r!(i.a), operand!(i.b), operand!(i.c));
                        check_long!(key);
                        if object.is_table() {
                            let table = &mut self.heap.tables.slots[object.place() as usize];
                            if table.meta == NONE
                                && !table.readonly
                                && let Some(place) = table.place(&self.heap.strings, key)
                            {
                                *place = value;
                                continue;
                            }
                        }
                        save!();
                        if self.assign(object, key, value, Some(i.a))? {
                            continue 'frame;
                        }
                    }
                    Op::NewTable => {
                        let (items, fields) = (unpack_size(i.b as u32), unpack_size(i.c as u32));
                        let table = self.retrying(0, |machine| machine.heap.new_table(items, fields))?;
                        r!(i.a) = Value::table(table);
                        collect!();
                    }
                    Op::Add => arithmetic!(i, |a: f64, b: f64| a + b),
                    Op::Subtract => arithmetic!(i, |a: f64, b: f64| a - b),
                    Op::Multiply => arithmetic!(i, |a: f64, b: f64| a * b),
                    Op::Divide => arithmetic!(i, |a: f64, b: f64| a / b),
                    Op::Modulo => arithmetic!(i, number::modulo),
                    Op::Power => arithmetic!(i, number::power),
                    Op::Negate => {
                        let value = r!(i.b);
                        if value.is_number() {
                            r!(i.a) = Value::calculated(-value.raw_number());
                        } else {
                            save!();
                            let names = [Some(i.b as u8); 2];
                            result!(i.a, self.arithmetic(Op::Negate, value, value, names));
                        }
                    }
                    Op::Not => r!(i.a) = Value::boolean(!r!(i.b).is_true()),
                    Op::Length => {
                        let value = r!(i.b);
                        save!();
                        result!(i.a, self.length(value, Some(i.b as u8)));
                    }
                    Op::Concat => {
                        save!();
                        result!(i.a, self.concat((base + i.b as usize) as u32, (base + i.c as usize) as u32));
                        collect!();
                    }
                    Op::Jump => jump!(i.c),
                    Op::Equal => {
                        let (b, c) = (operand!(i.b), operand!(i.c));
                        check_long!(b);
                        let mut holds = self.heap.strings.same(b, c);
                        if !holds {
                            if let Some(handler) = self.equality(b, c) {
                                save!();
                                self.call_event(handler, &[b, c], Entry::Operation)?;
                                continue 'frame;
                            }
                            holds = false;
                        }
                        pc += (holds != (i.a != 0)) as usize;
                    }
                    Op::Less => compare!(i, false, |a: f64, b: f64| a < b),
                    Op::LessEqual => compare!(i, true, |a: f64, b: f64| a <= b),
                    Op::Test => pc += (r!(i.a).is_true() != (i.c != 0)) as usize,
                    Op::TestSet => {
                        let value = r!(i.b);
                        if value.is_true() == (i.c != 0) {
                            r!(i.a) = value;
                        } else {
                            pc += 1;
                        }
                    }
                    Op::Call => {
                        let function = (base + i.a as usize) as u32;
                        let count = if i.b == 0 { self.thread.top - function - 1 } else { i.b as u32 - 1 };
                        let want = i.c - 1;
                        save!();
                        let callee = r!(i.a);
                        if callee.is_closure() {
                            self.enter(function, count, want, Entry::Call)?;
                            self.heap.steps -= 1;
                            continue 'frame;
                        }
                        if !callee.is_native() {
                            self.invoke(function, count, want, Entry::Call)?;
                            continue 'frame;
                        }
                        if i.b == 0 {
                            self.ensure((function + count) as usize + MARGIN)?;
                        }
                        self.heap.steps -= 1 + take_deferred_steps();
                        if self.heap.steps < 0 {
                            // Repeat this instruction in the next run.
                            pc -= 1;
                            save!();
                            return Err(Fault::Stopped);
                        }
                        self.called_by_code = true;
                        self.in_native = true;
                        let run = self.heap.natives.slots[callee.place() as usize].run;
                        let arguments = Arguments { function, count };
                        match self.retrying(function + 1 + count, |machine| run(machine, arguments))? {
                            Next::Values(count) => {
                                self.in_native = false;
                                self.adjust(function, count, want);
                                collect!();
                            }
                            next => {
                                if self.proceed(next, arguments, want, Entry::Call)? {
                                    let (function, count) = self.next_call;
                                    self.invoke(function, count, -1, Entry::Task)?;
                                }
                                continue 'frame;
                            }
                        }
                    }
                    Op::TailCall => {
                        let function = (base + i.a as usize) as u32;
                        let count = if i.b == 0 { self.thread.top - function - 1 } else { i.b as u32 - 1 };
                        save!();
                        if !r!(i.a).is_closure() {
                            // Other callees are called normally, and the following `Return` passes on their results.
                            self.invoke(function, count, -1, Entry::Call)?;
                            continue 'frame;
                        }
                        self.close_upvalues(base as u32);
                        let (from, to) = (function as usize, frame.function as usize);
                        self.thread.stack.copy_within(from..=from + count as usize, to);
                        self.thread.frames.pop();
                        self.enter(frame.function, count, frame.want, frame.entry)?;
                        if let Some(entered) = self.thread.frames.last_mut() {
                            entered.tail_calls = frame.tail_calls.saturating_add(1);
                        }
                        self.heap.steps -= 1 + pc as i64 + count as i64 / 8 + take_deferred_steps();
                        continue 'frame;
                    }
                    Op::Return => {
                        let start = (base + i.a as usize) as u32;
                        let count = if i.b == 0 { self.thread.top - start } else { i.b as u32 - 1 };
                        if !self.thread.open.is_empty() {
                            self.close_upvalues(base as u32);
                        }
                        self.heap.steps -= pc as i64 + (count / 8) as i64 + take_deferred_steps();
                        self.leave(start, count)?;
                        continue 'frame;
                    }
                    Op::ForLoop => {
                        let step = r!(i.a as usize + 2).raw_number();
                        let index = r!(i.a).raw_number() + step;
                        let limit = r!(i.a as usize + 1).raw_number();
                        if if step > 0.0 { index <= limit } else { limit <= index } {
                            r!(i.a) = Value::calculated(index);
                            r!(i.a as usize + 3) = Value::calculated(index);
                            jump!(i.c);
                        }
                    }
                    Op::ForPrepare => {
                        save!();
                        self.prepare_loop(base + i.a as usize)?;
                        pc = (pc as i32 + i.c) as usize;
                    }
                    Op::ForEach => {
                        let at = base + i.a as usize;
                        self.thread.stack.copy_within(at..at + 3, at + 3);
                        save!();
                        if self.next_entry(at + 3, i.c as usize) {
                            let value = r!(i.a as usize + 3);
                            if value.is_nil() {
                                pc += 1;
                            } else {
                                r!(i.a as usize + 2) = value;
                            }
                            continue;
                        }
                        self.invoke(at as u32 + 3, 2, i.c, Entry::Operation)?;
                        continue 'frame;
                    }
                    Op::SetList => {
                        let count =
                            if i.b == 0 { self.thread.top as usize - base - i.a as usize - 1 } else { i.b as usize };
                        let start = (i.c as usize - 1) * LIST_CHUNK as usize;
                        self.set_list(base + i.a as usize, start, count)?;
                    }
                    Op::Close => self.close_upvalues((base + i.a as usize) as u32),
                    Op::Closure => {
                        let (inner, captures) = (&proto.protos[i.c as usize], &code[pc..pc + i.b as usize]);
                        r!(i.a) = self.retrying(0, |machine| machine.instantiate(inner, captures, closure, base))?;
                        pc += i.b as usize;
                        collect!();
                    }
                    Op::Vararg => {
                        let extra = base - frame.function as usize - 1;
                        let extra = extra.saturating_sub(proto.parameters as usize);
                        let start = base - extra;
                        let to = base + i.a as usize;
                        let wanted = if i.b == 0 { extra } else { i.b as usize - 1 };
                        if i.b == 0 {
                            self.heap.work(extra / 8)?;
                            self.ensure(to + extra + WINDOW + MARGIN)?;
                            self.thread.top = (to + extra) as u32;
                        }
                        for at in 0..wanted {
                            let value = if at < extra { self.thread.stack[start + at] } else { Value::NIL };
                            self.thread.stack[to + at] = value;
                        }
                    }
                }
            }
        }
    }

    #[inline(never)]
    fn open_upvalue(&self, upvalue: Upvalue) -> Value {
        let stack = match upvalue.thread == self.current {
            true => &self.thread.stack,
            false => &self.heap.threads.slots[upvalue.thread as usize].stack,
        };
        stack.get(upvalue.slot as usize).copied().unwrap_or(Value::NIL)
    }

    #[inline(never)]
    fn set_open_upvalue(&mut self, upvalue: Upvalue, value: Value) {
        let stack = match upvalue.thread == self.current {
            true => &mut self.thread.stack,
            false => &mut self.heap.threads.slots[upvalue.thread as usize].stack,
        };
        if let Some(place) = stack.get_mut(upvalue.slot as usize) {
            *place = value;
        }
    }

    /// Creates a closure of `proto` inside the closure `parent`, whose registers start at `base`.
    fn instantiate(
        &mut self,
        proto: &Rc<Proto>,
        captures: &[Code],
        parent: usize,
        base: usize,
    ) -> Result<Value, Fault> {
        let mut upvalues = Vec::with_capacity(captures.len());
        for capture in captures {
            upvalues.push(match capture.op {
                Op::Move => self.find_upvalue((base + capture.b as usize) as u32)?,
                _ => self.heap.closures.slots[parent].upvalues[capture.b as usize],
            });
        }
        let environment = self.heap.closures.slots[parent].environment;
        self.heap.new_closure(proto.clone(), upvalues.into_boxed_slice(), environment)
    }

    /// Finds or creates the open upvalue for a stack slot.
    fn find_upvalue(&mut self, slot: u32) -> Result<u32, Fault> {
        let mut at = self.thread.open.len();
        while at > 0 {
            let place = self.thread.open[at - 1];
            let found = self.heap.upvalues.slots[place as usize].slot;
            if found == slot {
                return Ok(place);
            }
            if found < slot {
                break;
            }
            at -= 1;
        }
        self.heap.reserve(&mut self.thread.open, 1)?;
        self.heap.take(size_of::<Upvalue>() + 8)?;
        let place = self.heap.upvalues.add(Upvalue { value: Value::NIL, slot, thread: self.current })?;
        self.thread.open.insert(at, place);
        Ok(place)
    }

    /// Converts the start, limit and step of a numeric loop to numbers, and subtracts one step from the start.
    fn prepare_loop(&mut self, at: usize) -> Result<(), Fault> {
        let mut numbers = [0.0; 3];
        self.heap.work(0)?;
        for (index, name) in [(0, &b"initial"[..]), (1, b"limit"), (2, b"step")] {
            match self.to_number(self.thread.stack[at + index]) {
                Some(number) => numbers[index] = number,
                None => {
                    let mut text = b"'for' ".to_vec();
                    text.extend_from_slice(name);
                    text.extend_from_slice(if index == 0 { b" value must be a number" } else { b" must be a number" });
                    return self.fault(&text);
                }
            }
            self.thread.stack[at + index] = Value::calculated(numbers[index]);
        }
        self.thread.stack[at] = Value::calculated(numbers[0] - numbers[2]);
        Ok(())
    }

    /// The fast path for `pairs` and `ipairs`: advances the loop without a call. Returns false if it does not apply.
    #[inline]
    fn next_entry(&mut self, at: usize, wanted: usize) -> bool {
        let (function, table, key) = (self.thread.stack[at], self.thread.stack[at + 1], self.thread.stack[at + 2]);
        if !table.is_table() || (function != self.next_function && function != self.index_function) {
            return false;
        }
        let found = if function == self.next_function {
            let table = self.heap.table(table);
            let Some(position) = table.position(&self.heap.strings, key) else { return false };
            table.entry(position).map(|(key, value, _)| (key, value))
        } else {
            let Some(index) = key.as_number() else { return false };
            let value = self.heap.get(table, Value::calculated(index + 1.0));
            (!value.is_nil()).then_some((Value::calculated(index + 1.0), value))
        };
        let (key, value) = found.unwrap_or((Value::NIL, Value::NIL));
        self.thread.stack[at] = key;
        self.thread.stack[at + 1] = value;
        for more in 2..wanted {
            self.thread.stack[at + more] = Value::NIL;
        }
        self.heap.steps -= 1;
        true
    }

    /// Stores the `count` values that follow the table at stack index `at` under the keys `start + 1` and up.
    fn set_list(&mut self, at: usize, start: usize, count: usize) -> Result<(), Fault> {
        let table = self.thread.stack[at];
        let last = start + count;
        if last > self.heap.table(table).array.len() {
            let nodes = self.heap.table(table).nodes.len();
            self.retrying(0, |machine| machine.heap.resize(table.place(), last, nodes))?;
        }
        for index in (1..=count).rev() {
            let value = self.thread.stack[at + index];
            self.heap.set(table, Value::calculated((start + index) as f64), value)?;
        }
        Ok(())
    }
}
