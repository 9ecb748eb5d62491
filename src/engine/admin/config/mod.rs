//! Configuration: the values of the parameters, the CONFIG command, and the directives that a host applies at startup.
//!
//! [`table`] has a row for every parameter with an effect. [`kept`] and [`later`] list the others, which [`ignored`]
//! reports. The host adds its own, such as ports and files, with [`Config::set_host_parameter`]. CONFIG SET cannot
//! change those.

mod ignored;
mod kept;
mod kinds;
mod later;
mod maxstorage;
mod protected_mode;
mod store;
mod table;

pub(crate) use kinds::parse_memory;
pub(in crate::engine) use maxstorage::NO_VALUE_STORE;
pub(in crate::engine) use store::SettingChange;
use store::{SettingKind, SettingsStore};

use crate::bytes::glob;
use crate::commands::{Handled, Outcome};
use crate::engine::host::services::{Host, HostError, NoHost, Setting};
use crate::engine::{Call, Engine, EngineHandler};
use crate::memory::{Mover, Relocate};
use crate::resp::{Fault, split_inline};
use crate::structures::ordered::{OrderedMap, OrderedSet};
use kinds::Value;
use std::borrow::Cow;
use table::{DebugAllowed, Parameter, Secrecy, all, at, find, is_kept};

/// A log line with control characters is copied, and so is cut at the length at which Redis cuts every line.
const MAX_CLEANED_LOG_LINE: usize = 1024;

crate::commands! {
    /// The CONFIG commands.
    pub static TABLE: EngineHandler, group "server";

    /// Shows and changes the configuration.
    "config" {
        since "2.0.0", cost "Depends on the subcommand", flags [],
        args "",
        reply "container",
    }
    /// Returns the parameters whose names match, with their values.
    "config|get" {
        since "2.0.0", cost "O(N) where N is the number of given patterns", flags [ADMIN LOADING NOSCRIPT STALE],
        args "parameter...",
        reply "{bytes}",
        marks [REPEATS],
        run get,
    }
    /// Lists the subcommands.
    "config|help" {
        since "5.0.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run crate::engine::help,
    }
    /// Resets the counters reported by INFO.
    "config|resetstat" {
        since "2.0.0", cost "O(1)", flags [ADMIN LOADING NOSCRIPT STALE],
        args "",
        reply "ok",
        tips "request_policy:all_nodes response_policy:all_succeeded",
        run resetstat,
    }
    /// Saves the current settings to the configuration file.
    "config|rewrite" {
        since "2.8.0", cost "O(1)", flags [ADMIN LOADING NOSCRIPT STALE],
        args "",
        reply "ok",
        tips "request_policy:all_nodes response_policy:all_succeeded",
        run rewrite,
    }
    /// Sets configuration parameters atomically.
    "config|set" {
        since "2.0.0", cost "O(N) where N is the number of given parameters", flags [ADMIN LOADING NOSCRIPT STALE],
        args "data=(parameter value)...",
        reply "ok",
        tips "request_policy:all_nodes response_policy:all_succeeded",
        secret "0 requirepass 1 masterauth 1 primaryauth 1 masteruser 1 primaryuser 1 tls-key-file-pass 1 tls-client-key-file-pass 1",
        run set,
    }
}

/// The values of all parameters.
pub struct Config {
    /// The number of databases that the engine was created with.
    databases: usize,
    host: Box<dyn Host>,
    store: Option<SettingsStore>,
    warn: Option<ignored::Warn>,
    /// `loglevel`. Lines of a lower level are not logged.
    log_level: i64,
    /// `enable-debug-command`.
    debug_allowed: DebugAllowed,
    /// The parameters that were set, by index. Parsing all the defaults instead would slow down every start with a store.
    changed: Vec<(usize, Value)>,
    host_parameters: OrderedMap<String, Vec<u8>>,
}

// A host can set its parameters after the data has filled the heap, and so can CONFIG SET.
impl Relocate for Config {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.changed);
        for (_, value) in &mut self.changed {
            match value {
                Value::Text(text) => mover.vector(text),
                Value::SavePoints(points) => mover.vector(points),
                Value::Flag(_) | Value::Int(_) | Value::Choice(_) | Value::Events(_) | Value::OutputLimits(_) => {}
            }
        }
        self.host_parameters.relocate_with(mover, |name, value, mover| {
            mover.string(name);
            mover.vector(value);
        });
    }
}

impl Config {
    /// Creates the default configuration, which matches the behavior of a new engine with this many databases.
    pub(crate) fn new(databases: usize) -> Self {
        Config {
            databases,
            host: Box::new(NoHost),
            store: None,
            warn: None,
            log_level: 2,
            debug_allowed: DebugAllowed::default(),
            changed: Vec::new(),
            host_parameters: OrderedMap::new(),
        }
    }

    /// The current value of the parameter at `index`.
    fn value(&self, index: usize) -> Value {
        if let Some((_, value)) = self.changed.iter().find(|(changed, _)| *changed == index) {
            return value.clone();
        }
        match at(index) {
            Parameter { name: "databases", .. } => Value::Int(self.databases as i64),
            Parameter { kind, default, .. } => kind.parse(default.as_bytes()).expect("a test reads every default"),
        }
    }

    fn set_value(&mut self, index: usize, value: Value) {
        match self.changed.iter_mut().find(|(changed, _)| *changed == index) {
            Some((_, held)) => *held = value,
            None => self.changed.push((index, value)),
        }
    }

    /// Looks up a parameter by name. A host parameter takes precedence only over an engine parameter without effect.
    fn lookup(&self, name: &[u8]) -> Option<Named<'_>> {
        let own = find(name);
        if own.is_none_or(|(index, _)| is_kept(index)) {
            let lower = String::from_utf8_lossy(name).to_ascii_lowercase();
            if let Some(value) = self.host_parameters.get(&lower) {
                return Some(Named::Host(value));
            }
        }
        own.map(|(index, parameter)| Named::Own(index, parameter))
    }

    /// The length of all string values that were set.
    fn text_bytes(&self) -> usize {
        self.changed.iter().map(|(_, value)| if let Value::Text(text) = value { text.len() } else { 0 }).sum()
    }

    fn shown(&self, named: Named) -> Vec<u8> {
        match named {
            Named::Own(index, parameter) => parameter.kind.show(&self.value(index)),
            Named::Host(value) => value.to_vec(),
        }
    }

    /// The value of a parameter as CONFIG GET shows it, or `None` if the name is unknown.
    pub fn parameter(&self, name: &str) -> Option<Vec<u8>> {
        self.lookup(name.as_bytes()).map(|named| self.shown(named))
    }

    /// The canonical name for a parameter's name or alias, ignoring case.
    pub fn canonical_name(name: &str) -> Option<&'static str> {
        find(name.as_bytes()).map(|(_, parameter)| parameter.name)
    }

    /// Sets the provider of the engine's files and log.
    pub fn set_host(&mut self, host: Box<dyn Host>) {
        self.host = host;
    }

    pub(in crate::engine) fn host(&self) -> &dyn Host {
        &*self.host
    }

    /// Adds a host parameter, such as a port or a file, to CONFIG GET. Clients cannot change it. An engine parameter of
    /// the same name takes precedence if it has an effect.
    pub fn set_host_parameter(&mut self, name: &str, value: &[u8]) {
        self.host_parameters.insert(name.to_ascii_lowercase(), value.to_vec());
    }

    /// Records a value that changed outside CONFIG SET, as through REPLICAOF, without applying it.
    pub(in crate::engine) fn note_parameter(&mut self, name: &str, text: Vec<u8>) {
        if let Some((index, _)) = find(name.as_bytes()) {
            self.set_value(index, Value::Text(text));
        }
    }

    /// Writes a line to the log, unless `loglevel` filters it out.
    pub(in crate::engine) fn log(&self, level: u8, text: &[u8]) {
        if level as i64 >= self.log_level {
            // Scripts and other servers supply some of the text, which must not forge lines or control a terminal.
            let is_control = |&byte: &u8| byte.is_ascii_control() && byte != b'\t';
            match text.iter().any(is_control) {
                true => {
                    let line = text.iter().take(MAX_CLEANED_LOG_LINE);
                    let line: Vec<u8> = line.map(|byte| if is_control(byte) { b' ' } else { *byte }).collect();
                    self.host().log(level, &line);
                }
                false => self.host().log(level, text),
            }
        }
    }

    /// Logs a line at the notice level.
    pub(in crate::engine) fn notice(&self, text: &str) {
        self.log(2, text.as_bytes());
    }

    /// Logs a line at the warning level.
    pub(in crate::engine) fn warn(&self, text: &str) {
        self.log(3, text.as_bytes());
    }

    /// Whether `enable-debug-command` lets a client use DEBUG.
    pub(in crate::engine) fn allows_debug(&self, is_local: bool) -> bool {
        self.debug_allowed == DebugAllowed::Yes || self.debug_allowed == DebugAllowed::Local && is_local
    }

    /// Makes the host use the certificates that the configuration names now.
    fn renew_tls(&self, is_required: bool) -> Result<(), String> {
        let mut settings = Vec::new();
        for (index, parameter) in all() {
            if parameter.name.starts_with("tls-") {
                settings.push(setting(parameter, &self.value(index)));
            }
        }
        match self.host().reload_tls(&settings) {
            Err(HostError::Failed(why)) => Err(why),
            Err(HostError::Unsupported) if is_required => Err("no TLS certificates are configured".into()),
            _ => Ok(()),
        }
    }

    /// The port to advertise to other servers, which connect the way this one does.
    pub(in crate::engine) fn advertised_port(&self, uses_tls: bool) -> Vec<u8> {
        let secured = self.parameter("tls-port").filter(|port| uses_tls && port != b"0");
        secured.or_else(|| self.parameter("port")).unwrap_or_else(|| b"0".to_vec())
    }
}

/// The result of a lookup: an engine parameter with its index, or the value of a host parameter.
enum Named<'a> {
    Own(usize, &'static Parameter),
    Host(&'a [u8]),
}

/// One line of a configuration file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directive {
    /// The line number, starting at 1.
    pub line: usize,
    /// The name of the directive, as written.
    pub name: String,
    /// The arguments, without quotes.
    pub args: Vec<Vec<u8>>,
}

/// Parses a file in `redis.conf` format: one directive per line, quoted like an inline command. Lines that start with
/// `#` are comments. The error names the first line with unbalanced quotes. O(bytes).
pub fn read_directives(text: &[u8]) -> Result<Vec<Directive>, String> {
    let mut directives = Vec::new();
    for (at, line) in text.split(|&byte| byte == b'\n').enumerate() {
        let line = line.trim_ascii();
        if line.is_empty() || line.starts_with(b"#") {
            continue;
        }
        let (mut bytes, mut spans) = (Vec::new(), Vec::new());
        if !split_inline(line, &mut bytes, &mut spans) {
            return Err(format!("line {}: unbalanced quotes in configuration line", at + 1));
        }
        let args = crate::resp::Args::new(&bytes, &spans);
        let Some(name) = args.get(0) else { continue };
        directives.push(Directive {
            line: at + 1,
            name: String::from_utf8_lossy(name).into_owned(),
            args: args.iter_from(1).map(<[u8]>::to_vec).collect(),
        });
    }
    Ok(directives)
}

impl Engine {
    /// Applies a configuration directive or startup option. Unlike CONFIG SET, this accepts `at_start` parameters.
    /// Fails with Redis' message if the name is unknown or the value is invalid.
    pub fn configure(&mut self, name: &str, args: &[&[u8]]) -> Result<(), String> {
        self.sessions.next_epoch();
        if name.eq_ignore_ascii_case("user") {
            return self
                .acl
                .configure_user(&mut self.sessions, &self.table, args)
                .map(|revoked| self.log_out(None, revoked));
        }
        if name.eq_ignore_ascii_case("sentinel") {
            return self.sentinel.configure(args, self.keyspace.now());
        }
        if name.eq_ignore_ascii_case("rename-command") {
            return self.table.rename_command(args);
        }
        let (index, parameter) = find(name.as_bytes()).ok_or("Bad directive or wrong number of arguments")?;
        let text = match args {
            [text] => text.to_vec(),
            _ if parameter.kind.takes_words() => args.join(&b' '),
            _ => return Err("Bad directive or wrong number of arguments".into()),
        };
        let value = read(self, parameter, &text)?;
        if parameter.name == "databases"
            && (0..self.keyspace.databases()).any(|db| !self.keyspace.database(db).is_empty())
        {
            return Err("the number of databases can change only while all are empty".into());
        }
        self.put(index, value);
        self.config.report_if_ignored(index);
        Ok(())
    }

    /// Applies and stores a validated value.
    fn put(&mut self, index: usize, mut value: Value) {
        (at(index).apply)(self, &value);
        self.memory.note_encoding_limits(&self.keyspace.limits);
        // Client classes that the value does not mention keep their limits.
        if let Value::OutputLimits(given) = &mut value
            && let Value::OutputLimits(held) = self.config.value(index)
        {
            for (given, held) in given.iter_mut().zip(held) {
                *given = given.or(held);
            }
        }
        self.config.set_value(index, value);
    }
}

fn read(engine: &Engine, parameter: &Parameter, text: &[u8]) -> Result<Value, Cow<'static, str>> {
    let value = parameter.kind.parse(text)?;
    (parameter.check)(engine, &value)?;
    Ok(value)
}

fn setting(parameter: &Parameter, value: &Value) -> Setting {
    let (kind, shown) = (parameter.kind, parameter.kind.show(value));
    let is_default = kind.parse(parameter.default.as_bytes()).is_ok_and(|default| kind.show(&default) == shown);
    Setting { name: parameter.name, value: shown, is_default }
}

fn get(engine: &mut Engine, mut call: Call) -> Handled {
    engine.make_room_for_text(engine.config.text_bytes())?;
    let mut found: Vec<(Cow<[u8]>, Vec<u8>)> = Vec::new();
    let mut seen = OrderedSet::new();
    for pattern in call.args.iter_from(2) {
        if !pattern.iter().any(|byte| b"*?[".contains(byte)) {
            let lower = pattern.to_ascii_lowercase();
            // The reply spells the name as the request did.
            if let Some(named) = engine.config.lookup(pattern).filter(|_| seen.insert(lower)) {
                found.push((pattern.into(), engine.config.shown(named)));
            }
            continue;
        }
        let own = all().flat_map(|(_, parameter)| std::iter::once(parameter.name).chain(parameter.alias));
        for name in own.chain(engine.config.host_parameters.keys().map(String::as_str)) {
            let bytes = name.as_bytes();
            if glob::matches(pattern, bytes, true) && seen.insert(bytes.to_vec()) {
                let value = engine.config.lookup(bytes).map(|named| engine.config.shown(named));
                found.push((bytes.to_vec().into(), value.unwrap_or_default()));
            }
        }
    }
    let mut reply = call.reply();
    reply.map(found.len());
    for (name, value) in found {
        reply.bulk(&name);
        reply.bulk(&value);
    }
    Ok(Outcome::Done)
}

fn failed(name: &[u8], why: &str) -> Fault {
    let name = String::from_utf8_lossy(name);
    Fault::made(format!("ERR CONFIG SET failed (possibly related to argument '{name}') - {why}"))
}

fn set(engine: &mut Engine, mut call: Call) -> Handled {
    engine.make_room_for_text(engine.config.text_bytes() + engine.acl.default_user_bytes())?;
    let args = call.args;
    if !args.len().is_multiple_of(2) {
        return Err(Fault::Syntax);
    }
    // Look up all names, then parse all values, then apply them. This reports the same error as Redis.
    let (mut chosen, mut names) = (Vec::new(), OrderedSet::new());
    for at in (2..args.len()).step_by(2) {
        let name = args.at(at);
        let lower = name.to_ascii_lowercase();
        match engine.config.lookup(name) {
            Some(Named::Own(index, parameter)) if !parameter.at_start => {
                chosen.push((name, (index, parameter), args.at(at + 1)))
            }
            Some(_) if [&b"dbfilename"[..], b"dir"].contains(&&lower[..]) => {
                return Err(failed(name, "can't set protected config"));
            }
            Some(_) => return Err(failed(name, "can't set immutable config")),
            None => {
                return Err(Fault::naming("ERR Unknown option or number of arguments for CONFIG SET - '", name, "'"));
            }
        }
        if !names.insert(lower) {
            return Err(failed(name, "duplicate parameter"));
        }
    }
    let mut values = Vec::new();
    for (name, (index, parameter), text) in chosen {
        let value = read(engine, parameter, text).map_err(|why| failed(name, &why))?;
        values.push((index, value));
    }
    let before: Vec<_> = values.iter().map(|&(index, _)| (index, engine.config.value(index))).collect();
    // Setting `requirepass` to its old value would not bring back the default user's other passwords.
    let default_user = engine.acl.default_user();
    for (index, value) in values {
        engine.put(index, value);
    }
    if let Err(fault) = commit(engine, &before, names.iter().find(|name| name.starts_with(b"tls-"))) {
        before.into_iter().for_each(|(index, value)| engine.put(index, value));
        engine.acl.restore_default_user(default_user);
        return Err(fault);
    }
    before.iter().for_each(|&(index, _)| engine.config.report_if_ignored(index));
    call.reply().ok();
    Ok(Outcome::Done)
}

/// Passes the parameters that CONFIG SET has applied to the host. `before` holds their previous values.
fn commit(engine: &Engine, before: &[(usize, Value)], tls_name: Option<&Vec<u8>>) -> Result<(), Fault> {
    let config = &engine.config;
    if let Some(name) = tls_name {
        config.renew_tls(engine.replication.settings.is_secured).map_err(|why| {
            config.log(3, why.as_bytes());
            failed(name, "Unable to update TLS configuration. Check server logs.")
        })?;
    }
    let mut changes = Vec::new();
    for (index, previous) in before {
        let parameter = at(*index);
        let change = |kind, value, previous| SettingChange { kind, name: parameter.name.into(), value, previous };
        let show = |value| String::from_utf8_lossy(&parameter.kind.show(value)).into_owned();
        changes.push(match parameter.secrecy {
            Secrecy::Public => change(SettingKind::Parameter, show(&config.value(*index)), show(previous)),
            Secrecy::Credential => change(SettingKind::Credential, String::new(), String::new()),
            Secrecy::DefaultPassword => engine.acl.default_user_change(),
        });
    }
    config.store_changes(&changes)
}

fn resetstat(engine: &mut Engine, mut call: Call) -> Handled {
    engine.metrics.counts_before_reset = std::array::from_fn(|_| engine.lasting_counts());
    engine.metrics.reset_all(&mut engine.keyspace, &mut engine.acl, &mut engine.replication);
    call.reply().ok();
    Ok(Outcome::Done)
}

fn rewrite(engine: &mut Engine, mut call: Call) -> Handled {
    engine.make_room_for_text(engine.config.text_bytes() + engine.acl.bytes())?;
    rewrite_all(engine, false)?;
    call.reply().ok();
    Ok(Outcome::Done)
}

/// Rewrites the configuration file. With `defaults`, it also writes the parameters that have their default value.
pub(in crate::engine) fn rewrite_all(engine: &Engine, defaults: bool) -> Result<(), Fault> {
    let mut settings = Vec::new();
    for (index, parameter) in all() {
        // The lines of host parameters stay unchanged in the file.
        if matches!(engine.config.lookup(parameter.name.as_bytes()), Some(Named::Host(_))) {
            continue;
        }
        let mut setting = setting(parameter, &engine.config.value(index));
        setting.is_default &= !defaults;
        settings.push(setting);
    }
    for line in engine.acl.user_lines() {
        settings.push(Setting { name: "user", value: line["user ".len()..].to_vec(), is_default: false });
    }
    engine.config.host().rewrite_config(&settings).map_err(|error| match error {
        HostError::Unsupported => Fault::Text("ERR The server is running without a config file"),
        HostError::Failed(why) => Fault::made(format!("ERR Rewriting config file: {why}")),
    })
}

#[cfg(test)]
mod tests;
