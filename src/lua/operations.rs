//! The slow paths of operators: coercions, metamethods and type errors. A metamethod call is only started here. Its
//! result arrives later through [`Machine::finish_operation`].

use super::function::Op;
use super::heap::{Fault, SHORT, compare_bytes};
use super::libraries::Task;
use super::machine::{MARGIN, Machine, WINDOW};
use super::number;
use super::table::{NONE, charge_deferred};
use super::thread::{Entry, Frame};
use super::value::Value;
use std::cmp::Ordering;

/// The initial contents of a program's stack.
static BLANK: [Value; WINDOW + 2 * MARGIN] = [Value::NIL; WINDOW + 2 * MARGIN];

/// A metamethod.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum Event {
    Index,
    NewIndex,
    Mode,
    Equal,
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
    Power,
    Negate,
    Length,
    Less,
    LessEqual,
    Concat,
    Call,
    Metatable,
    ToString,
}

/// The metamethod names, in the order of [`Event`].
pub(crate) const EVENTS: [&[u8]; 18] = [
    b"__index",
    b"__newindex",
    b"__mode",
    b"__eq",
    b"__add",
    b"__sub",
    b"__mul",
    b"__div",
    b"__mod",
    b"__pow",
    b"__unm",
    b"__len",
    b"__lt",
    b"__le",
    b"__concat",
    b"__call",
    b"__metatable",
    b"__tostring",
];

/// The maximum length of an `__index` or `__newindex` chain.
const MAX_META_CHAIN: usize = 100;

/// The maximum depth of nested C calls in Lua 5.1, and the higher limit for error handlers.
const MAX_C_CALLS: u32 = 200;
const MAX_HANDLER_C_CALLS: u32 = 225;

fn event(op: Op) -> Event {
    match op {
        Op::Add => Event::Add,
        Op::Subtract => Event::Subtract,
        Op::Multiply => Event::Multiply,
        Op::Divide => Event::Divide,
        Op::Modulo => Event::Modulo,
        Op::Power => Event::Power,
        _ => Event::Negate,
    }
}

impl Machine {
    /// The metatable of a value, or [`NONE`].
    pub(crate) fn metatable(&self, value: Value) -> u32 {
        if value.is_table() {
            self.heap.table(value).meta
        } else if value.is_string() {
            self.string_meta
        } else if value.is_proxy() {
            self.heap.proxies.slots[value.place() as usize].meta
        } else {
            NONE
        }
    }

    pub(crate) fn metamethod(&self, value: Value, event: Event) -> Value {
        match self.metatable(value) {
            NONE => Value::NIL,
            meta => self.heap.tables.slots[meta as usize].get_short(&self.heap.strings, self.events[event as usize]),
        }
    }

    /// Raises a runtime error, prefixed with the current location unless a native is running.
    #[inline]
    pub(crate) fn fault<T>(&mut self, message: &[u8]) -> Result<T, Fault> {
        Err(self.raised(message, !self.in_native))
    }

    /// Raises "attempt to … a nil value" or similar, naming the variable if the value is in a register.
    #[inline]
    pub(crate) fn type_error<T>(&mut self, what: &[u8], value: Value, register: Option<u8>) -> Result<T, Fault> {
        Err(self.wrong_type(what, value, register))
    }

    #[cold]
    #[inline(never)]
    fn wrong_type(&mut self, what: &[u8], value: Value, register: Option<u8>) -> Fault {
        let mut text = b"attempt to ".to_vec();
        text.extend_from_slice(what);
        let kind = value.kind().name();
        match register.filter(|_| !self.in_native).and_then(|register| self.variable(register)) {
            Some((role, name)) => {
                for part in [b" ", role, b" '", &name, b"' (a ", kind, b" value)"] {
                    text.extend_from_slice(part);
                }
            }
            None => {
                for part in [b" a ", kind, b" value"] {
                    text.extend_from_slice(part);
                }
            }
        }
        self.raised(&text, !self.in_native)
    }

    /// The first stack index above the top frame.
    pub(crate) fn first_free_slot(&self) -> u32 {
        match self.thread.frames.last() {
            None => 0,
            Some(frame) if frame.is_native() => frame.base,
            Some(frame) => frame.base + self.heap.closures.slots[frame.closure as usize].proto.registers as u32,
        }
    }

    /// Grows the stack to at least `length` slots.
    #[inline(always)]
    pub(crate) fn ensure(&mut self, length: usize) -> Result<(), Fault> {
        if self.thread.stack.len() < length {
            return self.grow_stack(length);
        }
        Ok(())
    }

    #[cold]
    #[inline(never)]
    fn grow_stack(&mut self, length: usize) -> Result<(), Fault> {
        let length = length.max(self.thread.stack.len() * 2);
        let additional = length - self.thread.stack.len();
        self.heap.adopt(additional * size_of::<Value>())?;
        super::budget::try_reserve(&mut self.thread.stack, additional)?;
        // Every program starts this way, and a copy is much faster than a fill loop.
        if length <= BLANK.len() {
            self.thread.stack.extend_from_slice(&BLANK[self.thread.stack.len()..length]);
        } else {
            self.thread.stack.resize(length, Value::NIL);
        }
        Ok(())
    }

    /// Calls a metamethod for the running instruction.
    pub(crate) fn call_event(&mut self, function: Value, arguments: &[Value], entry: Entry) -> Result<(), Fault> {
        let free = self.first_free_slot();
        let start = free as usize;
        self.ensure(start + arguments.len() + WINDOW + MARGIN)?;
        self.thread.stack[start] = function;
        self.thread.stack[start + 1..=start + arguments.len()].copy_from_slice(arguments);
        self.invoke(free, arguments.len() as u32, 1, entry)
    }

    /// Resolves `object[key]`. Returns the value, or an `__index` function and the object to call it with.
    pub(crate) fn look_up(
        &mut self,
        mut object: Value,
        key: Value,
        mut register: Option<u8>,
    ) -> Result<(Value, Option<Value>), Fault> {
        for _ in 0..MAX_META_CHAIN {
            let handler;
            if object.is_table() {
                let value = self.heap.get(object, key);
                if !value.is_nil() || self.heap.table(object).meta == NONE {
                    return Ok((value, None));
                }
                handler = self.metamethod(object, Event::Index);
                if handler.is_nil() {
                    return Ok((value, None));
                }
            } else {
                handler = self.metamethod(object, Event::Index);
                if handler.is_nil() {
                    return self.type_error(b"index", object, register);
                }
            }
            if handler.is_function() {
                return Ok((handler, Some(object)));
            }
            object = handler;
            register = None;
        }
        self.fault(b"loop in gettable")
    }

    /// Evaluates `object[key]`. Returns `None` if a metamethod call was started.
    pub(crate) fn index(&mut self, object: Value, key: Value, register: Option<u8>) -> Result<Option<Value>, Fault> {
        match self.look_up(object, key, register)? {
            (value, None) => Ok(Some(value)),
            (handler, Some(object)) => {
                self.call_event(handler, &[object, key], Entry::Operation)?;
                Ok(None)
            }
        }
    }

    /// Performs `object[key] = value`. Returns true if a metamethod call was started.
    pub(crate) fn assign(
        &mut self,
        mut object: Value,
        key: Value,
        value: Value,
        mut register: Option<u8>,
    ) -> Result<bool, Fault> {
        for link in 0..MAX_META_CHAIN {
            let handler;
            if object.is_table() {
                if self.heap.table(object).readonly {
                    return self.fault(b"Attempt to modify a readonly table");
                }
                let place = object.place() as usize;
                let has_meta = self.heap.tables.slots[place].meta != NONE;
                match self.heap.tables.slots[place].place(&self.heap.strings, key) {
                    Some(old) if !has_meta || !old.is_nil() => {
                        *old = value;
                        return Ok(false);
                    }
                    Some(_) => {}
                    None => {
                        if key.is_nil() {
                            return self.fault(b"table index is nil");
                        }
                        if key.as_number().is_some_and(f64::is_nan) {
                            return self.fault(b"table index is NaN");
                        }
                        // Lua 5.1 allocates a node for the key before it looks for a metamethod.
                        let stored = if has_meta { Value::NIL } else { value };
                        match link {
                            0 => self.retrying(0, |machine| machine.heap.set(object, key, stored))?,
                            // A collection could free a table that only a weak metatable refers to.
                            _ => self.heap.set(object, key, stored)?,
                        }
                        if !has_meta {
                            return Ok(false);
                        }
                    }
                }
                handler = self.metamethod(object, Event::NewIndex);
                if handler.is_nil() {
                    self.heap.set(object, key, value)?;
                    return Ok(false);
                }
            } else {
                handler = self.metamethod(object, Event::NewIndex);
                if handler.is_nil() {
                    return self.type_error(b"index", object, register);
                }
            }
            if handler.is_function() {
                self.call_event(handler, &[object, key, value], Entry::Operation)?;
                return Ok(true);
            }
            object = handler;
            register = None;
        }
        self.fault(b"loop in settable")
    }

    /// Converts a number or a numeric string to a number.
    pub(crate) fn to_number(&self, value: Value) -> Option<f64> {
        if value.is_number() {
            Some(value.raw_number())
        } else if value.is_string() {
            let text = self.heap.strings.bytes_at(value.place() as usize);
            if value.is_long() {
                charge_deferred(text.len() / 2);
            }
            number::read(text)
        } else {
            None
        }
    }

    /// Applies an arithmetic operator when an operand is not a number. `registers` locates the operands for error
    /// messages. Returns `None` if a metamethod call was started.
    #[inline(never)]
    pub(crate) fn arithmetic(
        &mut self,
        op: Op,
        a: Value,
        b: Value,
        registers: [Option<u8>; 2],
    ) -> Result<Option<Value>, Fault> {
        self.heap.work(0)?;
        if let (Some(a), Some(b)) = (self.to_number(a), self.to_number(b)) {
            return Ok(Some(Value::number(number::calculate(op, a, b))));
        }
        let event = event(op);
        let mut handler = self.metamethod(a, event);
        if handler.is_nil() {
            handler = self.metamethod(b, event);
        }
        if handler.is_nil() {
            let (value, register) = if self.to_number(a).is_none() { (a, registers[0]) } else { (b, registers[1]) };
            return self.type_error(b"perform arithmetic on", value, register);
        }
        self.call_event(handler, &[a, b], Entry::Operation)?;
        Ok(None)
    }

    /// `#value`
    pub(crate) fn length(&mut self, value: Value, register: Option<u8>) -> Result<Option<Value>, Fault> {
        if value.is_table() {
            return Ok(Some(Value::calculated(self.heap.table(value).length() as f64)));
        }
        if value.is_string() {
            return Ok(Some(Value::calculated(self.heap.strings.bytes(value).len() as f64)));
        }
        let handler = self.metamethod(value, Event::Length);
        if handler.is_nil() {
            return self.type_error(b"get length of", value, register);
        }
        self.call_event(handler, &[value, Value::NIL], Entry::Operation)?;
        Ok(None)
    }

    /// The metamethod that two values share for a comparison.
    fn shared(&self, a: Value, b: Value, event: Event) -> Option<Value> {
        let first = self.metamethod(a, event);
        (!first.is_nil() && self.heap.strings.same(first, self.metamethod(b, event))).then_some(first)
    }

    /// The `__eq` metamethod that two distinct tables or proxies share.
    pub(crate) fn equality(&self, a: Value, b: Value) -> Option<Value> {
        if (a.is_table() && b.is_table()) || (a.is_proxy() && b.is_proxy()) {
            return self.shared(a, b, Event::Equal);
        }
        None
    }

    /// Compares two strings. Returns `None` for other types.
    #[inline]
    pub(crate) fn order(&self, a: Value, b: Value) -> Option<Ordering> {
        if a.is_string() && b.is_string() {
            return Some(compare_bytes(self.heap.strings.bytes(a), self.heap.strings.bytes(b)));
        }
        None
    }

    /// Finds the metamethod that compares two values. Returns the function, its arguments, and whether to negate its
    /// result.
    pub(crate) fn comparison(
        &mut self,
        a: Value,
        b: Value,
        or_equal: bool,
    ) -> Result<(Value, [Value; 2], bool), Fault> {
        if a.kind() == b.kind() {
            if or_equal {
                if let Some(handler) = self.shared(a, b, Event::LessEqual) {
                    return Ok((handler, [a, b], false));
                }
                if let Some(handler) = self.shared(b, a, Event::Less) {
                    return Ok((handler, [b, a], true));
                }
            } else if let Some(handler) = self.shared(a, b, Event::Less) {
                return Ok((handler, [a, b], false));
            }
        }
        let (first, second) = (a.kind().name(), b.kind().name());
        let mut text = b"attempt to compare ".to_vec();
        // Lua 5.1 compares type names by their third letter only.
        if first[2] == second[2] {
            text.extend_from_slice(b"two ");
            text.extend_from_slice(first);
            text.extend_from_slice(b" values");
        } else {
            text.extend_from_slice(first);
            text.extend_from_slice(b" with ");
            text.extend_from_slice(second);
        }
        self.fault(&text)
    }

    /// Evaluates `a < b` or `a <= b`. Returns `None` if a metamethod call was started.
    #[inline(never)]
    pub(crate) fn compare(&mut self, a: Value, b: Value, or_equal: bool) -> Result<Option<bool>, Fault> {
        self.heap.work(0)?;
        if let Some(order) = self.order(a, b) {
            return Ok(Some(if or_equal { order.is_le() } else { order.is_lt() }));
        }
        let (handler, arguments, negated) = self.comparison(a, b, or_equal)?;
        self.call_event(handler, &arguments, if negated { Entry::Negated } else { Entry::Operation })?;
        Ok(None)
    }

    /// Appends a string or a number to `out`. Returns false for other types.
    pub(crate) fn push_text(&self, out: &mut Vec<u8>, value: Value) -> bool {
        if value.is_string() {
            crate::bytes::append(out, self.heap.strings.bytes_at(value.place() as usize));
        } else if value.is_number() {
            number::push(out, value.raw_number());
        } else {
            return false;
        }
        true
    }

    /// Concatenates the stack values in `first..=last` from right to left. Returns `None` if a metamethod call was
    /// started, in which case a [`Task::Concat`] continues with its result.
    pub(crate) fn concat(&mut self, first: u32, mut last: u32) -> Result<Option<Value>, Fault> {
        let is_text = |value: Value| value.is_string() || value.is_number();
        while last > first {
            let (a, b) = (self.thread.stack[last as usize - 1], self.thread.stack[last as usize]);
            if !is_text(a) || !is_text(b) {
                let mut handler = self.metamethod(a, Event::Concat);
                if handler.is_nil() {
                    handler = self.metamethod(b, Event::Concat);
                }
                if handler.is_nil() {
                    let at = if is_text(a) { last } else { last - 1 };
                    let base = self.thread.frames.last().map_or(0, |frame| frame.base);
                    let value = self.thread.stack[at as usize];
                    return self.type_error(b"concatenate", value, Some((at - base) as u8));
                }
                // Lua 5.1 has no equivalent of this continuation frame, so only the metamethod call adds to the depth.
                let free = self.first_free_slot();
                self.ensure(free as usize + WINDOW + MARGIN)?;
                self.reserve_frame()?;
                self.thread.frames.push(Frame {
                    closure: NONE,
                    function: free,
                    base: free + 1,
                    pc: 0,
                    want: 1,
                    tail_calls: 0,
                    entry: Entry::Operation,
                });
                self.thread.tasks.push(Task::Concat(first, last));
                self.call_event(handler, &[a, b], Entry::Task)?;
                return Ok(None);
            }
            let mut start = last - 1;
            while start > first && is_text(self.thread.stack[start as usize - 1]) {
                start -= 1;
            }
            self.thread.stack[start as usize] = self.retrying(0, |machine| machine.join(start, last))?;
            last = start;
        }
        Ok(Some(self.thread.stack[first as usize]))
    }

    /// Concatenates the strings and numbers in `first..=last` of the stack.
    fn join(&mut self, first: u32, last: u32) -> Result<Value, Fault> {
        const MAX_NUMBER_LENGTH: usize = 24;
        let mut text = std::mem::take(&mut self.text);
        let values = &self.thread.stack[first as usize..=last as usize];
        let mut length = 0usize;
        for &value in values {
            let part = if value.is_string() { self.heap.strings.bytes(value).len() } else { MAX_NUMBER_LENGTH };
            length = length.saturating_add(part);
        }
        self.heap.reserve(&mut text, length)?;
        for &value in values {
            self.push_text(&mut text, value);
        }
        if text.len() > SHORT {
            self.heap.work(0)?;
            return self.heap.own_string(text);
        }
        let joined = self.heap.string(&text);
        text.clear();
        self.text = text;
        joined
    }

    /// Counts one nested C call, and fails at the depth limit of Lua 5.1.
    pub(crate) fn enter_nested_call(&mut self) -> Result<(), Fault> {
        self.thread.depth += 1;
        if self.thread.depth >= MAX_C_CALLS {
            if self.thread.depth == MAX_C_CALLS {
                return self.fault(b"C stack overflow");
            }
            if self.thread.depth >= MAX_HANDLER_C_CALLS {
                self.double_fault = true;
                return Err(Fault::Raised);
            }
        }
        Ok(())
    }

    /// Completes the instruction that called a metamethod or iterator, using the results of the call.
    pub(crate) fn finish_operation(&mut self, start: u32, count: u32, negated: bool) {
        let value = if count > 0 { self.thread.stack[start as usize] } else { Value::NIL };
        let Some(frame) = self.thread.frames.last_mut() else { return };
        let Some(closure) = self.heap.closures.slots.get(frame.closure as usize) else { return };
        let code = closure.proto.code[frame.pc as usize - 1];
        let target = frame.base as usize + code.a as usize;
        match code.op {
            Op::Equal | Op::Less | Op::LessEqual => {
                if (value.is_true() != negated) != (code.a != 0) {
                    frame.pc += 1;
                }
            }
            Op::SetGlobal | Op::SetTable => {}
            Op::ForEach => {
                let wanted = code.c as u32;
                for at in count..wanted {
                    self.thread.stack[(start + at) as usize] = Value::NIL;
                }
                if value.is_nil() {
                    frame.pc += 1;
                } else {
                    self.thread.stack[target + 2] = value;
                }
            }
            _ => self.thread.stack[target] = value,
        }
    }
}
