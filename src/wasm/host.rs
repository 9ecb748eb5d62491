//! Implements [`Host`] with JavaScript callbacks.
//!
//! Released programs can reach them through `db.instance.door`, so their protocol is fixed. `files(job, input)` returns
//! bytes on success, a string on failure, or `undefined` if it does not support the job.
//!
//! ```text
//! job                input                                    output
//! acl load                                                    file
//! acl save           file
//! config rewrite     (("=" if default, else "!") name \0 value \0)*
//! tls                (name \0 value \0)*
//! cluster load                                                file
//! cluster save       file
//! sentinel save      one line per directive, words joined by \0
//! sentinel script    timeout \0 retry delay (\0 word)*
//! sentinel scripts                                            lines of state \t pid \t millis \t retries (\t word)*
//! sentinel crash
//! info               section                                  lines of name:value
//! info               "history" and the activity, with spaces  lines of name:value
//! sleep              seconds
//! role               "S" for a replica, "M" for a master
//! store claim
//! store list                                                  one line per name
//! store get          name                                     object
//! ```

use super::Door;
use crate::bytes::number::push_f64;
use crate::engine::{Acl, Config, Host, HostError, HostResult, Setting};
use js_sys::{Array, Function, Uint8Array};
use std::cell::RefCell;
use wasm_bindgen::prelude::*;

// A wasm instance has only one engine. A boxed callback would be a block that compaction cannot move.
thread_local! {
    static FILES: RefCell<Option<Function>> = const { RefCell::new(None) };
    static SETTINGS: RefCell<Option<Function>> = const { RefCell::new(None) };
    static LOG: RefCell<Option<Function>> = const { RefCell::new(None) };
    #[cfg(feature = "cluster")]
    static FORWARD: RefCell<Option<Function>> = const { RefCell::new(None) };
}

#[cfg(feature = "cluster")]
#[wasm_bindgen]
impl Door {
    /// Sets the `forward(channel, message)` callback, for messages whose channel belongs to another node. It returns a
    /// string to refuse a message. It must not call the engine.
    pub fn set_forwarder(&mut self, forward: Function) {
        FORWARD.set(Some(forward));
        self.inner.engine.config.set_host(Box::new(Callbacks));
    }
}

#[wasm_bindgen]
impl Door {
    /// Sets the `files(job, input)` callback. It must not call the engine.
    pub fn set_files(&mut self, files: Function) {
        FILES.set(Some(files));
        self.inner.engine.config.set_host(Box::new(Callbacks));
    }

    /// Sets the `log(level, text)` callback. It must not call the engine.
    pub fn set_log(&mut self, take: Function) {
        LOG.set(Some(take));
        self.inner.engine.config.set_host(Box::new(Callbacks));
    }

    /// Sets the callback that stores what commands change in parameters and users. It takes an array with the kind, name,
    /// value and previous value of each change, and returns a string if it failed. It must not call the engine.
    pub fn set_settings_store(&mut self, store: Function) {
        SETTINGS.set(Some(store));
        self.inner.engine.config.set_settings_store(Box::new(|changes| {
            let Some(store) = SETTINGS.with_borrow(Option::clone) else { return Ok(()) };
            let list = Array::new();
            for change in changes {
                for field in [change.kind.name(), &change.name, &change.value, &change.previous] {
                    list.push(&field.into());
                }
            }
            call_fallible(&store, &list, &JsValue::UNDEFINED)
        }));
    }

    /// The current name of the parameter that has this name or alias.
    pub fn canonical_name(&self, name: &str) -> Option<String> {
        Config::canonical_name(name).map(str::to_owned)
    }

    /// A password as ACL LIST shows it, without the `#`.
    pub fn password_hash(&self, password: &[u8]) -> String {
        Acl::password_hash(password)
    }
}

/// Calls a callback that returns a string if it has failed.
pub(super) fn call_fallible(callback: &Function, first: &JsValue, second: &JsValue) -> Result<(), String> {
    let outcome = callback.call2(&JsValue::UNDEFINED, first, second);
    outcome.map_or(Some("the host threw an exception".into()), |result| result.as_string()).map_or(Ok(()), Err)
}

fn request(job: &str, input: &[u8]) -> HostResult<Vec<u8>> {
    let files = FILES.with_borrow(Clone::clone).ok_or(HostError::Unsupported)?;
    let output = files.call2(&JsValue::UNDEFINED, &job.into(), &Uint8Array::from(input).into()).unwrap_or_default();
    if let Some(reason) = output.as_string() {
        return Err(HostError::Failed(reason));
    }
    output.dyn_into::<Uint8Array>().map(|bytes| bytes.to_vec()).map_err(|_| HostError::Unsupported)
}

fn request_lines(job: &str, input: &[u8]) -> Option<Vec<String>> {
    Some(String::from_utf8_lossy(&request(job, input).ok()?).lines().map(str::to_owned).collect())
}

/// Sends settings, each after the marker for a changed or a default value.
fn send_settings(job: &str, settings: &[Setting], markers: [&[u8]; 2]) -> HostResult {
    let mut input = Vec::new();
    for Setting { name, value, is_default } in settings {
        input.extend([markers[*is_default as usize], name.as_bytes(), b"\0", value, b"\0"].concat());
    }
    request(job, &input).map(drop)
}

/// Joins words into a line. Clients and peers choose some of them, so separators inside a word are removed.
#[cfg(feature = "sentinel")]
fn join_words(words: &[String]) -> String {
    let words: Vec<String> = words.iter().map(|word| word.replace(['\0', '\n'], "")).collect();
    words.join("\0")
}

struct Callbacks;

// The vtable keeps every method in the binary, so those for Sentinel are compiled conditionally.
impl Host for Callbacks {
    fn log(&self, level: u8, text: &[u8]) {
        if let Some(log) = LOG.with_borrow(Clone::clone) {
            let _ = log.call2(&JsValue::UNDEFINED, &level.into(), &String::from_utf8_lossy(text).as_ref().into());
        }
    }

    fn load_acl(&self) -> HostResult<Vec<u8>> {
        request("acl load", &[])
    }

    fn save_acl(&self, text: &[u8]) -> HostResult {
        request("acl save", text).map(drop)
    }

    fn rewrite_config(&self, settings: &[Setting]) -> HostResult {
        send_settings("config rewrite", settings, [b"!", b"="])
    }

    fn reload_tls(&self, settings: &[Setting]) -> HostResult {
        send_settings("tls", settings, [b"", b""])
    }

    fn load_cluster(&self) -> HostResult<Vec<u8>> {
        request("cluster load", &[])
    }

    fn save_cluster(&self, text: &str) -> HostResult {
        request("cluster save", text.as_bytes()).map(drop)
    }

    #[cfg(feature = "cluster")]
    fn forward_message(&self, channel: &[u8], message: &[u8]) -> HostResult {
        let forward = FORWARD.with_borrow(Clone::clone).ok_or(HostError::Unsupported)?;
        call_fallible(&forward, &Uint8Array::from(channel), &Uint8Array::from(message)).map_err(HostError::Failed)
    }

    #[cfg(feature = "sentinel")]
    fn save_sentinel(&self, directives: &[Vec<String>]) -> HostResult {
        let lines: Vec<String> = directives.iter().map(|words| join_words(words)).collect();
        request("sentinel save", lines.join("\n").as_bytes()).map(drop)
    }

    #[cfg(feature = "sentinel")]
    fn run_script(&self, argv: &[String], timeout_ms: i64, retry_ms: i64) {
        let _ = request("sentinel script", format!("{timeout_ms}\0{retry_ms}\0{}", join_words(argv)).as_bytes());
    }

    #[cfg(feature = "sentinel")]
    fn pending_scripts(&self) -> Vec<crate::engine::PendingScript> {
        let parse = |line: &String| {
            let mut words = line.split('\t');
            let is_running = words.next()? == "running";
            let mut number = || crate::bytes::number::parse_i64(words.next()?.as_bytes());
            let (pid, millis, retries) = (number()?, number()?, number()?);
            let argv = words.map(str::to_owned).collect();
            Some(crate::engine::PendingScript { argv, is_running, pid, millis, retries })
        };
        request_lines("sentinel scripts", &[]).unwrap_or_default().iter().filter_map(parse).collect()
    }

    #[cfg(feature = "sentinel")]
    fn crash(&self) {
        let _ = request("sentinel crash", &[]);
    }

    fn info(&self, section: &str) -> String {
        let lines = request("info", section.as_bytes()).unwrap_or_default();
        String::from_utf8_lossy(&lines).into_owned()
    }

    fn sleep(&self, seconds: f64) -> HostResult {
        let mut input = Vec::new();
        push_f64(&mut input, seconds);
        request("sleep", &input).map(drop)
    }

    #[cfg(feature = "server")]
    fn claim_store(&self) -> HostResult {
        request("store claim", &[]).map(drop)
    }

    #[cfg(feature = "server")]
    fn role_changed(&self, is_replica: bool) {
        let _ = request("role", if is_replica { b"S" } else { b"M" });
    }

    fn list_objects(&self) -> Option<Vec<String>> {
        request_lines("store list", &[])
    }

    fn read_object(&self, name: &str) -> Option<Vec<u8>> {
        request("store get", name.as_bytes()).ok()
    }
}
