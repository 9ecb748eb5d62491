//! The `redis` API of Lua scripts: `redis.call`, `redis.pcall` and utilities such as `redis.log`.
//!
//! The Lua interpreter (the "machine") knows nothing about the engine. Each API call suspends it, and the engine
//! resumes it with a result or an error. A script's commands bypass `command/dispatch.rs`, so their permissions, cluster slots
//! and memory are checked here.

use super::convert::{error, measure_reply, value_of};
use super::{Interpreter, Run, Script};
use crate::bytes::number::{push_f64, push_i64};
use crate::bytes::{append, sha1_hex};
use crate::commands::spec::flags;
use crate::engine::command::call::OnWait;
use crate::engine::command::may_write::RequestFlags;
use crate::engine::command::table::{Command, Run as Runs, Table};
use crate::engine::storage::effects::{LOG, REPLICAS};
use crate::engine::{Acl, Config, Engine, Metrics, Sessions};
use crate::lua::{Machine, Value, excerpt};
use crate::resp::{Args, Fault, Span};

/// The API functions. A function's index is its number as a host function of the machine.
pub(super) const FUNCTIONS: &[&str] = &[
    "call",
    "pcall",
    "error_reply",
    "status_reply",
    "sha1hex",
    "log",
    "setresp",
    "set_repl",
    "replicate_commands",
    "acl_check_cmd",
    "breakpoint",
    "debug",
    "register_function",
];

/// The numbers of `call` and `pcall`.
pub(super) const CALL: u32 = 0;
pub(super) const PCALL: u32 = 1;

/// The number of functions that scripts see. The last one is only for libraries.
const COMMON: usize = FUNCTIONS.len() - 1;

pub(super) const LOG_LEVELS: [(&str, u32); 4] =
    [("LOG_DEBUG", 0), ("LOG_VERBOSE", 1), ("LOG_NOTICE", 2), ("LOG_WARNING", 3)];

const REPLICATION: [(&str, u32); 5] =
    [("REPL_NONE", 0), ("REPL_AOF", 1), ("REPL_SLAVE", 2), ("REPL_REPLICA", 2), ("REPL_ALL", 3)];

/// The Redis version as a number, with one byte each for major, minor and patch.
const VERSION: u32 = 0x0007_0400;

/// Reusable buffers for the arguments and the reply of a command that a script calls.
#[derive(Default)]
pub(super) struct Words {
    bytes: Vec<u8>,
    spans: Vec<Span>,
    reply: Vec<u8>,
}

/// Adds these constants and the Redis version to a table.
pub(super) fn register_constants(machine: &mut Machine, table: Value, constants: &[(&str, u32)]) {
    for &(name, number) in constants.iter().chain(&[("REDIS_VERSION_NUM", VERSION)]) {
        machine.set_field(table, name.as_bytes(), Value::number(number as f64));
    }
    let version = machine.string(crate::engine::REDIS_VERSION.as_bytes());
    machine.set_field(table, b"REDIS_VERSION", version);
}

/// Makes the API a global under Redis' name and Valkey's.
pub(super) fn set_api(machine: &mut Machine, globals: Value, api: Value) {
    machine.set_field(globals, b"redis", api);
    machine.set_field(globals, b"server", api);
}

/// Sets up the globals of scripts, and makes them read-only.
pub(super) fn open(machine: &mut Machine) {
    let redis = machine.table(0, 32);
    for (number, name) in FUNCTIONS.iter().take(COMMON).enumerate() {
        let function = machine.host_function(number as u32);
        machine.set_field(redis, name.as_bytes(), function);
    }
    register_constants(machine, redis, &[LOG_LEVELS.as_slice(), &REPLICATION].concat());
    let globals = machine.globals();
    set_api(machine, globals, redis);
    machine.refuse_unknown(globals);
    machine.protect(globals);
    machine.protect(machine.string_metatable());
}

/// The result of an API function, or the error that it raises.
type Raised = Result<Value, &'static str>;

/// A log level and a message.
pub(super) type Line = (u8, Vec<u8>);

/// Parses the arguments of `redis.log`.
pub(super) fn log_line(machine: &Machine) -> Result<Line, &'static str> {
    let [level, words @ ..] = machine.arguments() else { return Err(TOO_FEW_LOG_ARGUMENTS) };
    if words.is_empty() {
        return Err(TOO_FEW_LOG_ARGUMENTS);
    }
    let level = level.as_number().ok_or("ERR First argument must be a number (log level).")?;
    if !(0.0..=3.0).contains(&level) {
        return Err("ERR Invalid log level.");
    }
    let mut line = Vec::new();
    for (index, &word) in words.iter().filter(|word| word.is_string() || word.is_number()).enumerate() {
        if index > 0 {
            line.push(b' ');
        }
        if word.is_number() {
            line.extend_from_slice(&machine.text(word));
        }
        line.extend_from_slice(excerpt(machine.bytes(word)));
        if excerpt(&line).len() < line.len() || excerpt(machine.bytes(word)).len() < machine.bytes(word).len() {
            line = [excerpt(&line), b"..."].concat();
            break;
        }
    }
    Ok((level as u8, line))
}

/// Raised after [`Machine::require`] fails. Scripts never see it, because the machine stops first.
pub(super) const NO_MEMORY: &str = "ERR not enough memory";

/// Bytes that each buffer of [`Words`] may retain between calls.
const RETAINED: usize = 16 << 10;

/// Enough arguments for a command with one large value and its options.
const MAX_STACK_SPANS: usize = 16;

/// An upper bound for the total length of the current call's arguments as strings.
pub(super) fn argument_size(machine: &Machine) -> usize {
    const MAX_NUMBER_LENGTH: usize = 32;
    let mut size = 0usize;
    for &value in machine.arguments() {
        size = size.saturating_add(if value.is_number() { MAX_NUMBER_LENGTH } else { machine.bytes(value).len() });
    }
    size
}

const TOO_FEW_LOG_ARGUMENTS: &str = "ERR redis.log() requires two arguments or more.";

/// Handles a call of any API function other than `redis.call` and `redis.pcall`.
#[inline(never)]
pub(super) fn serve_utility(
    sessions: &Sessions,
    config: &Config,
    acl: &Acl,
    table: &Table,
    scripts: &mut Interpreter,
    run: &mut Run,
    number: u32,
) {
    let Interpreter { machine, words, .. } = scripts;
    let name = FUNCTIONS.get(number as usize).copied().unwrap_or_default();
    let given = machine.arguments().len();
    let first = machine.arguments().first().copied().unwrap_or(Value::NIL);
    let answer: Raised = match name {
        "error_reply" | "status_reply" if given != 1 || !first.is_string() => {
            Ok(error(machine, b"ERR wrong number or type of arguments", false))
        }
        "error_reply" if !machine.require(argument_size(machine)) => Err(NO_MEMORY),
        "error_reply" => {
            let text = machine.bytes(first);
            let text = text.strip_prefix(b"-").unwrap_or(text).to_vec();
            let text = if text.is_empty() { b"ERR ".to_vec() } else { text };
            Ok(error(machine, &text, false))
        }
        "status_reply" => {
            let table = machine.table(0, 1);
            machine.set_field(table, b"ok", first);
            Ok(table)
        }
        "sha1hex" if given != 1 => Err("ERR wrong number of arguments"),
        "sha1hex" => {
            machine.charge(machine.bytes(first).len());
            let hash = if first.is_number() { sha1_hex(&machine.text(first)) } else { sha1_hex(machine.bytes(first)) };
            Ok(machine.string(&hash))
        }
        "log" => log_line(machine).map(|(level, text)| {
            config.log(level, &text);
            Value::NIL
        }),
        "register_function" => Err("ERR redis.register_function can only be called on FUNCTION LOAD command"),
        "setresp" if given != 1 => Err("ERR redis.setresp() requires one argument."),
        "setresp" => match first.as_number() {
            Some(version) if version == 2.0 || version == 3.0 => {
                run.resp3 = version == 3.0;
                Ok(Value::NIL)
            }
            _ => Err("ERR RESP version must be 2 or 3."),
        },
        "set_repl" if given != 1 => Err("ERR redis.set_repl() requires one argument."),
        "set_repl" => match first.as_number() {
            Some(flags) if (0.0..=3.0).contains(&flags) => {
                run.muted = !(flags as u8) & (LOG | REPLICAS);
                Ok(Value::NIL)
            }
            _ => Err("ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE."),
        },
        "replicate_commands" => Ok(Value::TRUE),
        "acl_check_cmd" => match gather(machine, words) {
            Err(text) => Err(text),
            Ok(()) => match find_command(table, words.args()) {
                Err(_) => Err("ERR Invalid command passed to redis.acl_check_cmd()"),
                Ok(command) => Ok(Value::boolean(acl.is_permitted(sessions, run.session, command, words.args()))),
            },
        },
        "breakpoint" => Ok(Value::FALSE),
        _ => Ok(Value::NIL),
    };
    match answer {
        Ok(Value::NIL) if name != "breakpoint" => machine.answer(&[]),
        Ok(value) => machine.answer(&[value]),
        Err(text) => {
            let error = error(machine, text.as_bytes(), false);
            machine.raise(error);
        }
    }
}

/// Counts a command that a script was not allowed to run, even if the script catches the error.
fn count_rejection(metrics: &mut Metrics, table: &Table, words: &Words, fault: Fault) -> (Fault, bool) {
    if let Ok(command) = find_command(table, words.args()) {
        metrics.count_rejected(command);
    }
    metrics.count_error(fault.code());
    (fault, true)
}

impl Engine {
    /// `redis.call`, which `raises` errors, and `redis.pcall`.
    #[inline(always)]
    pub(super) fn serve_call(&mut self, scripts: &mut Interpreter, run: &mut Run, raises: bool) {
        let Interpreter { machine, cache, words, .. } = scripts;
        let (size, count) = (argument_size(machine), machine.arguments().len());
        if size > RETAINED {
            self.lending(machine, cache, |engine| engine.make_room_for_script(size, count, size));
        }
        let answer = match gather(machine, words) {
            Ok(()) => self
                .lending(machine, cache, |engine| engine.call_from_script(run, words))
                .map_err(|fault| count_rejection(&mut self.metrics, &self.table, words, fault)),
            Err(text) => Err((Fault::Text(text), false)),
        };
        if answer.is_ok() && words.reply.len() > RETAINED {
            let (size, (count, longest)) = (words.reply.len(), measure_reply(&words.reply));
            // The buffer may have doubled for its last bytes.
            words.reply.shrink_to_fit();
            if let Ok(command) = find_command(&self.table, words.args()) {
                self.scripts.spare_keys(&self.keyspace, command.spec, words.args());
            }
            self.memory.running.held.call = words.heap_bytes();
            self.lending(machine, cache, |engine| engine.make_room_for_script(size, count, longest));
        }
        let (value, failed) = match answer {
            Ok(()) => (
                machine.build(|machine| value_of(machine, &words.reply, run.resp3)),
                matches!(words.reply[..], [b'-', ..]),
            ),
            Err((fault, is_counted)) => (error(machine, &fault.bytes(), is_counted), true),
        };
        match failed && raises {
            true => machine.raise(value),
            false => machine.answer(&[value]),
        }
        machine.charge(words.reply.len() / 16);
    }

    /// Runs a command for a script, with its admission checks and side effects. The reply goes to `words`.
    #[inline(always)]
    fn call_from_script(&mut self, run: &mut Run, words: &mut Words) -> Result<(), Fault> {
        words.reply.clear();
        self.memory.running.held.call = words.heap_bytes();
        if words.bytes.len() <= crate::memory::RESERVE || words.spans.len() > MAX_STACK_SPANS {
            return self.run_for_script(run, Args::new(&words.bytes, &words.spans), &mut words.reply);
        }
        // The list cannot move during the command, so in the heap it could divide the only gap for a large value.
        let mut stack = [Span { start: 0, len: 0 }; MAX_STACK_SPANS];
        let spans = &mut stack[..words.spans.len()];
        spans.iter_mut().zip(std::mem::take(&mut words.spans)).for_each(|(slot, span)| *slot = span);
        let result = self.run_for_script(run, Args::new(&words.bytes, spans), &mut words.reply);
        words.spans = spans.to_vec();
        result
    }

    fn run_for_script(&mut self, run: &mut Run, args: Args, out: &mut Vec<u8>) -> Result<(), Fault> {
        let command = find_command(&self.table, args)?;
        let (spec, id) = (command.spec, run.session);
        if !spec.takes(args.len()) || matches!(command.run, Runs::Container) {
            return Err(Fault::Text("ERR Wrong number of args calling Redis command from script"));
        }
        if spec.has(flags::NOSCRIPT) {
            return Err(Fault::Text("ERR This Redis command is not allowed from script"));
        }
        if !spec.has(flags::STALE) && !run.has_written && self.replication.check_stale().is_err() {
            return Err(Fault::Text("ERR Can not execute the command on a stale replica"));
        }
        if self.sessions.get(id).is_some_and(|session| !session.unrestricted) {
            self.acl.check_in_script(&mut self.sessions, id, command, args, self.keyspace.now()).map_err(|fault| {
                let text = fault.bytes();
                Fault::made([b"ERR ACL failure in script: ", text.strip_prefix(b"NOPERM ").unwrap_or(&text)].concat())
            })?;
        }
        let request = RequestFlags::declared(spec);
        if run.has(Script::NO_WRITES) && request.may_write() {
            return Err(Fault::Text("ERR Write commands are not allowed from read-only scripts."));
        }
        // A script that has written must run to its end, to stay atomic.
        if !run.has_written {
            if self.persist.refuses() && request.writes() {
                self.persist.refusal().map_or(Ok(()), Err)?;
            }
            if self.replication.restricts_writes() {
                self.replication.check_role(&self.sessions, request, self.keyspace.now())?;
            }
            if spec.has(flags::DENYOOM) && run.lacks_memory && !run.has(Script::ALLOW_OOM) {
                return Err(Fault::lacking_room(self.keyspace.stored.is_full()));
            }
            if self.space_check.is_on && request.writes() {
                self.check_space_in_script(id, spec, args)?;
            }
        }
        if self.cluster.is_enabled() && spec.visits_keys() {
            let crosses = !run.has(Script::DECLARED) || run.has(Script::ALLOW_CROSS_SLOT);
            let is_read_only = run.has(Script::NO_WRITES);
            let cluster_flags = self.sessions.get(id).map(|session| session.cluster_flags).unwrap_or_default();
            let found = self.cluster.route_for_script(&mut self.keyspace, cluster_flags, spec, args, is_read_only)?;
            if found.is_some_and(|found| !crosses && *run.slot.get_or_insert(found) != found) {
                return Err(Fault::Text("ERR Script attempted to access keys that do not hash to the same slot"));
            }
        }
        self.check_room(id, command.for_call(args), args).map_err(|fault| self.reported(fault))?;
        run.has_written |= request.writes();
        self.scripts.resp3 = run.resp3;
        if let Some(tracks) = self.sessions.get_mut(id).and_then(|session| session.tracks.as_deref_mut()) {
            tracks.caching = run.caching;
        }
        // The log names positions in collections in parts, so it must have every change before them.
        let unmuted = if self.keyspace.stored.may_have_parts() { LOG } else { 0 };
        self.effects.mute(run.muted & !unmuted);
        self.run_requested(id, command, args, out, OnWait::Refuse);
        self.effects.mute(0);
        Ok(())
    }
}

impl Words {
    fn heap_bytes(&self) -> usize {
        self.bytes.capacity() + self.reply.capacity() + self.spans.capacity() * size_of::<Span>()
    }

    /// Frees the buffers after a large call.
    pub(super) fn trim(&mut self) {
        if self.bytes.capacity().max(self.reply.capacity()).max(self.spans.capacity() * size_of::<Span>()) > RETAINED {
            *self = Words::default();
        }
    }

    fn args(&self) -> Args<'_> {
        Args::new(&self.bytes, &self.spans)
    }
}

/// Copies the arguments of the pending Lua call into `words`.
fn gather(machine: &mut Machine, words: &mut Words) -> Result<(), &'static str> {
    words.bytes.clear();
    words.spans.clear();
    if machine.arguments().is_empty() {
        return Err("ERR Please specify at least one argument for this redis lib call");
    }
    let (size, count) = (argument_size(machine), machine.arguments().len());
    if size > words.bytes.capacity() || count > words.spans.capacity() {
        if !machine.require(size.saturating_add(count * size_of::<Span>())) {
            return Err(NO_MEMORY);
        }
        words.bytes.reserve_exact(size);
        words.spans.reserve_exact(count);
    }
    machine.charge(count + size / 16);
    for &value in machine.arguments() {
        let start = words.bytes.len();
        if value.is_string() {
            append(&mut words.bytes, machine.bytes(value));
        } else if let Some(number) = value.as_number() {
            // Integers are formatted without an exponent.
            match number as i64 {
                whole if whole as f64 == number && whole.unsigned_abs() < 1 << 62 => push_i64(&mut words.bytes, whole),
                _ => push_f64(&mut words.bytes, number),
            }
        } else {
            return Err("ERR Lua redis lib command arguments must be strings or integers");
        }
        words.spans.push(Span { start: start as u32, len: (words.bytes.len() - start) as u32 });
    }
    Ok(())
}

/// Finds the command that a script names. The caller checks its arity.
fn find_command(table: &Table, args: Args) -> Result<Command, Fault> {
    const UNKNOWN: Fault = Fault::Text("ERR Unknown Redis command called from script");
    let Some(command) = table.look_up(&table.real_name(excerpt(args.at(0)))) else { return Err(UNKNOWN) };
    if !command.is_plain && command.spec.name.contains('|') {
        return Err(UNKNOWN);
    }
    match command.has_subcommands && args.len() > 1 {
        true => table.find_sub(command.spec, args.at(1)).ok_or(UNKNOWN),
        false => Ok(*command),
    }
}

impl crate::memory::Relocate for Words {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.bytes);
        mover.vector(&mut self.spans);
        mover.vector(&mut self.reply);
    }
}
