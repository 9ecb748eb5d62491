//! Turns the end of a script into a reply: its return value, an uncaught Lua error with its location, or an error for
//! running out of memory or steps.
//!
//! An error that comes from a command in the script is already in the error statistics, and is not counted again.

use super::{Interpreter, OUT_OF_MEMORY, Run, Script, convert};
use crate::commands::{Handled, Outcome};
use crate::engine::{Metrics, Table};
use crate::lua::{self, Machine, Value, excerpt};
use crate::resp::{Fault, Reply};

impl Interpreter {
    /// Writes the result or the error of a script that has ended.
    pub(super) fn answer(
        &mut self,
        table: &Table,
        metrics: &mut Metrics,
        run: &Run,
        ended: lua::Outcome,
        reply: &mut Reply,
    ) -> Handled {
        let machine = &mut self.machine;
        match ended {
            lua::Outcome::Done => {
                let value = machine.results().first().copied().unwrap_or(Value::NIL);
                convert::write(machine, value, reply, run.resp3)?;
                let error = machine.field(value, b"err");
                if error.is_string() && !is_counted(machine, value) {
                    metrics.count_error(Fault::made(excerpt(machine.bytes(error))).code());
                }
                if let Some(command) = error.is_string().then(|| table.find_name(run.spec.name.as_bytes())).flatten() {
                    metrics.count_failed(command);
                }
                Ok(Outcome::Done)
            }
            lua::Outcome::Failed(failure) => answer_failure(table, metrics, machine, run, failure, reply),
            lua::Outcome::OutOfMemory => {
                machine.set_argument_globals([Value::NIL; 2]);
                machine.collect_garbage();
                if run.has(Script::FUNCTION) {
                    self.functions.release_state(machine, self.environment, &run.script.name);
                }
                Err(OUT_OF_MEMORY)
            }
            _ => Err(Fault::Text("ERR the script exceeded its step limit and was stopped")),
        }
    }
}

/// Whether an error came from a command, which has already added it to the statistics.
fn is_counted(machine: &Machine, error: Value) -> bool {
    machine.field(error, b"ignore_error_stats_update").is_true()
}

/// The message of an uncaught error in two parts: its beginning, and the rest, which may be too large to copy.
pub(super) fn failure_text(machine: &Machine, error: Value) -> (Vec<u8>, &[u8]) {
    let (prefix, message): (&[u8], _) = match machine.field(error, b"err") {
        message if message.is_string() => (b"", machine.bytes(message)),
        _ if error.is_string() => (b"ERR ", machine.bytes(error)),
        _ if error.is_table() => (b"ERR unknown error", &[]),
        _ => return ([b"ERR ", &machine.text(error)[..]].concat(), &[]),
    };
    let (head, tail) = message.split_at(excerpt(message).len());
    ([prefix, head].concat(), tail)
}

fn answer_failure(
    table: &Table,
    metrics: &mut Metrics,
    machine: &Machine,
    run: &Run,
    failure: lua::Failure,
    reply: &mut Reply,
) -> Handled {
    let (head, tail) = failure_text(machine, failure.error);
    let location = failure.place.map_or(Vec::new(), |(chunk, line)| {
        [b" script: ", excerpt(&run.script.name), b", on ", &chunk, format!(":{line}.").as_bytes()].concat()
    });
    if !is_counted(machine, failure.error) {
        let fault = Fault::made([&head[..], &location].concat());
        if tail.is_empty() {
            return Err(fault);
        }
        metrics.count_error(fault.code());
    }
    if let Some(command) = table.find_name(run.spec.name.as_bytes()) {
        metrics.count_failed(command);
    }
    convert::line(reply, b'-', &[&head, tail, &location]);
    Ok(Outcome::Done)
}
