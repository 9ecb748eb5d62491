//! The `coroutine` library. Each coroutine is a [`Thread`] with its own stack. Switching between threads is in
//! `call.rs`.

use super::{Native, Task};
use crate::lua::call::{Arguments, Next};
use crate::lua::heap::Fault;
use crate::lua::machine::{MAIN, MARGIN, Machine, WINDOW};
use crate::lua::thread::{Status, Thread};
use crate::lua::value::Value;

type Result = std::result::Result<Next, Fault>;

/// The maximum depth of nested C calls in Lua 5.1. Each nested resume counts as one.
const MAX_C_CALLS: u32 = 200;

pub(super) fn open(machine: &mut Machine) -> std::result::Result<(), Fault> {
    machine.library(
        b"coroutine",
        &[
            (b"create", create),
            (b"resume", resume),
            (b"running", running),
            (b"status", status),
            (b"wrap", wrap),
            (b"yield", yields),
        ],
    )?;
    Ok(())
}

fn new_thread(machine: &mut Machine, arguments: Arguments) -> std::result::Result<u32, Fault> {
    let function = machine.argument(arguments, 1);
    if !function.is_closure() {
        return machine.bad_argument(1, b"Lua function expected");
    }
    let length = 1 + WINDOW + MARGIN;
    machine.heap.take(length * size_of::<Value>() + size_of::<Thread>() + 40)?;
    let mut stack = vec![Value::NIL; length];
    stack[0] = function;
    let environment = machine.thread.environment;
    machine.heap.threads.add(Thread { stack, environment, status: Status::Suspended, ..Thread::default() })
}

fn create(machine: &mut Machine, arguments: Arguments) -> Result {
    let thread = new_thread(machine, arguments)?;
    machine.return_value(arguments, Value::thread(thread))
}

fn wrap(machine: &mut Machine, arguments: Arguments) -> Result {
    let thread = Value::thread(new_thread(machine, arguments)?);
    let native = machine.heap.new_native(Native { run: call_wrapped, data: [thread, Value::NIL, Value::NIL] })?;
    machine.return_value(arguments, native)
}

fn status_of(machine: &Machine, thread: Value) -> Status {
    if thread.place() == machine.current {
        return machine.thread.status;
    }
    machine.heap.threads.slots[thread.place() as usize].status
}

fn status_name(status: Status) -> &'static [u8] {
    match status {
        Status::Suspended => b"suspended",
        Status::Running => b"running",
        Status::Normal => b"normal",
        Status::Dead => b"dead",
    }
}

fn thread_argument(machine: &mut Machine, arguments: Arguments) -> std::result::Result<Value, Fault> {
    let thread = machine.argument(arguments, 1);
    if !thread.is_thread() {
        return machine.bad_argument(1, b"coroutine expected");
    }
    Ok(thread)
}

/// Resumes a coroutine with the arguments from position `first` on.
fn resume_thread(machine: &mut Machine, arguments: Arguments, thread: Value, first: u32, wrapped: bool) -> Result {
    let status = status_of(machine, thread);
    let error = if status != Status::Suspended {
        [b"cannot resume ", status_name(status), b" coroutine"].concat()
    } else if machine.thread.depth >= MAX_C_CALLS {
        b"C stack overflow".to_vec()
    } else {
        machine.next_task = Task::Resumed { wrapped, failed: false };
        machine.next_call = (thread.place(), arguments.function + first);
        return Ok(Next::Resume);
    };
    let error = machine.heap.string(&error)?;
    report_error(machine, arguments, error, wrapped)
}

/// Reports a failed resume: `coroutine.resume` returns the error, and a wrapped function raises it.
fn report_error(machine: &mut Machine, arguments: Arguments, error: Value, wrapped: bool) -> Result {
    if !wrapped {
        return machine.return_values(arguments, &[Value::FALSE, error]);
    }
    machine.error = error;
    if error.is_string() || error.is_number() {
        let mut text = machine.position(1);
        machine.heap.append_value(&mut text, error)?;
        machine.error = machine.heap.own_string(text)?;
    }
    Err(Fault::Raised)
}

fn resume(machine: &mut Machine, arguments: Arguments) -> Result {
    let thread = thread_argument(machine, arguments)?;
    resume_thread(machine, arguments, thread, 2, false)
}

fn call_wrapped(machine: &mut Machine, arguments: Arguments) -> Result {
    let native = machine.thread.stack[arguments.function as usize];
    let thread = machine.heap.natives.slots[native.place() as usize].data[0];
    resume_thread(machine, arguments, thread, 1, true)
}

/// Completes a resume after the coroutine has yielded, returned or failed.
pub(super) fn resumed(machine: &mut Machine, arguments: Arguments, wrapped: bool, failed: bool) -> Result {
    let (start, count) = machine.delivered;
    let (from, to) = (start as usize, arguments.function as usize);
    if failed {
        return report_error(machine, arguments, machine.thread.stack[from], wrapped);
    }
    let first = !wrapped as usize;
    machine.thread.stack.copy_within(from..from + count as usize, to + first);
    if !wrapped {
        machine.thread.stack[to] = Value::TRUE;
    }
    Ok(Next::Values(count + first as u32))
}

fn yields(machine: &mut Machine, _: Arguments) -> Result {
    if machine.thread.depth > machine.thread.start_depth {
        return machine.fault(b"attempt to yield across metamethod/C-call boundary");
    }
    Ok(Next::Yield)
}

fn running(machine: &mut Machine, arguments: Arguments) -> Result {
    let thread = if machine.current == MAIN { Value::NIL } else { Value::thread(machine.current) };
    machine.return_value(arguments, thread)
}

fn status(machine: &mut Machine, arguments: Arguments) -> Result {
    let thread = thread_argument(machine, arguments)?;
    let name = machine.heap.string(status_name(status_of(machine, thread)))?;
    machine.return_value(arguments, name)
}
