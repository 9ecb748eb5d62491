//! Function libraries: runs the code given to FUNCTION LOAD, and holds the functions that it registers. The source code
//! is data, and is stored in [`Keyspace::libraries`].

use super::cache::{FLAGS, compile_error};
use super::convert::error;
use super::library::{FUNCTIONS, LOG_LEVELS, Line, NO_MEMORY, argument_size, log_line, register_constants, set_api};
use super::outcome::failure_text;
use super::{COMMAND, Script};
use crate::keyspace::Keyspace;
use crate::lua::{Machine, Outcome, Pin, Value};
use crate::memory::{Forwarding, Mover, Relocate};
use crate::resp::{Fault, split_inline};
use crate::structures::ordered::OrderedMap;
use std::rc::Rc;

/// The step limit for loading a library, which should only register functions.
const STEPS: u64 = 10_000_000;

/// Growth of the Lua heap since the last library was loaded beyond which a function is assumed to have filled it.
const LARGE_STATE: usize = 256 << 10;

/// A garbage collection visits every library, so changes share one until they amount to this fraction of the libraries.
const COLLECTION_SHARE: usize = 8;

const MAX_COPIED_NAME: usize = 256;

const BAD_NAME: &str =
    "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long";

pub(super) const UNKNOWN_FLAG: &str = "ERR unknown flag given";

/// A function that a library registered.
pub(super) struct Function {
    pub script: Script,
    pub description: Option<Box<[u8]>>,
}

/// A loaded library.
pub(super) struct Library {
    pub code: Rc<[u8]>,
    /// In the order in which they were registered. Empty if [`Functions::reload`] failed.
    pub functions: Vec<Function>,
}

/// Libraries by name.
#[derive(Default)]
pub(super) struct Functions {
    pub libraries: OrderedMap<Rc<[u8]>, Library>,
    /// Functions by their names in lower case, each with its index in its library and that library's name.
    names: OrderedMap<Vec<u8>, (usize, Rc<[u8]>)>,
    /// The messages that libraries passed to `redis.log` while they were loading.
    pub lines: Vec<Line>,
    /// The size of the Lua heap after the last library was loaded.
    baseline: usize,
    /// The number of changes to libraries since one of them collected garbage.
    uncollected: usize,
}

/// The globals of functions. While a library loads, it sees a restricted set with little more than
/// `redis.register_function`.
#[derive(Clone, Copy)]
pub(super) struct Environment {
    table: Pin,
    meta: Pin,
    loading: Pin,
    running: Pin,
}

/// The members of `redis` that are not available to functions.
const ONLY_SCRIPTS: [&[u8]; 3] = [b"breakpoint", b"debug", b"replicate_commands"];

/// Makes a shallow copy of a table, omitting the fields in `without`.
fn copy(machine: &mut Machine, table: Value, without: &[&[u8]]) -> Value {
    let (copy, mut at) = (machine.table(0, 40), 0);
    while let Some((key, value, next)) = machine.next(table, at) {
        if !without.contains(&machine.bytes(key)) {
            machine.set(copy, key, value);
        }
        at = next;
    }
    copy
}

impl Environment {
    pub fn new(machine: &mut Machine) -> Self {
        let redis = machine.table(0, 8);
        for name in ["register_function", "log"] {
            let number = FUNCTIONS.iter().position(|known| *known == name).unwrap_or_default();
            let function = machine.host_function(number as u32);
            machine.set_field(redis, name.as_bytes(), function);
        }
        register_constants(machine, redis, &LOG_LEVELS);
        machine.refuse_unknown(redis);
        let loading = machine.table(0, 1);
        set_api(machine, loading, redis);
        machine.refuse_unknown(loading);
        machine.protect(loading);
        let globals = copy(machine, machine.globals(), &[]);
        let common = machine.field(globals, b"redis");
        let redis = copy(machine, common, &ONLY_SCRIPTS);
        set_api(machine, globals, redis);
        machine.set_field(globals, b"_G", globals);
        machine.refuse_unknown(globals);
        let (table, meta) = (machine.table(0, 0), machine.table(0, 1));
        machine.set_field(meta, b"__index", globals);
        machine.set_metatable(table, meta);
        machine.protect(table);
        let [table, meta, loading, running] = [table, meta, loading, globals].map(|value| machine.pin(value));
        Environment { table, meta, loading, running }
    }
}

fn is_name(name: &[u8]) -> bool {
    !name.is_empty() && name.iter().all(|&byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Parses the shebang, `#!lua name=…`. Returns the library's name and the offset at which its code begins.
fn metadata(code: &[u8]) -> Result<(Rc<[u8]>, usize), Fault> {
    const INVALID: Fault = Fault::Text("ERR Invalid library metadata");
    if !code.starts_with(b"#!") {
        return Err(Fault::Text("ERR Missing library metadata"));
    }
    let end = code.iter().position(|&byte| matches!(byte, b'\n' | 0)).filter(|&end| code[end] != 0).ok_or(INVALID)?;
    let (mut bytes, mut spans) = (Vec::new(), Vec::new());
    if !split_inline(&code[..end], &mut bytes, &mut spans) {
        return Err(INVALID);
    }
    let mut words = spans.iter().map(|span| &bytes[span.start as usize..(span.start + span.len) as usize]);
    let engine = words.next().and_then(|word| word.get(2..)).unwrap_or_default();
    let mut name = None;
    for word in words {
        match word.get(..5).filter(|start| start.eq_ignore_ascii_case(b"name=")) {
            Some(_) if name.is_some() => {
                return Err(Fault::Text("ERR Invalid metadata value, name argument was given multiple times"));
            }
            Some(_) => name = Some(&word[5..]),
            None => return Err(Fault::naming("ERR Invalid metadata value given: ", word, "")),
        }
    }
    let name = name.ok_or(Fault::Text("ERR Library name was not given"))?;
    if !is_name(name) {
        return Err(Fault::Text(BAD_NAME));
    }
    if !engine.eq_ignore_ascii_case(b"lua") {
        return Err(Fault::naming("ERR Engine '", engine, "' not found"));
    }
    Ok((name.into(), end))
}

/// Runs a library's code, and returns the functions that it registers.
fn register_all(
    machine: &mut Machine,
    globals: Environment,
    program: &[u8],
    lines: &mut Vec<Line>,
) -> Result<Vec<Function>, Fault> {
    let program = machine
        .load(program, b"@user_function")
        .map_err(|error| compile_error(machine, "ERR Error compiling function: ", error))?;
    let [table, meta, loading] = [globals.table, globals.meta, globals.loading].map(|pin| machine.pinned(pin));
    machine.set_environment(program, table);
    machine.set_field(meta, b"__index", loading);
    machine.start(program, &[]);
    let mut functions = Vec::new();
    let mut left = STEPS;
    let mut retained = 0usize;
    let failed = loop {
        match machine.run(left) {
            Outcome::Call(number) => {
                retained = retained.saturating_add(retained_size(machine));
                let answer = match FUNCTIONS.get(number as usize) {
                    _ if !machine.require(retained) || !machine.reserve_pin() => Err(NO_MEMORY),
                    Some(&"register_function") => register(machine, &mut functions),
                    _ => log_line(machine).map(|line| lines.push(line)),
                };
                match answer {
                    Ok(()) => machine.answer(&[]),
                    Err(text) => {
                        let error = error(machine, text.as_bytes(), false);
                        machine.raise(error);
                    }
                }
                // Registering a function compares its name with all earlier ones.
                machine.charge(COMMAND + functions.len() / 16);
                left = machine.steps_left().max(0) as u64;
            }
            Outcome::Done => break None,
            Outcome::Failed(failure) => break Some(failure_text(machine, failure.error).0),
            Outcome::OutOfSteps | Outcome::Overrun => break Some(b"ERR FUNCTION LOAD timeout".to_vec()),
            Outcome::OutOfMemory => break Some(b"ERR not enough memory".to_vec()),
        }
    };
    machine.stop();
    let (meta, running) = (machine.pinned(globals.meta), machine.pinned(globals.running));
    machine.set_field(meta, b"__index", running);
    let fault = match failed {
        Some(text) => Fault::made([b"ERR Error registering functions: ", &text[..]].concat()),
        None if functions.is_empty() => Fault::Text("ERR No functions registered"),
        None => return Ok(functions),
    };
    release(machine, &functions);
    Err(fault)
}

/// An upper bound for the memory outside the Lua heap that a call takes until its library is loaded.
fn retained_size(machine: &Machine) -> usize {
    /// A name is copied for the function, for two indexes and possibly for an error message.
    const COPIES: usize = 4;
    const ENTRY_SIZE: usize = 64;
    let (mut size, mut position) = (argument_size(machine), 0);
    let named = machine.arguments().first().copied().unwrap_or(Value::NIL);
    while let Some((key, value, next)) = machine.next(named, position) {
        size = size.saturating_add(ENTRY_SIZE + machine.bytes(key).len() + machine.bytes(value).len());
        position = next;
    }
    size.saturating_add(ENTRY_SIZE).saturating_mul(COPIES)
}

fn release(machine: &mut Machine, functions: &[Function]) {
    functions.iter().for_each(|function| machine.release(function.script.function));
}

/// Converts a Lua string or number to bytes.
fn text_of(machine: &Machine, value: Value) -> Option<Box<[u8]>> {
    (value.is_string() || value.is_number()).then(|| machine.text(value).into())
}

/// `redis.register_function`, in both of its forms.
fn register(machine: &mut Machine, functions: &mut Vec<Function>) -> Result<(), &'static str> {
    let (name, callback, description, flags) = match *machine.arguments() {
        [arguments] => named_arguments(machine, arguments)?,
        [name, callback] => {
            let name =
                text_of(machine, name).ok_or("ERR first argument to redis.register_function must be a string")?;
            if !callback.is_function() {
                return Err("ERR second argument to redis.register_function must be a function");
            }
            (name, callback, None, 0)
        }
        _ => return Err("ERR wrong number of arguments to redis.register_function"),
    };
    if !is_name(&name) {
        return Err(BAD_NAME);
    }
    if functions.iter().any(|function| *function.script.name == *name) {
        return Err("ERR Function already exists in the library");
    }
    let flags = flags | Script::DECLARED | Script::FUNCTION;
    let script = Script { name: name.into(), function: machine.pin(callback), flags };
    functions.push(Function { script, description });
    Ok(())
}

type Arguments = (Box<[u8]>, Value, Option<Box<[u8]>>, u8);

fn named_arguments(machine: &Machine, arguments: Value) -> Result<Arguments, &'static str> {
    if !arguments.is_table() {
        return Err("ERR calling redis.register_function with a single argument is only applicable to Lua table \
                    (representing named arguments).");
    }
    let (mut name, mut callback, mut description, mut flags, mut at) = (None, None, None, 0, 0);
    while let Some((key, value, next)) = machine.next(arguments, at) {
        at = next;
        let key =
            text_of(machine, key).ok_or("ERR named argument key given to redis.register_function is not a string")?;
        match &key.to_ascii_lowercase()[..] {
            b"function_name" => {
                let text = text_of(machine, value);
                name =
                    Some(text.ok_or("ERR function_name argument given to redis.register_function must be a string")?);
            }
            b"description" => {
                let text = text_of(machine, value);
                description =
                    Some(text.ok_or("ERR description argument given to redis.register_function must be a string")?);
            }
            b"callback" if !value.is_function() => {
                return Err("ERR callback argument given to redis.register_function must be a function");
            }
            b"callback" => callback = Some(value),
            b"flags" if !value.is_table() => {
                return Err(
                    "ERR flags argument to redis.register_function must be a table representing function flags",
                );
            }
            b"flags" => flags = read_flags(machine, value)?,
            _ => return Err("ERR unknown argument given to redis.register_function"),
        }
    }
    let name = name.ok_or("ERR redis.register_function must get a function name argument")?;
    let callback = callback.ok_or("ERR redis.register_function must get a callback argument")?;
    Ok((name, callback, description, flags))
}

fn read_flags(machine: &Machine, list: Value) -> Result<u8, &'static str> {
    let mut flags = 0;
    for at in 1.. {
        let flag = machine.get(list, Value::number(at as f64));
        if flag.is_nil() {
            break;
        }
        let is = |(name, _): &&(&str, u8)| machine.bytes(flag).eq_ignore_ascii_case(name.as_bytes());
        flags |= FLAGS.iter().find(is).ok_or(UNKNOWN_FLAG)?.1;
    }
    Ok(flags)
}

impl Functions {
    /// Finds a function by name, ignoring case.
    pub fn find(&self, name: &[u8]) -> Option<Script> {
        self.find_lower(&name.to_ascii_lowercase()).cloned()
    }

    fn find_lower(&self, name: &[u8]) -> Option<&Script> {
        let (index, library) = self.names.get(name)?;
        Some(&self.libraries.get(library)?.functions.get(*index)?.script)
    }

    pub fn count(&self) -> usize {
        self.names.len()
    }

    /// Loads a library and returns its name.
    pub fn load(
        &mut self,
        machine: &mut Machine,
        globals: Environment,
        code: &[u8],
        replaces: bool,
    ) -> Result<Rc<[u8]>, Fault> {
        let (name, start) = metadata(code)?;
        if self.libraries.contains_key(&name) && !replaces {
            return Err(Fault::naming("ERR Library '", &name, "' already exists"));
        }
        // Copy the code first, because running it may use up the memory.
        let mut need = crate::memory::Need::default();
        // The keyspace's list of libraries may double too.
        need.piece(2 * self.libraries.len() * size_of::<Rc<[u8]>>());
        if !need.blocks(code.len(), code.len()).piece(self.names.growth(1)).piece(self.libraries.growth(1)).fits() {
            return Err(Fault::NO_MEMORY);
        }
        let code: Rc<[u8]> = code.into();
        let functions = register_all(machine, globals, &code[start..], &mut self.lines)?;
        let mut loaded = Functions::default();
        loaded.link(name.clone(), Library { code, functions });
        self.join(machine, loaded, true)?;
        Ok(name)
    }

    /// Loads a library that was accepted earlier. If memory is too short now, it stays listed without functions, so that
    /// its code is still saved and [`Functions::reload_failed`] can try again.
    pub fn reload(&mut self, machine: &mut Machine, globals: Environment, code: Rc<[u8]>) -> Result<(), Fault> {
        let (name, start) = metadata(&code)?;
        if self.remove(machine, &name) {
            machine.collect_garbage();
        }
        let (functions, result) = match register_all(machine, globals, &code[start..], &mut Vec::new()) {
            Ok(functions) => (functions, Ok(())),
            Err(fault) => (Vec::new(), Err(fault)),
        };
        self.link(name, Library { code, functions });
        self.baseline = machine.used();
        result
    }

    /// Tries again to load the libraries for which [`Functions::reload`] failed.
    pub fn reload_failed(&mut self, machine: &mut Machine, globals: Environment) -> Result<(), Fault> {
        loop {
            let Some(library) = self.libraries.values().find(|library| library.functions.is_empty()) else {
                return Ok(());
            };
            self.reload(machine, globals, library.code.clone())?;
        }
    }

    /// Reloads the library of a function that ran out of memory, if a collection did not free that memory. Variables of
    /// the library would otherwise hold it until a restart.
    pub fn release_state(&mut self, machine: &mut Machine, globals: Environment, function: &[u8]) {
        let library = self.names.get(&function.to_ascii_lowercase()).and_then(|(_, name)| self.libraries.get(name));
        if let Some(library) = library.filter(|_| machine.used() > self.baseline + LARGE_STATE) {
            // A failure is reported by the next FCALL.
            let _ = self.reload(machine, globals, library.code.clone());
        }
    }

    /// Adds all libraries of `others`, or none if a name conflicts. With `replaces`, they replace libraries of the same
    /// name.
    pub fn join(&mut self, machine: &mut Machine, mut others: Functions, replaces: bool) -> Result<(), Fault> {
        let taken = others.libraries.keys().find(|name| self.libraries.contains_key(*name) && !replaces);
        let stays = |lower| self.names.get(lower).is_some_and(|(_, library)| !others.libraries.contains_key(library));
        let doubled = || Some(&others.find_lower(others.names.keys().find(|lower| stays(*lower))?)?.name);
        let clash = taken.map(|name| ("ERR Library ", name)).or_else(|| doubled().map(|name| ("ERR Function ", name)));
        if let Some((what, name)) = clash {
            let fault = Fault::naming(what, name, " already exists");
            others.clear(machine);
            return Err(fault);
        }
        self.lines.append(&mut others.lines);
        while let Some((name, library)) = others.libraries.pop_first() {
            self.remove(machine, &name);
            self.link(name, library);
        }
        Ok(())
    }

    fn link(&mut self, name: Rc<[u8]>, library: Library) {
        for (index, Function { script, .. }) in library.functions.iter().enumerate() {
            // If two names differ only in case, calls go to the first.
            self.names.get_or_insert_with(script.name.to_ascii_lowercase(), || (index, name.clone()));
        }
        self.libraries.insert(name, library);
    }

    /// Removes a library, and returns whether it existed.
    pub fn remove(&mut self, machine: &mut Machine, name: &[u8]) -> bool {
        let Some(library) = self.libraries.remove(name) else { return false };
        release(machine, &library.functions);
        for function in &library.functions {
            // Removal must work when there is no memory for the copy of a long name.
            if function.script.name.len() > MAX_COPIED_NAME {
                self.names.retain(|_, (_, owner)| **owner != *name);
                break;
            }
            let lower = function.script.name.to_ascii_lowercase();
            if self.names.get(&lower).is_some_and(|(_, owner)| **owner == *name) {
                self.names.remove(&lower);
            }
        }
        true
    }

    /// Copies the code to the keyspace after a change to the library `name`, or to any number of libraries.
    pub fn copy_to(&self, keyspace: &mut Keyspace, name: Option<&[u8]>) {
        let Some(name) = name.filter(|_| keyspace.has_sorted_libraries) else {
            keyspace.set_libraries(self.libraries.values().map(|library| library.code.clone()).collect());
            keyspace.has_sorted_libraries = true;
            return;
        };
        let (Ok(at) | Err(at)) = self.libraries.position(name);
        let is_new = self.libraries.len() > keyspace.libraries.len();
        if !is_new {
            keyspace.remove_library(at);
        }
        if let Some(library) = self.libraries.get(name) {
            keyspace.insert_library(at, library.code.clone());
        }
    }

    /// Frees the garbage of a change to the libraries, now or with a later change.
    pub fn clean_up(&mut self, machine: &mut Machine) {
        self.uncollected += 1;
        if self.uncollected >= self.libraries.len() / COLLECTION_SHARE {
            self.uncollected = 0;
            machine.collect_garbage();
        } else {
            machine.clean_up();
        }
        self.baseline = machine.used();
    }

    /// Removes all libraries.
    pub fn clear(&mut self, machine: &mut Machine) {
        self.libraries.values().for_each(|library| release(machine, &library.functions));
        *self = Functions::default();
    }
}

/// A library's code stays in its place, because the keyspace and snapshots share it.
impl Relocate for Functions {
    fn relocate(&mut self, mover: &mut Mover) {
        let mut names = Forwarding::default();
        self.libraries.relocate_with(mover, |name, library, mover| {
            names.bytes(name, mover);
            mover.vector(&mut library.functions);
            for Function { script, description } in &mut library.functions {
                Forwarding::default().bytes(&mut script.name, mover);
                description.iter_mut().for_each(|text| mover.bytes(text));
            }
        });
        self.names.relocate_with(mover, |lower, (_, library), mover| {
            mover.vector(lower);
            names.follow(library);
        });
    }
}
