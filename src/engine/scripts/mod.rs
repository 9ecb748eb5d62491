//! Lua scripting: EVAL, EVALSHA and SCRIPT, on the interpreter (the "machine") in [`crate::lua`].
//!
//! A script runs in its caller's session, with that session's permissions and database. Its writes, not its source, are
//! logged and replicated, as one atomic group. The machine returns to the engine for each call of the `redis` API.

mod cache;
mod command_flags;
mod convert;
pub(super) mod function_commands;
mod functions;
mod headroom;
mod key_locking;
mod library;
mod outcome;
mod recent;
mod slices;

use super::{Call, Engine, EngineHandler, Memory, Session, SessionId};
use crate::bytes::number::parse_i64;
use crate::commands::spec::{Spec, flags};
use crate::commands::{Handled, Outcome};
use crate::keyspace::Keyspace;
use crate::lua::{self, Machine};
use crate::resp::{Args, Fault, Reply, is_lost};
use cache::Cache;
pub(super) use cache::Script;
use functions::{Environment, Functions};
use headroom::{CHECK_STEPS, Headroom, KeysInUse};
use library::{CALL, PCALL, Words, serve_utility};
use slices::Paused;
use std::ptr::NonNull;
use std::rc::Rc;

crate::commands! {
    /// The commands that run programs on the server.
    pub static TABLE: EngineHandler, group "scripting";

    /// Runs a Lua script.
    "eval" {
        since "2.6.0", cost "Depends on the script that is executed.", flags [NOSCRIPT STALE SKIP_MONITOR MAY_REPLICATE NO_MANDATORY_KEYS MOVABLEKEYS],
        args "script numkeys:int [key@RW.access.update...] [arg...]",
        reply "any",
        marks [KEEPS RUNS_SOURCE],
        run eval,
    }
    /// Runs a read-only Lua script.
    "eval_ro" {
        since "7.0.0", cost "Depends on the script that is executed.", flags [READONLY NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS],
        args "script numkeys:int [key@RO.access...] [arg...]",
        reply "any",
        marks [KEEPS RUNS_SOURCE],
        run eval,
    }
    /// Runs a cached script by its SHA-1 hash.
    "evalsha" {
        since "2.6.0", cost "Depends on the script that is executed.", flags [NOSCRIPT STALE SKIP_MONITOR MAY_REPLICATE NO_MANDATORY_KEYS MOVABLEKEYS],
        args "sha1 numkeys:int [key@RW.access.update...] [arg...]",
        reply "any",
        marks [KEEPS RUNS_SHA],
        run evalsha,
    }
    /// Runs a cached read-only script by its SHA-1 hash.
    "evalsha_ro" {
        since "7.0.0", cost "Depends on the script that is executed.", flags [READONLY NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS],
        args "sha1 numkeys:int [key@RO.access...] [arg...]",
        reply "any",
        marks [KEEPS RUNS_SHA],
        run evalsha,
    }
    /// Manages Lua scripts.
    "script" {
        since "2.6.0", cost "Depends on subcommand.", flags [],
        args "",
        reply "container",
    }
    /// Exists for compatibility. The Lua debugger is not supported.
    "script|debug" {
        since "3.2.0", cost "O(1)", flags [NOSCRIPT],
        args "mode=(YES | SYNC | NO)",
        reply "ok",
        marks [NO_METHOD],
        run debug,
    }
    /// Returns whether each script is cached.
    "script|exists" {
        since "2.6.0", cost "O(N) with N being the number of scripts to check (so checking a single script is an O(1) operation).", flags [NOSCRIPT],
        args "sha1...",
        reply "[int]",
        tips "request_policy:all_shards response_policy:agg_logical_and",
        marks [REPEATS],
        run exists,
    }
    /// Clears the script cache.
    "script|flush" {
        since "2.6.0", cost "O(N) with N being the number of scripts in cache", flags [NOSCRIPT],
        args "[flush-type=(ASYNC | SYNC)]",
        reply "ok",
        tips "request_policy:all_nodes response_policy:all_succeeded",
        run flush,
    }
    /// Lists the subcommands.
    "script|help" {
        since "5.0.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run super::help,
    }
    /// Stops the running script, unless it has written data.
    "script|kill" {
        since "2.6.0", cost "O(1)", flags [NOSCRIPT ALLOW_BUSY],
        args "",
        reply "ok",
        tips "request_policy:all_shards response_policy:one_succeeded",
        run kill,
    }
    /// Caches a script without running it and returns its SHA-1 hash.
    "script|load" {
        since "2.6.0", cost "O(N) with N being the length in bytes of the script body.", flags [NOSCRIPT STALE],
        args "script",
        reply "bytes",
        tips "request_policy:all_nodes response_policy:all_succeeded",
        marks [KEEPS REPEATS],
        run load,
    }
}

/// The maximum size of the Lua heap, in bytes.
const MEMORY: usize = 32 << 20;

/// The default step limit for scripts that cannot be killed.
const STEPS: u64 = 500_000_000;

/// The number of steps that a call of the `redis` API costs.
const COMMAND: usize = 100;

/// The number of steps in a time slice, after which control can return to the host.
const SLICE: u64 = 2_000_000;

/// The error of a script that reached the Lua limit or the memory limit of the instance.
const OUT_OF_MEMORY: Fault = Fault::Text("ERR the script exceeded its memory limit");

/// The scripting state of an engine.
pub struct Scripts {
    /// `None` before the first script, and while a script is executing.
    interpreter: Option<Box<Interpreter>>,
    is_executing: bool,
    /// The machine and the cache of a script that is waiting for a command, so that compaction can move their blocks.
    lent: Option<(NonNull<Machine>, NonNull<Cache>)>,
    /// The protocol of the replies that the executing script receives. Its client's pushes keep the client's protocol.
    resp3: bool,
    step_limit: u64,
    /// The memory of the interpreter's values when it was last taken out.
    taken_bytes: usize,
    /// `busy-reply-threshold`, in milliseconds. With 0, other clients wait however long a script runs.
    busy_threshold: i64,
    keys_in_use: KeysInUse,
}

impl Default for Scripts {
    fn default() -> Self {
        Scripts {
            interpreter: None,
            is_executing: false,
            lent: None,
            resp3: false,
            step_limit: STEPS,
            taken_bytes: 0,
            busy_threshold: 5000,
            keys_in_use: KeysInUse::default(),
        }
    }
}

impl Scripts {
    /// Limits the steps of scripts that cannot be killed: those of in-process clients, and those in a transaction.
    pub fn set_step_limit(&mut self, steps: u64) {
        self.step_limit = steps;
    }

    /// Sets `busy-reply-threshold`.
    pub(super) fn set_busy_threshold(&mut self, millis: i64) {
        self.busy_threshold = millis;
    }

    /// Whether the command that is executing was called by a script.
    pub(super) fn is_executing(&self) -> bool {
        self.is_executing
    }

    /// Whether a command of `session` replies in RESP3, either to the client or to the script that called it.
    #[inline(always)]
    pub(super) fn replies_in_resp3(&self, session: &Session) -> bool {
        if cfg!(feature = "scripts") && self.is_executing { self.resp3 } else { session.resp3 }
    }

    /// The bytes of the Lua heap, the number of cached scripts, and the bytes of their sources.
    pub(super) fn script_figures(&self) -> (usize, usize, usize) {
        self.interpreter.as_ref().map_or((0, 0, 0), |scripts| {
            let (count, bytes) = scripts.cache.size();
            (scripts.machine.used(), count, bytes)
        })
    }

    /// The number of libraries, the number of functions, and the bytes of the libraries' sources.
    pub(super) fn function_figures(&self, keyspace: &Keyspace) -> (usize, usize, usize) {
        let libraries = &keyspace.libraries;
        let functions = self.interpreter.as_ref().map_or(0, |scripts| scripts.functions.count());
        (libraries.len(), functions, keyspace.library_bytes())
    }

    /// Takes the interpreter out, so that a script can run commands on the engine. Creates it on first use.
    fn take(&mut self, keyspace: &mut Keyspace, memory: &Memory) -> Box<Interpreter> {
        self.taken_bytes = self.heap_bytes();
        self.interpreter.take().unwrap_or_else(|| {
            let mut interpreter = Box::new(Interpreter::new(keyspace.rng.next_u64() as i32));
            interpreter.machine.set_memory_source(memory.source());
            interpreter.load_all(&keyspace.libraries);
            interpreter
        })
    }

    /// Puts the interpreter back after [`Scripts::take`], and releases the data of a finished script.
    fn put(&mut self, mut interpreter: Box<Interpreter>) {
        if interpreter.paused.is_none() {
            interpreter.machine.set_argument_globals([lua::Value::NIL; 2]);
            interpreter.machine.clean_up();
            self.keys_in_use.clear();
        }
        (self.interpreter, self.taken_bytes) = (Some(interpreter), 0);
    }

    /// The memory of the scripts' values, including garbage.
    pub(super) fn heap_bytes(&self) -> usize {
        self.interpreter
            .as_ref()
            .map_or(self.taken_bytes, |scripts| scripts.machine.used() + scripts.cache.heap_bytes())
    }

    /// The hashes of the keys that the running script needs.
    pub(super) fn keys_in_use(&self) -> &[u64] {
        self.keys_in_use.hashes()
    }

    /// Removes the interpreter with its cached scripts. The next script creates a new one.
    pub(super) fn detach(&mut self) -> Option<Box<Interpreter>> {
        self.interpreter.take()
    }

    /// Undoes [`Scripts::detach`].
    pub(super) fn attach(&mut self, interpreter: Option<Box<Interpreter>>) {
        self.interpreter = interpreter;
    }

    /// Loads all libraries again, which resets their variables.
    pub(super) fn reload_functions(&mut self, keyspace: &Keyspace) {
        if let Some(interpreter) = self.interpreter.as_mut().filter(|_| cfg!(feature = "scripts")) {
            interpreter.functions.clear(&mut interpreter.machine);
            interpreter.load_all(&keyspace.libraries);
        }
    }

    /// Compiles the libraries that were loaded with the keyspace.
    pub(super) fn ready_functions(&mut self, keyspace: &mut Keyspace, memory: &Memory) {
        if cfg!(feature = "scripts") && !keyspace.libraries.is_empty() {
            (self.interpreter, self.taken_bytes) = (Some(self.take(keyspace, memory)), 0);
        }
    }
}

/// The Lua machine, with its scripts and functions.
pub(crate) struct Interpreter {
    machine: Machine,
    cache: Cache,
    functions: Functions,
    environment: Environment,
    words: Words,
    /// The script that waits for its next slice.
    paused: Option<Paused>,
}

/// The state of a running script.
struct Run {
    script: Script,
    spec: &'static Spec,
    session: SessionId,
    /// The [`Script`] flags, with `NO_WRITES` added for a read-only command.
    flags: u8,
    /// The script has called `redis.setresp(3)`.
    resp3: bool,
    /// CLIENT CACHING preceded the script, and applies to all of its commands.
    caching: bool,
    /// The script has run a write command.
    has_written: bool,
    /// The readers of effects that the script has turned off with `redis.set_repl`. See
    /// [`crate::engine::storage::effects::EffectStream::mute`].
    muted: u8,
    /// Memory was over its limit when the script began.
    lacks_memory: bool,
    /// In a cluster, the hash slot of the keys that the script has used.
    slot: Option<u16>,
    /// The database that the script has selected, and that of its caller.
    db: usize,
    callers_db: usize,
    headroom: Headroom,
}

impl Run {
    fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }
}

impl Interpreter {
    fn new(seed: i32) -> Self {
        let mut machine = Machine::new(MEMORY);
        machine.seed(seed);
        library::open(&mut machine);
        let environment = Environment::new(&mut machine);
        let (cache, functions) = (Cache::default(), Functions::default());
        Interpreter { machine, cache, functions, environment, words: Words::default(), paused: None }
    }

    /// Compiles libraries that were accepted earlier.
    fn load_all(&mut self, libraries: &[Rc<[u8]>]) {
        for code in libraries {
            // A failure is reported by FCALL, which tries again.
            let _ = self.functions.reload(&mut self.machine, self.environment, code.clone());
        }
    }

    fn load_function(&mut self, code: &[u8], replaces: bool) -> Result<Rc<[u8]>, Fault> {
        self.functions.load(&mut self.machine, self.environment, code, replaces)
    }
}

fn eval(engine: &mut Engine, call: Call) -> Handled {
    run_script(engine, call, false)
}

fn evalsha(engine: &mut Engine, call: Call) -> Handled {
    run_script(engine, call, true)
}

/// EVAL and EVALSHA.
fn run_script(engine: &mut Engine, mut call: Call, by_sha: bool) -> Handled {
    let args = call.args;
    let keys = count_keys(args).inspect_err(|_| engine.show_monitors(call.session, call.spec, call.args, false))?;
    let is_request = engine.sessions.caller(call.session).is_request;
    let mut scripts = engine.scripts.take(&mut engine.keyspace, &engine.memory);
    let found = match by_sha {
        true => scripts.cache.find(args.at(1)),
        false => engine.compiling(&mut scripts, args.at(1).len(), |scripts| {
            scripts.cache.load(&mut scripts.machine, args.at(1), true, is_request)
        }),
    };
    engine.metrics.stats.evicted_scripts += std::mem::take(&mut scripts.cache.evicted);
    let found = found.inspect_err(|_| engine.show_monitors(call.session, call.spec, call.args, false));
    let is_large = args.size() > crate::memory::RESERVE;
    let handled = match found {
        Ok(script) if is_large => return run_on_stack(engine, scripts, &mut call, script, keys),
        Ok(script) => engine.begin_script(&mut scripts, &mut call, script, keys),
        Err(fault) => Err(fault),
    };
    engine.scripts.put(scripts);
    handled
}

/// Runs a script with large arguments. A running interpreter cannot move, so in the heap it could divide the only gap
/// for a copy of them.
#[cold]
#[inline(never)]
fn run_on_stack(engine: &mut Engine, boxed: Box<Interpreter>, call: &mut Call, script: Script, keys: usize) -> Handled {
    // The block frees the box now, rather than at the end of the function.
    let mut scripts = *{ boxed };
    let handled = engine.begin_script(&mut scripts, call, script, keys);
    engine.scripts.put(Box::new(scripts));
    handled
}

fn load(engine: &mut Engine, mut call: Call) -> Handled {
    let is_request = engine.sessions.caller(call.session).is_request;
    let mut scripts = engine.scripts.take(&mut engine.keyspace, &engine.memory);
    let source = call.args.at(2);
    let loaded = engine.compiling(&mut scripts, source.len(), |scripts| {
        scripts.cache.load(&mut scripts.machine, source, false, is_request)
    });
    engine.scripts.put(scripts);
    call.reply().bulk(&loaded?.name);
    Ok(Outcome::Done)
}

fn exists(engine: &mut Engine, mut call: Call) -> Handled {
    let count = call.args.len() - 2;
    call.reply().array(count);
    for sha in call.args.iter_from(2) {
        let is_there = engine.scripts.interpreter.as_ref().is_some_and(|scripts| scripts.cache.has(sha));
        call.reply().flag(is_there);
    }
    Ok(Outcome::Done)
}

fn flush(engine: &mut Engine, mut call: Call) -> Handled {
    if call.args.len() > 3 || call.args.len() == 3 && !call.args.is(2, "sync") && !call.args.is(2, "async") {
        return Err(Fault::Text("ERR SCRIPT FLUSH only support SYNC|ASYNC option"));
    }
    match &mut engine.scripts.interpreter {
        Some(scripts) if scripts.functions.count() > 0 => scripts.cache.clear(&mut scripts.machine),
        // The next script creates a new interpreter.
        _ => engine.scripts.interpreter = None,
    }
    call.reply().ok();
    Ok(Outcome::Done)
}

fn debug(_: &mut Engine, mut call: Call) -> Handled {
    match call.args.at(2).to_ascii_lowercase().as_slice() {
        b"no" => call.reply().ok(),
        b"yes" | b"sync" => return Err(Fault::Text("ERR the Lua debugger is not supported")),
        _ => return Err(Fault::Text("ERR Use SCRIPT DEBUG YES/SYNC/NO")),
    }
    Ok(Outcome::Done)
}

fn kill(engine: &mut Engine, mut call: Call) -> Handled {
    engine.scripts.kill(false)?;
    call.reply().ok();
    Ok(Outcome::Done)
}

/// Parses and validates the `numkeys` argument.
fn count_keys(args: Args) -> Result<usize, Fault> {
    let count = parse_i64(args.at(2)).ok_or(Fault::NotInteger)?;
    if count > args.len() as i64 - 3 {
        return Err(Fault::Text("ERR Number of keys can't be greater than number of args"));
    }
    usize::try_from(count).map_err(|_| Fault::Text("ERR Number of keys can't be negative"))
}

impl Engine {
    fn begin_script(&mut self, scripts: &mut Interpreter, call: &mut Call, script: Script, keys: usize) -> Handled {
        let id = call.session;
        let is_read_only = call.spec.has(flags::READONLY);
        let flags = script.flags | if is_read_only { Script::NO_WRITES } else { 0 };
        let lacks_memory = !self.has_room();
        let Some(session) = self.sessions.get(id) else { return Ok(Outcome::Done) };
        let (db, can_wait) = (session.db, !session.internal && session.transaction.is_none());
        let caching = session.tracks.as_ref().is_some_and(|tracks| tracks.caching);
        if flags & Script::ALLOW_STALE == 0 {
            self.replication.check_stale()?;
        }
        // Without a shebang, it is not known in advance whether a script writes.
        if script.flags & Script::DECLARED != 0 && script.flags & Script::NO_WRITES == 0 {
            if lacks_memory && script.flags & Script::ALLOW_OOM == 0 {
                return Err(Fault::lacking_room(self.keyspace.stored.is_full()));
            }
            if let Some(fault) = self.persist.refusal() {
                return Err(fault);
            }
            if is_read_only {
                return Err(Fault::Text("ERR Can not execute a script with write flag using *_ro command."));
            }
        }
        let (resp3, has_written, muted, spec) = (false, false, 0, call.spec);
        let (function, is_function) = (script.function, script.flags & Script::FUNCTION != 0);
        if self.cluster.is_enabled() && script.flags & Script::NO_CLUSTER != 0 {
            return Err(Fault::Text("ERR Can not run script on cluster, 'no-cluster' flag is set."));
        }
        let slot = (keys > 0 && self.cluster.is_enabled()).then(|| crate::bytes::key_slot(call.args.at(3)));
        let mut run = Run {
            script,
            spec,
            session: id,
            flags,
            resp3,
            caching,
            has_written,
            muted,
            lacks_memory,
            slot,
            db,
            callers_db: db,
            headroom: Headroom::new(scripts.machine.used()),
        };
        // A call whose script cannot be found or compiled is shown by its handler instead.
        self.show_monitors(id, call.spec, call.args, false);
        let machine = &mut scripts.machine;
        let given = machine.build(|machine| convert::create_arguments(machine, call.args, keys, is_function));
        if machine.is_full() {
            machine.collect_garbage();
            return Err(OUT_OF_MEMORY);
        }
        machine.set_clock((self.keyspace.now_us() - self.metrics.started_us()) as f64 / 1e6, self.metrics.stopwatch());
        machine.start(machine.pinned(function), if is_function { &given } else { &[] });

        if self.memory.usage().is_some_and(|usage| usage.is_tight()) {
            self.scripts.spare_keys(&self.keyspace, call.spec, call.args);
        }
        self.effects.begin_unit();
        let mut left = self.scripts.step_limit;
        loop {
            let ended = self.run_slice(scripts, &mut run);
            // A slice runs over by the length of its last operation.
            left = left.saturating_sub(SLICE + scripts.machine.steps_left().min(0).unsigned_abs());
            match ended {
                lua::Outcome::OutOfSteps if can_wait => {
                    return Ok(scripts.suspend(run, self.keyspace.now_us(), self.metrics.start_stopwatch()));
                }
                lua::Outcome::OutOfSteps if left > 0 => {}
                ended => {
                    self.effects.end_unit(&mut self.persist, &mut self.replication);
                    return self.answer_script(scripts, &run, ended, call.out, call.resp3);
                }
            }
        }
    }

    /// Writes the reply of a script that has ended. If it does not fit, this makes room and writes it again.
    fn answer_script(
        &mut self,
        scripts: &mut Interpreter,
        run: &Run,
        ended: lua::Outcome,
        out: &mut Vec<u8>,
        resp3: bool,
    ) -> Handled {
        let (start, is_done) = (out.len(), matches!(ended, lua::Outcome::Done));
        let handled = scripts.answer(&self.table, &mut self.metrics, run, ended, &mut Reply::new(out, resp3));
        let Interpreter { machine, cache, .. } = scripts;
        if !(is_done
            && handled.is_ok()
            && is_lost()
            && self.lending(machine, cache, |engine| engine.make_room_for_lost_reply(out, start)))
        {
            return handled;
        }
        scripts.answer(&self.table, &mut self.metrics, run, lua::Outcome::Done, &mut Reply::new(out, resp3))
    }

    /// Runs the machine for one slice. Meanwhile the caller's session uses the script's selected database.
    fn run_slice(&mut self, scripts: &mut Interpreter, run: &mut Run) -> lua::Outcome {
        if let Some(session) = self.sessions.get_mut(run.session) {
            session.db = run.db;
        }
        self.scripts.is_executing = true;
        let is_close = self.memory.usage().is_some_and(|usage| usage.is_close());
        let mut left = SLICE as i64;
        let ended = loop {
            let mut steps = left;
            if is_close {
                self.keep_headroom(scripts, run);
                steps = left.min(CHECK_STEPS);
            }
            match scripts.machine.run(steps as u64) {
                lua::Outcome::Call(number) => {
                    match number {
                        CALL | PCALL => self.holding(|engine| engine.serve_call(scripts, run, number == CALL)),
                        _ => serve_utility(&self.sessions, &self.config, &self.acl, &self.table, scripts, run, number),
                    }
                    scripts.words.trim();
                    scripts.machine.charge(COMMAND);
                }
                lua::Outcome::OutOfSteps if steps < left => {}
                ended => break ended,
            }
            left -= steps - scripts.machine.steps_left();
            if left <= 0 {
                break lua::Outcome::OutOfSteps;
            }
        };
        self.scripts.is_executing = false;
        if let Some(session) = self.sessions.get_mut(run.session) {
            run.db = std::mem::replace(&mut session.db, run.callers_db);
        }
        ended
    }
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod limits_tests;

impl crate::memory::Relocate for Scripts {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        if !cfg!(feature = "scripts") {
            return;
        }
        if let Some((mut machine, mut cache)) = self.lent {
            // SAFETY: `Engine::lending` borrows both exclusively, and does not use them.
            let (machine, cache) = unsafe { (machine.as_mut(), cache.as_mut()) };
            machine.relocate(mover);
            cache.relocate(mover);
        }
        if let Some(scripts) = self.interpreter.as_mut().filter(|scripts| scripts.paused.is_none()) {
            scripts.machine.relocate(mover);
            scripts.cache.relocate(mover);
            scripts.functions.relocate(mover);
            scripts.words.relocate(mover);
            mover.boxed(scripts);
        }
    }
}
