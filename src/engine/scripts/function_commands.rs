//! FUNCTION, which manages libraries of Lua functions, and FCALL, which runs one. `functions.rs` loads the libraries.
//!
//! Unlike cached scripts, libraries are data, so every change is copied to the keyspace to be saved and replicated.

use super::Interpreter;
use super::cache::FLAGS;
use super::functions::{Function, Functions, UNKNOWN_FLAG};
use super::key_locking::without_key_locking;
use crate::bytes::glob;
use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Engine, EngineHandler};
use crate::rdb::{dump_libraries, open, read_libraries};
use crate::resp::{Fault, Reply};
use std::rc::Rc;

crate::commands! {
    /// The commands of functions that the server keeps.
    pub static TABLE: EngineHandler, group "scripting";

    /// Calls a function.
    "fcall" {
        since "7.0.0", cost "Depends on the function that is executed.", flags [NOSCRIPT STALE SKIP_MONITOR MAY_REPLICATE NO_MANDATORY_KEYS MOVABLEKEYS],
        args "function numkeys:int [key@RW.access.update...] [arg...]",
        reply "any",
        marks [KEEPS RUNS_FUNCTION],
        run call,
    }
    /// Calls a read-only function.
    "fcall_ro" {
        since "7.0.0", cost "Depends on the function that is executed.", flags [READONLY NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS],
        args "function numkeys:int [key@RO.access...] [arg...]",
        reply "any",
        marks [KEEPS RUNS_FUNCTION],
        run call,
    }
    /// Manages function libraries.
    "function" {
        since "7.0.0", cost "Depends on subcommand.", flags [],
        args "",
        reply "container",
    }
    /// Deletes a library with its functions.
    "function|delete" {
        since "7.0.0", cost "O(1)", flags [WRITE NOSCRIPT],
        args "library-name",
        reply "ok",
        tips "request_policy:all_shards response_policy:all_succeeded",
        run delete,
    }
    /// Serializes all libraries for FUNCTION RESTORE.
    "function|dump" {
        since "7.0.0", cost "O(N) where N is the number of functions", flags [NOSCRIPT],
        args "",
        reply "raw",
        marks [REPEATS],
        run dump,
    }
    /// Deletes all libraries.
    "function|flush" {
        since "7.0.0", cost "O(N) where N is the number of functions deleted", flags [WRITE NOSCRIPT],
        args "[flush-type=(ASYNC | SYNC)]",
        reply "ok",
        tips "request_policy:all_shards response_policy:all_succeeded",
        run flush,
    }
    /// Lists the subcommands.
    "function|help" {
        since "7.0.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run crate::engine::help,
    }
    /// Stops the running function, unless it has written data.
    "function|kill" {
        since "7.0.0", cost "O(1)", flags [NOSCRIPT ALLOW_BUSY],
        args "",
        reply "ok",
        tips "request_policy:all_shards response_policy:one_succeeded",
        run kill,
    }
    /// Describes the libraries and their functions.
    "function|list" {
        since "7.0.0", cost "O(N) where N is the number of functions", flags [NOSCRIPT],
        args "[LIBRARYNAME library-name-pattern] [WITHCODE]",
        reply "any",
        tips "nondeterministic_output_order",
        marks [REPEATS],
        run list,
    }
    /// Loads a function library and returns its name.
    "function|load" {
        since "7.0.0", cost "O(1) (considering compilation time is redundant)", flags [WRITE DENYOOM NOSCRIPT],
        args "[REPLACE] function-code",
        reply "bytes",
        tips "request_policy:all_shards response_policy:all_succeeded",
        run load,
    }
    /// Loads libraries from a FUNCTION DUMP payload.
    "function|restore" {
        since "7.0.0", cost "O(N) where N is the number of functions on the payload", flags [WRITE DENYOOM NOSCRIPT],
        args "serialized-value [policy=(FLUSH | APPEND | REPLACE)]",
        reply "ok",
        tips "request_policy:all_shards response_policy:all_succeeded",
        run restore,
    }
    /// Describes the running function and counts the loaded functions.
    "function|stats" {
        since "7.0.0", cost "O(1)", flags [NOSCRIPT ALLOW_BUSY],
        args "",
        reply "any",
        tips "nondeterministic_output request_policy:all_shards response_policy:special",
        marks [REPEATS],
        run stats,
    }
}

impl Engine {
    /// Runs `act` with the interpreter. If it `changes` the libraries and succeeds, copies their code to the keyspace.
    /// `act` returns the name of a library if it has changed only that one.
    fn with_functions(
        &mut self,
        changes: bool,
        act: impl FnOnce(&mut Engine, &mut Interpreter) -> Result<Option<Rc<[u8]>>, Fault>,
    ) -> Result<Option<Rc<[u8]>>, Fault> {
        let mut scripts = self.scripts.take(&mut self.keyspace, &self.memory);
        let done = act(self, &mut scripts);
        for (level, text) in std::mem::take(&mut scripts.functions.lines) {
            self.config.log(level, &text);
        }
        if let (true, Ok(name)) = (changes, &done) {
            scripts.functions.copy_to(&mut self.keyspace, name.as_deref());
            // With a shared log, savepoints and snapshots copy only keys, and cannot restore the earlier libraries.
            // Counting this like the replacement of a whole database invalidates them.
            self.keyspace.tracker.database_replacements =
                self.keyspace.tracker.database_replacements.wrapping_add(self.shared.is_enabled() as u32);
            self.keyspace.changes.dirty += 1;
            scripts.functions.clean_up(&mut scripts.machine);
        }
        self.scripts.put(scripts);
        done
    }

    /// Loads a library from an imported file, which may come from Upstash.
    pub(in crate::engine) fn load_library(&mut self, code: &[u8], replaces: bool) -> Result<(), Fault> {
        match self.load_and_record(code, replaces) {
            Err(fault) if fault.bytes().ends_with(UNKNOWN_FLAG.as_bytes()) => {
                self.load_and_record(&without_key_locking(code).ok_or(Fault::NO_MEMORY)?, replaces)
            }
            result => result,
        }
    }

    fn load_and_record(&mut self, code: &[u8], replaces: bool) -> Result<(), Fault> {
        self.with_functions(true, |_, scripts| scripts.load_function(code, replaces).map(Some))?;
        self.keyspace.changes.effect(0, &[b"FUNCTION", b"LOAD", b"REPLACE", code]);
        Ok(())
    }
}

fn load(engine: &mut Engine, mut call: Call) -> Handled {
    let last = call.args.len() - 1;
    if let Some(word) = (2..last).map(|at| call.args.at(at)).find(|word| !word.eq_ignore_ascii_case(b"replace")) {
        return Err(Fault::naming("ERR Unknown option given: ", word, ""));
    }
    let code = call.args.at(last);
    let name = engine.with_functions(true, |engine, scripts| {
        engine.compiling(scripts, code.len(), |scripts| scripts.load_function(code, last > 2)).map(Some)
    })?;
    call.reply().bulk(name.as_deref().unwrap_or_default());
    Ok(Outcome::Done)
}

fn delete(engine: &mut Engine, mut call: Call) -> Handled {
    engine.with_functions(true, |_, scripts| {
        match scripts.functions.remove(&mut scripts.machine, call.args.at(2)) {
            true => Ok(Some(call.args.at(2).into())),
            false => Err(Fault::Text("ERR Library not found")),
        }
    })?;
    call.reply().ok();
    Ok(Outcome::Done)
}

fn flush(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    if args.len() > 3 {
        return Err(Fault::bad_subcommand(args));
    }
    if args.len() == 3 && !args.is(2, "sync") && !args.is(2, "async") {
        return Err(Fault::Text("ERR FUNCTION FLUSH only supports SYNC|ASYNC option"));
    }
    engine.with_functions(true, |_, scripts| {
        scripts.functions.clear(&mut scripts.machine);
        Ok(None)
    })?;
    call.reply().ok();
    Ok(Outcome::Done)
}

fn kill(engine: &mut Engine, mut call: Call) -> Handled {
    engine.scripts.kill(true)?;
    call.reply().ok();
    Ok(Outcome::Done)
}

fn dump(engine: &mut Engine, mut call: Call) -> Handled {
    // The encoder needs the same working memory as for a part of a snapshot.
    engine.make_room_for_part();
    call.reply().bulk(&dump_libraries(&engine.keyspace.libraries).ok_or(Fault::NO_MEMORY)?);
    Ok(Outcome::Done)
}

fn restore(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    if args.len() > 4 {
        return Err(Fault::bad_subcommand(args));
    }
    let policy = args.get(3).unwrap_or(b"append").to_ascii_lowercase();
    if !matches!(&policy[..], b"flush" | b"append" | b"replace") {
        let text = "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.";
        return Err(Fault::Text(text));
    }
    let body = open(args.at(2)).ok_or(Fault::Text("ERR DUMP payload version or checksum are wrong"))?;
    let codes = read_libraries(body).map_err(Fault::Text)?;
    engine.with_functions(true, |_, scripts| {
        let mut restored = Functions::default();
        for code in &codes {
            if let Err(fault) = restored.load(&mut scripts.machine, scripts.environment, code, false) {
                restored.clear(&mut scripts.machine);
                return Err(fault);
            }
        }
        if policy == b"flush" {
            scripts.functions.clear(&mut scripts.machine);
        }
        scripts.functions.join(&mut scripts.machine, restored, policy == b"replace").map(|()| None)
    })?;
    call.reply().ok();
    Ok(Outcome::Done)
}

fn list(engine: &mut Engine, mut call: Call) -> Handled {
    let (args, mut pattern, mut with_code, mut at) = (call.args, None, false, 2);
    while at < args.len() {
        if args.is(at, "withcode") && !with_code {
            with_code = true;
        } else if args.is(at, "libraryname") && pattern.is_none() {
            at += 1;
            pattern = Some(args.get(at).ok_or(Fault::Text("ERR library name argument was not given"))?);
        } else {
            return Err(Fault::naming("ERR Unknown argument ", args.at(at), ""));
        }
        at += 1;
    }
    engine.with_functions(false, |_, scripts| {
        let is_asked = |name: &[u8]| pattern.is_none_or(|pattern| glob::matches(pattern, name, true));
        let asked = scripts.functions.libraries.iter().filter(|(name, _)| is_asked(name));
        let mut reply = call.reply();
        reply.array(asked.clone().count());
        for (name, library) in asked {
            reply.map(3 + with_code as usize);
            reply.bulk(b"library_name");
            reply.bulk(name);
            reply.bulk(b"engine");
            reply.bulk(b"LUA");
            reply.bulk(b"functions");
            reply.array(library.functions.len());
            library.functions.iter().for_each(|function| describe(function, &mut reply));
            if with_code {
                reply.bulk(b"library_code");
                reply.bulk(&library.code);
            }
        }
        Ok(None)
    })?;
    Ok(Outcome::Done)
}

fn describe(function: &Function, reply: &mut Reply) {
    reply.map(3);
    reply.bulk(b"name");
    reply.bulk(&function.script.name);
    reply.bulk(b"description");
    match &function.description {
        Some(text) => reply.bulk(text),
        None => reply.null(),
    }
    reply.bulk(b"flags");
    let flags = FLAGS.iter().filter(|(_, flag)| function.script.flags & flag != 0);
    reply.set(flags.clone().count());
    flags.for_each(|(name, _)| reply.simple(name));
}

fn stats(engine: &mut Engine, mut call: Call) -> Handled {
    let running = engine.scripts.running_function(&engine.sessions, engine.keyspace.now_us())?;
    let figures = engine.scripts.function_figures(&engine.keyspace);
    let mut reply = call.reply();
    reply.map(2);
    reply.bulk(b"running_script");
    match running {
        None => reply.null(),
        Some((name, command, took)) => {
            reply.map(3);
            reply.bulk(b"name");
            reply.bulk(&name);
            reply.bulk(b"command");
            reply.array(command.len());
            command.iter().for_each(|word| reply.bulk(word));
            reply.bulk(b"duration_ms");
            reply.int(took);
        }
    }
    reply.bulk(b"engines");
    reply.map(1);
    reply.bulk(b"LUA");
    reply.map(2);
    reply.bulk(b"libraries_count");
    reply.count(figures.0);
    reply.bulk(b"functions_count");
    reply.count(figures.1);
    Ok(Outcome::Done)
}

/// FCALL and FCALL_RO.
fn call(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    let mut scripts = engine.scripts.take(&mut engine.keyspace, &engine.memory);
    let found = scripts.functions.find(args.at(1)).map(Ok).unwrap_or_else(|| {
        scripts.functions.reload_failed(&mut scripts.machine, scripts.environment)?;
        scripts.functions.find(args.at(1)).ok_or(Fault::Text("ERR Function not found"))
    });
    let found = found.and_then(|script| {
        parse_i64(args.at(2)).ok_or(Fault::Text("ERR Bad number of keys provided"))?;
        Ok((script, super::count_keys(args)?))
    });
    let found = found.inspect_err(|_| engine.show_monitors(call.session, call.spec, call.args, false));
    let handled = found.and_then(|(script, keys)| engine.begin_script(&mut scripts, &mut call, script, keys));
    engine.scripts.put(scripts);
    handled
}
