//! The wasm boundary, and the only module that knows JavaScript. [`Door`] is the handle through which the host calls an
//! engine.
//!
//! Rare calls, such as construction, configuration and statistics, use wasm-bindgen. The hot path is a few plain
//! `door_*` exports, which pass requests and replies through shared buffers without allocating.
//!
//! # The buffers
//! ```text
//! request: | ... | bytes of the arguments, or RESP as it came from a socket …  |   door_request(door, length)
//! spans:   | start u32, length u32 | start u32, length u32 | …                 |   door_spans(door, count)
//! reply:   | RESP3                                                             |   door_reply(door)
//! ```
//!
//! JavaScript fills `request` and `spans`, calls [`door_call`], and reads the reply. Any address may change when memory
//! grows, so JavaScript asks for them again whenever `memory.buffer` has changed.

mod allocator;
mod files;
mod effects;
mod host;
#[cfg(feature = "monitoring")]
mod hot_keys;
mod fast_path;
#[cfg(feature = "server")]
mod server;
mod shapes;
#[cfg(feature = "shared")]
mod shared;
mod slots;
mod spill;
mod storage;
mod values;

use crate::catalog::numbers::tick;
use crate::engine::{Engine, SessionId, Setup};
use crate::memory::{is_reserve_deferred, leaving, room_for};
use crate::rdb::file::LiveWriter;
use crate::resp::{Args, Span};
use fast_path::FastPath;
pub use fast_path::{door_read, door_run, door_words};
use js_sys::{Array, Uint8Array};
use shapes::{Figures, to_js};
use std::cell::RefCell;
use wasm_bindgen::prelude::*;

/// The usual size of the request buffer. Requests of this size need no allocation, so they work when memory is full.
const REQUEST: usize = 64 << 10;

/// The size of the request buffer while the instance is small. js/engine/door.ts has the same constant.
const SMALL_REQUEST: usize = 12 << 10;

/// The usual capacity for argument spans. A longer command must call [`door_spans`] first.
const SPANS: usize = 1024;

/// A request buffer of up to this size is kept for the next large request.
const MAX_IDLE_REQUEST: usize = 1 << 20;

/// A larger reply buffer is freed after use.
const REPLY: usize = 1 << 20;

struct Inner {
    engine: Engine,
    request: Vec<u8>,
    /// The request buffer of the usual size, while a larger one is in use. Compaction cannot move it, so it keeps the
    /// place that it got while the heap was small.
    usual_request: Vec<u8>,
    spans: Vec<Span>,
    /// Like `usual_request`, for the spans.
    usual_spans: Vec<Span>,
    reply: Vec<u8>,
    /// The recovery in progress.
    recovery: Option<crate::persist::Recovery>,
    store_status: storage::Status,
    /// The RDB export in progress.
    export: Option<LiveWriter>,
    /// The key whose commands the host is collecting.
    rebuild: crate::engine::Rebuild,
    /// The effects for the host, if it records them.
    units: Option<std::rc::Rc<effects::Units>>,
    fast_path: FastPath,
}

/// An engine with its buffers.
#[wasm_bindgen]
pub struct Door {
    // Boxed so that its address, which the plain exports get, never moves. Never dropped: the host discards the whole
    // instance, which is faster than freeing every key and needs no code.
    inner: &'static mut Inner,
}

#[wasm_bindgen]
extern "C" {
    /// The platform's secure randomness, used only by ACL GENPASS.
    #[wasm_bindgen(js_namespace = crypto, js_name = getRandomValues)]
    fn fill_with_random(bytes: &mut [u8]);

    /// A monotonic clock, in milliseconds.
    #[wasm_bindgen(js_namespace = performance, js_name = now)]
    fn stopwatch_millis() -> f64;
}

/// The clock for SLOWLOG and LATENCY, in nanoseconds. By default, only commands that may be slow are timed.
fn stopwatch() -> u64 {
    (stopwatch_millis() * 1e6) as u64
}

thread_local! {
    static PANIC: RefCell<String> = const { RefCell::new(String::new()) };
}

#[wasm_bindgen]
impl Door {
    /// Makes an engine with a seed in two halves, at `now` (ms since 1970). A `memory_limit` of 0 means none. The options
    /// are plain numbers, because reading them from an object would delay the first reply.
    #[wasm_bindgen(constructor)]
    pub fn new(seed_high: u32, seed_low: u32, now: f64, databases: f64, memory_limit: f64, sentinel: bool) -> Door {
        std::panic::set_hook(Box::new(|info| PANIC.with_borrow_mut(|text| *text = info.to_string())));
        let setup = Setup {
            seed: (seed_high as u64) << 32 | seed_low as u64,
            now_us: micros(now),
            databases: (databases as usize).clamp(1, 1 << 16),
        };
        allocator::set_ceiling(memory_limit as usize);
        allocator::begin();
        let mut engine = Engine::new(crate::catalog::table_of(sentinel), setup);
        engine.acl.set_entropy(fill_with_random);
        engine.metrics.set_stopwatch(Some(stopwatch));
        let (fast_path, request) = FastPath::new(&engine, SMALL_REQUEST);
        let inner = Box::leak(Box::new(Inner {
            engine,
            request,
            usual_request: Vec::new(),
            spans: vec![Span { start: 0, len: 0 }; SPANS],
            usual_spans: Vec::new(),
            reply: new_reply_buffer(),
            recovery: None,
            store_status: Default::default(),
            export: None,
            rebuild: Default::default(),
            units: None,
            fast_path,
        }));
        inner.engine.memory.set_source(&mut inner.engine.keyspace, &mut inner.engine.persist, Some(allocator::usage));
        inner.engine.memory.set_heap(allocator::ground());
        inner.engine.memory.spill = Some(&spill::HostMemory);
        Door { inner }
    }

    /// Sets the seed and the time of an engine that was created without them, as in a Worker's global scope.
    pub fn begin(&mut self, seed_high: u32, seed_low: u32, now: f64) {
        self.inner.engine.begin((seed_high as u64) << 32 | seed_low as u64, micros(now));
    }

    /// The `door` argument of the plain exports. It is valid until `free()`.
    pub fn address(&mut self) -> usize {
        &raw mut *self.inner as usize
    }

    /// Sets a session's remote and local address for CLIENT LIST, one per line.
    pub fn set_address(&mut self, session: SessionId, addresses: &str) {
        if let (Some(session), Some((address, local))) =
            (self.inner.engine.sessions.get_mut(session), addresses.split_once('\n'))
        {
            (session.address, session.local_address) = (address.into(), local.into());
        }
        self.inner.engine.enforce_protected_mode(session);
    }

    /// Limits the steps of scripts that no other client could kill.
    pub fn set_script_steps(&mut self, steps: f64) {
        self.inner.engine.scripts.set_step_limit(steps as u64);
    }

    /// The milliseconds since a replica last heard from its master.
    pub fn lag(&self) -> f64 {
        let engine = &self.inner.engine;
        engine.replication.lag(engine.keyspace.now()).map_or(f64::INFINITY, |millis| millis as f64)
    }

    /// Sets the clock, for work that precedes a command.
    pub fn set_time(&mut self, now: f64) {
        self.inner.engine.set_clock(micros(now));
    }

    /// Keeps a replica connected to its master for so many milliseconds from `now`.
    pub fn keep_link(&mut self, millis: f64, now: f64) {
        self.inner.engine.set_clock(micros(now));
        self.inner.engine.replication.keep_link(millis as i64, self.inner.engine.keyspace.now());
    }

    /// The address for an outgoing session, as `port host`, with an `s` after the port for TLS. Returns `None` for
    /// other sessions, and on later calls.
    pub fn dial(&mut self, session: SessionId) -> Option<String> {
        let engine = &self.inner.engine;
        let uses_tls = engine.sessions.get(session).is_some_and(|link| engine.replication.uses_tls(link));
        let secured = if uses_tls { "s" } else { "" };
        self.inner.engine.sessions.take_address(session).map(|(host, port)| format!("{port}{secured} {host}"))
    }

    /// Marks a session as a cluster bus connection.
    pub fn accept_node(&mut self, session: SessionId) {
        self.inner.engine.accept_node(session);
    }

    /// Loads the cluster configuration and joins the cluster, if it is enabled. Throws if that file is corrupt.
    pub fn join_cluster(&mut self, now: f64) -> Result<(), JsError> {
        self.inner.engine.set_clock(micros(now));
        self.inner.engine.join_cluster().map_err(|text| JsError::new(&text))
    }

    /// CLIENT ID of a session; 0 when there is no such session.
    pub fn client_id(&self, session: SessionId) -> f64 {
        self.inner.engine.sessions.get(session).map_or(0.0, |session| session.client_id as f64)
    }

    /// The index of a command for `door_run`, or -1 if it cannot use the fast path.
    pub fn find(&self, name: &str) -> i32 {
        let table = &self.inner.engine.table;
        let index = table.commands().binary_search_by_key(&name, |command| command.spec.name);
        index.ok().filter(|&index| self.inner.fast_path.takes(index)).map_or(-1, |index| index as i32)
    }

    /// Sets a parameter as at startup. Throws Redis' error for an unknown parameter or an invalid value. `args` are
    /// `Uint8Array`s.
    pub fn configure(&mut self, name: &str, args: &Array) -> Result<(), JsError> {
        let args: Vec<Vec<u8>> = args.iter().map(|arg| arg.unchecked_into::<Uint8Array>().to_vec()).collect();
        let args: Vec<&[u8]> = args.iter().map(Vec::as_slice).collect();
        self.inner.engine.configure(name, &args).map_err(|text| JsError::new(&text))
    }

    /// Whether connections are accepted without a password.
    pub fn needs_no_password(&self) -> bool {
        self.inner.engine.acl.needs_no_password()
    }

    /// Makes a session's blocked commands complete only when the host polls with `ask_again`.
    pub fn set_asking(&mut self, session: SessionId) {
        self.inner.engine.sessions.set_asking(session);
    }

    /// Completes a session's blocked command if it can.
    pub fn ask_again(&mut self, session: SessionId, now: f64) {
        self.inner.engine.set_clock(micros(now));
        self.inner.engine.ask_again(session);
    }

    /// Lets a session's scripts have the `allow-key-locking` flag, which has no effect here.
    pub fn allow_key_locking(&mut self, session: SessionId) {
        self.inner.engine.sessions.allow_key_locking(session);
    }

    /// Records that a session's request did not fit in the buffers, which aborts its open transaction.
    /// Returns whether it may fit after a write pause.
    pub fn refuse_request(&mut self, session: SessionId) -> bool {
        self.inner.engine.refuse_unread(session, &mut Vec::new());
        self.inner.engine.is_eviction_paused()
    }

    /// Moves the reply of [`door_call`] to a new session, so that it outlives the next call. The host closes that session.
    pub fn hold_reply(&mut self) -> Option<SessionId> {
        let id = self.inner.engine.hold_reply(&mut self.inner.reply)?;
        self.inner.reply = new_reply_buffer();
        Some(id)
    }

    /// Exempts a session from ACL checks, because the host has authenticated it.
    pub fn trust(&mut self, session: SessionId) {
        self.inner.engine.sessions.trust(session);
    }

    /// Limits a session to reading the keys that it names.
    pub fn make_read_only(&mut self, session: SessionId) {
        self.inner.engine.sessions.make_read_only(session);
    }

    /// Refuses a session's writes to keys while this engine is a shard.
    pub fn refuse_shard_writes(&mut self, session: SessionId) {
        self.inner.engine.sessions.refuse_shard_writes(session);
    }

    /// Leaves a session of the host itself out of INFO and CLIENT LIST.
    pub fn hide(&mut self, session: SessionId) {
        self.inner.engine.sessions.hide(session);
    }

    /// Reports how many bytes of a session's output wait in the host, at `now` (ms since 1970).
    pub fn set_host_buffer(&mut self, session: SessionId, bytes: usize, now: f64) {
        self.inner.engine.set_clock(micros(now));
        self.inner.engine.set_host_buffer(session, bytes);
    }

    /// Shows a parameter that belongs to the host in CONFIG GET: its name is the first line, its value the rest.
    pub fn set_host_parameter(&mut self, parameter: &str) {
        let (name, value) = parameter.split_once('\n').unwrap_or((parameter, ""));
        self.inner.engine.config.set_host_parameter(name, value.as_bytes());
    }

    /// The value of a parameter as CONFIG GET shows it; `undefined` when there is none of this name.
    pub fn parameter(&self, name: &str) -> Option<String> {
        self.inner.engine.config.parameter(name).map(|value| String::from_utf8_lossy(&value).into_owned())
    }

    /// Sets the callback that warns about parameters without an effect. It must not call the engine.
    pub fn set_warn(&mut self, warn: js_sys::Function) {
        self.inner.engine.config.set_warn(Box::new(move |text| {
            let _ = warn.call2(&JsValue::UNDEFINED, &text.into(), &JsValue::UNDEFINED);
        }));
    }

    /// Whether a parameter has no effect, and a value that should be reported.
    pub fn is_parameter_idle(&self, name: &str) -> bool {
        self.inner.engine.config.is_parameter_idle(name)
    }

    /// The numbers of keys, commands, sessions, hits, misses and expired keys.
    pub fn figures(&mut self) -> JsValue {
        self.inner.take_counts();
        let engine = &self.inner.engine;
        let space = &engine.keyspace;
        let keys = space.key_count();
        to_js(&Figures {
            keys: keys as f64,
            commands: engine.metrics.stats.commands as f64,
            sessions: engine.sessions.iter().count() as f64,
            hits: space.stats.hits as f64,
            misses: space.stats.misses as f64,
            expired: space.stats.expired as f64,
            used_memory: engine.memory.data_bytes() as f64,
        })
    }
}

#[cfg(feature = "server")]
#[wasm_bindgen]
impl Door {
    /// See [`Engine::activity`].
    pub fn activity(&mut self) -> String {
        self.inner.take_counts();
        self.inner.engine.activity()
    }
}

/// The message of the panic that ended this instance. Callable after the trap.
#[wasm_bindgen(js_name = panicMessage)]
pub fn panic_message() -> String {
    PANIC.with_borrow(Clone::clone)
}

fn micros(millis: f64) -> i64 {
    (millis * 1000.0) as i64
}

/// The engine at an address.
///
/// # Safety
/// `door` must come from [`Door::address`], and its `Door` must not have been freed. There is one thread, and no export is
/// called from within another, so no second reference exists.
unsafe fn at<'a>(door: *mut u8) -> &'a mut Inner {
    unsafe { &mut *door.cast::<Inner>() }
}

impl Inner {
    /// Counts the reads that JavaScript has served from its cache since the last call.
    #[inline(always)]
    fn take_counts(&mut self) {
        if self.fast_path.shared.copied != self.fast_path.counted {
            self.count_copied();
        }
    }
}

/// The first `length` bytes that JavaScript wrote into the request.
fn scratch<'a>(request: &'a [u8], fast_path: &FastPath, length: usize) -> &'a [u8] {
    let scratch = &request[fast_path.head()..];
    &scratch[..length.min(scratch.len())]
}

/// Like [`at`], for calls that run or count commands. It sets the clock to `now` (ms since 1970) and empties the reply.
///
/// # Safety
/// See [`at`].
#[inline]
unsafe fn enter<'a>(door: *mut u8, now: f64) -> &'a mut Inner {
    let inner = unsafe { at(door) };
    inner.take_counts();
    inner.engine.set_clock(micros(now));
    if inner.reply.capacity() > REPLY {
        inner.reply = new_reply_buffer();
    }
    inner.reply.clear();
    inner.engine.memory.host_buffers = inner.reply.capacity() + inner.spans.capacity() * size_of::<Span>();
    inner
}

/// An empty buffer that holds most replies without growing.
fn new_reply_buffer() -> Vec<u8> {
    Vec::with_capacity(4096)
}

/// Allocates a buffer for `count` items of the host's request, and makes room for it if necessary.
fn allocate_for_host<T>(inner: &mut Inner, count: usize) -> Option<Vec<T>> {
    let bytes = count.saturating_mul(size_of::<T>());
    let allocate = || leaving(bytes, || room_for(count));
    // The host asks for a larger buffer only after it has read the previous reply, which cannot move.
    if inner.reply.capacity() > SMALL_REQUEST {
        inner.reply = new_reply_buffer();
    }
    allocate()
        .or_else(|| inner.engine.make_piece_for_request(bytes, bytes).then(|| crate::memory::after_probe(allocate))?)
}

/// Makes the request buffer hold at least `length` bytes. Returns its address, or 0 if there is no memory.
///
/// # Safety
/// As for all plain exports, `door` must come from [`Door::address`] of a `Door` that has not been freed.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_request(door: *mut u8, length: usize) -> *mut u8 {
    let inner = unsafe { at(door) };
    let head = inner.fast_path.head();
    // The host calls this function whenever memory has grown, so the buffer reaches its usual size long before memory is full.
    let missing = (head + REQUEST).saturating_sub(inner.request.len());
    if missing > 0
        && (length > SMALL_REQUEST || !is_reserve_deferred())
        && inner.request.try_reserve_exact(missing).is_ok()
    {
        inner.request.resize(head + REQUEST, 0);
    }
    let held = inner.request.len() - head;
    if held > REQUEST && (length > held || length <= REQUEST.max(held / 2)) {
        let large = std::mem::replace(&mut inner.request, std::mem::take(&mut inner.usual_request));
        inner.engine.memory.swap_idle_request(if held <= MAX_IDLE_REQUEST { large } else { Vec::new() });
        inner.engine.memory.pin(&inner.request);
    }
    if inner.request.len() - head < length {
        // A buffer that is too small is dropped, because it would be in the way of its successor.
        let idle = inner.engine.memory.swap_idle_request(Vec::new());
        if idle.len() >= head.saturating_add(length) {
            inner.usual_request = std::mem::replace(&mut inner.request, idle);
        }
    }
    let held = inner.request.len() - head;
    if held < length {
        let Some(mut larger) = allocate_for_host::<u8>(inner, head.saturating_add(length)) else {
            inner.fast_path.shared.base = inner.request.as_ptr() as u32;
            return std::ptr::null_mut();
        };
        larger.extend_from_slice(&inner.request);
        inner.usual_request = std::mem::replace(&mut inner.request, larger);
        // `resize` writes one byte at a time when optimized for size.
        // SAFETY: the capacity was reserved above, and the new bytes are initialized before they count.
        unsafe {
            inner.request.as_mut_ptr().add(head + held).write_bytes(0, length - held);
            inner.request.set_len(head + length);
        }
    }
    inner.engine.memory.pin(&inner.request);
    inner.fast_path.shared.base = inner.request.as_ptr() as u32;
    inner.request[head..].as_mut_ptr()
}

/// Reserves `count` spans. Returns their address, or 0 if there is no memory.
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_spans(door: *mut u8, count: usize) -> *mut Span {
    let inner = unsafe { at(door) };
    let held = inner.spans.len();
    if held > SPANS && (count > held || count <= SPANS.max(held / 2)) {
        inner.spans = std::mem::take(&mut inner.usual_spans);
    }
    if inner.spans.len() < count {
        let Some(mut larger) = allocate_for_host(inner, count) else {
            return std::ptr::null_mut();
        };
        larger.resize(count, Span { start: 0, len: 0 });
        inner.usual_spans = std::mem::replace(&mut inner.spans, larger);
    }
    inner.spans.as_mut_ptr()
}

/// Runs the command whose `count` arguments are in the buffers, name included, at `now` (ms since 1970). The spans count
/// from the beginning of the request, see [`fast_path`]. Returns the reply's length in bytes, 0 when the session waits.
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_call(door: *mut u8, session: SessionId, count: usize, now: f64) -> usize {
    let inner = unsafe { enter(door, now) };
    let spans = &inner.spans[..count.min(inner.spans.len())];
    inner.engine.call(session, Args::new(&inner.request, spans), &mut inner.reply);
    inner.update_store_status();
    allocator::settle();
    inner.reply.len()
}

/// The address of the reply of [`door_call`].
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_reply(door: *mut u8) -> *const u8 {
    unsafe { at(door) }.reply.as_ptr()
}

/// Passes the first `length` bytes of the request buffer to a session as RESP input.
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_receive(door: *mut u8, session: SessionId, length: usize, now: f64) {
    let inner = unsafe { enter(door, now) };
    inner.engine.receive(session, scratch(&inner.request, &inner.fast_path, length));
    allocator::settle();
}

/// Opens a session, which is `internal` for an in-process client. Returns -1 if there is no memory for it.
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_open(door: *mut u8, internal: bool, now: f64) -> SessionId {
    unsafe { enter(door, now) }.engine.try_open(internal).unwrap_or(SessionId::MAX)
}

/// Closes a session.
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_close(door: *mut u8, session: SessionId) {
    let inner = unsafe { at(door) };
    inner.take_counts();
    inner.engine.close(session);
}

/// The next session with output, or to be closed; -1 when there is none.
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_next(door: *mut u8) -> i32 {
    unsafe { at(door) }.engine.next_listed().map_or(-1, |id| id as i32)
}

/// The length of a session's unsent output.
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_output(door: *mut u8, session: SessionId) -> usize {
    unsafe { at(door) }.engine.sessions.output(session).len()
}

/// The address of a session's unsent output.
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_output_at(door: *mut u8, session: SessionId) -> *const u8 {
    unsafe { at(door) }.engine.sessions.output(session).as_ptr()
}

/// Records that `count` bytes of a session's output were taken. Returns whether that resumed a stalled session.
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_sent(door: *mut u8, session: SessionId, count: usize) -> bool {
    let inner = unsafe { at(door) };
    inner.take_counts();
    inner.engine.sent(session, count)
}

/// Whether a session is to be closed now.
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_is_to_close(door: *mut u8, session: SessionId) -> bool {
    unsafe { at(door) }.engine.sessions.is_to_close(session)
}

/// Runs the time-driven work, and returns the same as [`door_next_tick`].
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_tick(door: *mut u8, now: f64) -> f64 {
    let inner = unsafe { enter(door, now) };
    let next = inner.engine.tick();
    allocator::settle();
    wanted(&inner.engine, next)
}

/// The time of the next [`door_tick`] in ms since 1970, or one of [`tick`].
///
/// # Safety
/// See [`door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_next_tick(door: *mut u8) -> f64 {
    let engine = &unsafe { at(door) }.engine;
    wanted(engine, engine.next_tick())
}

/// Encodes the time of the next tick for JavaScript.
fn wanted(engine: &Engine, at: Option<i64>) -> f64 {
    if engine.shutdown.is_requested() {
        return tick::END.into();
    }
    at.map_or(tick::NEVER.into(), |at| at as f64)
}
