//! The `table` library. `sort` makes the same sequence of comparisons as Lua 5.1, which scripts can observe with equal
//! values or an inconsistent comparator.

use super::Task;
use crate::lua::call::{Arguments, Next};
use crate::lua::heap::Fault;
use crate::lua::machine::Machine;
use crate::lua::table::take_deferred_steps;
use crate::lua::value::Value;

type Result = std::result::Result<Next, Fault>;

pub(super) fn open(machine: &mut Machine) -> std::result::Result<(), Fault> {
    machine.library(
        b"table",
        &[
            (b"concat", concat),
            (b"foreach", foreach),
            (b"foreachi", foreachi),
            (b"getn", getn),
            (b"maxn", maxn),
            (b"insert", insert),
            (b"remove", remove),
            (b"setn", setn),
            (b"sort", sort),
        ],
    )?;
    Ok(())
}

fn number(at: i32) -> Value {
    Value::calculated(at as f64)
}

fn item(machine: &Machine, table: Value, at: i32) -> Value {
    machine.heap.get(table, number(at))
}

/// Keeps a function that has already moved items from being called again after a failed allocation.
fn without_retry(fault: Fault) -> Fault {
    if fault == Fault::Memory { Fault::Exhausted } else { fault }
}

/// Sets an item while rearranging a table.
fn store(machine: &mut Machine, table: Value, key: Value, value: Value) -> std::result::Result<(), Fault> {
    machine.raw_set(table, key, value).map_err(without_retry)
}

/// Like [`store`] for the first argument, but collects garbage if the table cannot grow.
fn store_rooted(
    machine: &mut Machine,
    arguments: Arguments,
    index: i32,
    value: Value,
) -> std::result::Result<(), Fault> {
    let (table, free) = (machine.argument(arguments, 1), arguments.function + arguments.count + 1);
    machine.thread.stack[free as usize] = value;
    machine.retrying(free + 1, |machine| machine.raw_set(table, number(index), value)).map_err(without_retry)
}

fn length(machine: &mut Machine, arguments: Arguments) -> std::result::Result<(Value, i32), Fault> {
    let table = machine.table_argument(arguments, 1)?;
    Ok((table, machine.heap.table(table).length() as i32))
}

fn concat(machine: &mut Machine, arguments: Arguments) -> Result {
    let separator = match machine.argument(arguments, 2) {
        value if value.is_nil() => machine.heap.string(b"")?,
        _ => machine.string_argument(arguments, 2)?,
    };
    machine.table_argument(arguments, 1)?;
    let first = machine.optional_integer(arguments, 3, 1)? as i32;
    let (table, length) = length(machine, arguments)?;
    let last = machine.optional_integer(arguments, 4, length as i64)? as i32;
    let mut text = Vec::new();
    for at in first as i64..=last as i64 {
        let value = item(machine, table, at as i32);
        if !machine.heap.append_value(&mut text, value)? {
            let mut message = b"invalid value (".to_vec();
            message.extend_from_slice(value.kind().name());
            message.extend_from_slice(b") at index ");
            crate::bytes::number::push_i64(&mut message, at);
            message.extend_from_slice(b" in table for 'concat'");
            return machine.fail(&message);
        }
        if at < last as i64 {
            machine.heap.append_value(&mut text, separator)?;
        }
        machine.heap.work(1)?;
    }
    machine.return_string(arguments, text)
}

fn foreach(machine: &mut Machine, arguments: Arguments) -> Result {
    machine.table_argument(arguments, 1)?;
    machine.function_argument(arguments, 2)?;
    next_call(machine, arguments, Value::NIL, false)
}

fn foreachi(machine: &mut Machine, arguments: Arguments) -> Result {
    machine.table_argument(arguments, 1)?;
    machine.function_argument(arguments, 2)?;
    next_call(machine, arguments, number(0), true)
}

/// Continues `foreach` or `foreachi` after a callback. A first result other than `nil` ends the iteration.
pub(super) fn called(machine: &mut Machine, arguments: Arguments, key: Value, only_items: bool) -> Result {
    let (start, count) = machine.delivered;
    let result = if count > 0 { machine.thread.stack[start as usize] } else { Value::NIL };
    if !result.is_nil() {
        return machine.return_value(arguments, result);
    }
    next_call(machine, arguments, key, only_items)
}

/// Invokes the callback for the entry after `key`.
fn next_call(machine: &mut Machine, arguments: Arguments, key: Value, only_items: bool) -> Result {
    let table = machine.argument(arguments, 1);
    let (key, value) = if only_items {
        let at = key.raw_number() + 1.0;
        if at > machine.heap.table(table).length() as f64 {
            return Ok(Next::Values(0));
        }
        (Value::calculated(at), machine.heap.get(table, Value::calculated(at)))
    } else {
        let entries = machine.heap.table(table);
        let Some(position) = entries.position(&machine.heap.strings, key) else {
            return machine.fault(b"invalid key to 'next'");
        };
        match entries.entry(position) {
            Some((key, value, _)) => (key, value),
            None => return Ok(Next::Values(0)),
        }
    };
    let free = (arguments.function + arguments.count + 1) as usize;
    let function = machine.argument(arguments, 2);
    machine.thread.stack[free..free + 3].copy_from_slice(&[function, key, value]);
    machine.next_task = Task::ForEach(key, only_items);
    machine.next_call = (free as u32, 2);
    Ok(Next::Call)
}

fn getn(machine: &mut Machine, arguments: Arguments) -> Result {
    let (_, length) = length(machine, arguments)?;
    machine.return_number(arguments, length as f64)
}

fn setn(machine: &mut Machine, arguments: Arguments) -> Result {
    machine.table_argument(arguments, 1)?;
    machine.fail(b"'setn' is obsolete")
}

fn maxn(machine: &mut Machine, arguments: Arguments) -> Result {
    let table = machine.table_argument(arguments, 1)?;
    let (mut greatest, mut position) = (0.0, 0);
    while let Some((key, _, next)) = machine.heap.table(table).entry(position) {
        if let Some(number) = key.as_number().filter(|&number| number > greatest) {
            greatest = number;
        }
        position = next;
    }
    machine.heap.steps -= position as i64 / 8;
    machine.return_number(arguments, greatest)
}

fn insert(machine: &mut Machine, arguments: Arguments) -> Result {
    let (table, length) = length(machine, arguments)?;
    let end = length.wrapping_add(1);
    match arguments.count {
        2 => {
            machine.raw_set(table, number(end), machine.argument(arguments, 2))?;
            Ok(Next::Values(0))
        }
        3 => {
            let at = machine.integer_argument(arguments, 2)? as i32;
            resume_insert(machine, arguments, end.max(at))
        }
        _ => machine.fail(b"wrong number of arguments to 'insert'"),
    }
}

/// Shifts items up, from `end` down to the insert position, then stores the new item. The position can be far below 1,
/// so this can be suspended.
pub(super) fn resume_insert(machine: &mut Machine, arguments: Arguments, mut end: i32) -> Result {
    let table = machine.argument(arguments, 1);
    let at = machine.integer_argument(arguments, 2)? as i32;
    while end > at {
        if end & 1 == 0 {
            machine.heap.steps -= 1 + take_deferred_steps();
            if machine.heap.steps < 0 {
                machine.next_task = Task::Insert(end);
                return Ok(Next::Again);
            }
        }
        let value = item(machine, table, end - 1);
        store_rooted(machine, arguments, end, value)?;
        end -= 1;
    }
    store_rooted(machine, arguments, at, machine.argument(arguments, 3))?;
    Ok(Next::Values(0))
}

fn remove(machine: &mut Machine, arguments: Arguments) -> Result {
    let (table, end) = length(machine, arguments)?;
    let at = machine.optional_integer(arguments, 2, end as i64)? as i32;
    if at < 1 || at > end {
        return Ok(Next::Values(0));
    }
    let removed = item(machine, table, at);
    machine.heap.steps -= (end - at) as i64 / 4;
    for at in at..end {
        let value = item(machine, table, at + 1);
        store(machine, table, number(at), value)?;
    }
    store(machine, table, number(end), Value::NIL)?;
    machine.return_value(arguments, removed)
}

/// The pending comparison of a quicksort step.
#[derive(Clone, Copy)]
enum Stage {
    /// Is the last item less than the first?
    Ends,
    /// Is the middle item less than the first?
    Middle,
    /// Is the last item less than the middle one?
    Last,
    /// Scanning upwards: is the next item less than the pivot?
    Up,
    /// Scanning downwards: is the pivot less than the next item?
    Down,
}

/// The state of a quicksort that is waiting for a comparison.
pub(crate) struct Sort {
    table: Value,
    function: Value,
    low: i32,
    high: i32,
    /// The ranges that remain to be sorted.
    ranges: Vec<(i32, i32)>,
    i: i32,
    j: i32,
    pivot: Value,
    stage: Stage,
    /// The operands of the pending comparison `a < b`.
    a: Value,
    b: Value,
    /// Whether a function was called to compare them, so that its result is waiting.
    awaits_result: bool,
}

impl Sort {
    pub fn values(&self) -> [Value; 3] {
        [self.pivot, self.a, self.b]
    }

    fn request_comparison(&mut self, stage: Stage, a: Value, b: Value) -> bool {
        (self.stage, self.a, self.b) = (stage, a, b);
        true
    }

    /// Starts sorting the next range. Returns false if there is none.
    fn begin(&mut self, machine: &Machine) -> bool {
        while self.low >= self.high {
            let Some((low, high)) = self.ranges.pop() else { return false };
            (self.low, self.high) = (low, high);
        }
        let (first, last) = (item(machine, self.table, self.low), item(machine, self.table, self.high));
        self.request_comparison(Stage::Ends, last, first)
    }

    fn end_range(&mut self, machine: &Machine) -> bool {
        self.low = self.high;
        self.begin(machine)
    }

    /// Starts partitioning around the middle item, once the first, middle and last items are in order.
    fn partition(&mut self, machine: &mut Machine) -> std::result::Result<bool, Fault> {
        if self.high - self.low == 2 {
            return Ok(self.end_range(machine));
        }
        let before = self.high - 1;
        self.pivot = item(machine, self.table, self.i);
        let other = item(machine, self.table, before);
        store(machine, self.table, number(self.i), other)?;
        store(machine, self.table, number(before), self.pivot)?;
        (self.i, self.j) = (self.low, before);
        Ok(self.up(machine))
    }

    fn up(&mut self, machine: &Machine) -> bool {
        self.i += 1;
        let value = item(machine, self.table, self.i);
        self.request_comparison(Stage::Up, value, self.pivot)
    }

    fn down(&mut self, machine: &Machine) -> bool {
        self.j -= 1;
        let value = item(machine, self.table, self.j);
        self.request_comparison(Stage::Down, self.pivot, value)
    }

    /// Continues with the result of the pending comparison. Returns false when the table is sorted.
    fn apply_comparison(&mut self, machine: &mut Machine, less: bool) -> std::result::Result<bool, Fault> {
        let (table, low, high) = (self.table, self.low, self.high);
        match self.stage {
            Stage::Ends => {
                if less {
                    store(machine, table, number(low), self.a)?;
                    store(machine, table, number(high), self.b)?;
                }
                if high - low == 1 {
                    return Ok(self.end_range(machine));
                }
                self.i = (low + high) / 2;
                let (middle, first) = (item(machine, table, self.i), item(machine, table, low));
                Ok(self.request_comparison(Stage::Middle, middle, first))
            }
            Stage::Middle => {
                if less {
                    store(machine, table, number(self.i), self.b)?;
                    store(machine, table, number(low), self.a)?;
                    return self.partition(machine);
                }
                let last = item(machine, table, high);
                Ok(self.request_comparison(Stage::Last, last, self.a))
            }
            Stage::Last => {
                if less {
                    store(machine, table, number(self.i), self.a)?;
                    store(machine, table, number(high), self.b)?;
                }
                self.partition(machine)
            }
            Stage::Up => {
                if !less {
                    return Ok(self.down(machine));
                }
                if self.i > high {
                    return machine.fail(b"invalid order function for sorting");
                }
                Ok(self.up(machine))
            }
            Stage::Down => {
                if less {
                    if self.j < low {
                        return machine.fail(b"invalid order function for sorting");
                    }
                    return Ok(self.down(machine));
                }
                let (from_below, from_above) = (item(machine, table, self.i), self.b);
                if self.j >= self.i {
                    store(machine, table, number(self.i), from_above)?;
                    store(machine, table, number(self.j), from_below)?;
                    return Ok(self.up(machine));
                }
                let pivot = item(machine, table, high - 1);
                store(machine, table, number(high - 1), from_below)?;
                store(machine, table, number(self.i), pivot)?;
                // Sort the smaller part first, which bounds the number of pending ranges.
                let i = self.i;
                if i - low < high - i {
                    self.ranges.push((i + 1, high));
                    self.high = i - 1;
                } else {
                    self.ranges.push((low, i - 1));
                    self.low = i + 1;
                }
                Ok(self.begin(machine))
            }
        }
    }
}

fn sort(machine: &mut Machine, arguments: Arguments) -> Result {
    let (table, length) = length(machine, arguments)?;
    let mut function = machine.argument(arguments, 2);
    if !function.is_nil() {
        function = machine.function_argument(arguments, 2)?;
    }
    let mut sort = Box::new(Sort {
        table,
        function,
        low: 1,
        high: length,
        ranges: Vec::new(),
        i: 0,
        j: 0,
        pivot: Value::NIL,
        stage: Stage::Ends,
        a: Value::NIL,
        b: Value::NIL,
        awaits_result: false,
    });
    if !sort.begin(machine) {
        return Ok(Next::Values(0));
    }
    compare(machine, arguments, sort)
}

/// Sorts until a comparison needs a function call, the step budget is used up, or the table is sorted.
fn compare(machine: &mut Machine, arguments: Arguments, mut sort: Box<Sort>) -> Result {
    loop {
        if machine.heap.steps < 0 {
            sort.awaits_result = false;
            machine.next_task = Task::Sort(sort);
            return Ok(Next::Again);
        }
        machine.heap.steps -= 1 + take_deferred_steps();
        let (mut a, mut b) = (sort.a, sort.b);
        let mut function = sort.function;
        if function.is_nil() {
            let less = if a.is_number() && b.is_number() {
                Some(a.raw_number() < b.raw_number())
            } else {
                machine.order(a, b).map(|order| order.is_lt())
            };
            if let Some(less) = less {
                if !sort.apply_comparison(machine, less)? {
                    return Ok(Next::Values(0));
                }
                continue;
            }
            (function, [a, b], _) = machine.comparison(a, b, false)?;
        }
        let free = (arguments.function + arguments.count + 1) as usize;
        machine.thread.stack[free..free + 3].copy_from_slice(&[function, a, b]);
        sort.awaits_result = true;
        machine.next_task = Task::Sort(sort);
        machine.next_call = (free as u32, 2);
        return Ok(Next::Call);
    }
}

pub(super) fn resume_sort(machine: &mut Machine, arguments: Arguments, mut sort: Box<Sort>) -> Result {
    if sort.awaits_result {
        let (start, count) = machine.delivered;
        let less = count > 0 && machine.thread.stack[start as usize].is_true();
        if !sort.apply_comparison(machine, less)? {
            return Ok(Next::Values(0));
        }
    }
    compare(machine, arguments, sort)
}
