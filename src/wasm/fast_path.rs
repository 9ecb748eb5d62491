//! The fast path of the in-process client. Commands are identified by their index in the table, and simple replies are
//! returned as numbers. Every command still passes the engine's admission checks.
//!
//! It is open to *plain* commands, which are data commands that change no session state. `door` is the engine's address.
//!
//! JavaScript may also cache the result of a GET, as a *copy*. It checks two numbers in the engine's memory before each
//! use: the key's version, and the *epoch*, which changes with anything that could make the engine refuse a GET.
//!
//! ```text
//! request: | names of commands | scratch: the arguments that JavaScript writes ... |
//!          ^ Shared::base        ^ door_request(door, length)
//! spans:   start and length of each argument, relative to Shared::base. This module sets the span of the name.
//! ```

use super::{Inner, allocator, enter};
use crate::catalog::numbers::{code, word};
use crate::engine::{Engine, SessionId};
use crate::resp::{Args, Span};
use std::mem::offset_of;

/// Words that both sides read and write, in the order of [`word`]. Its address stays the same.
#[repr(C)]
#[derive(Default)]
pub(super) struct Shared {
    /// The number of GETs that JavaScript served from its read cache, for the session of the last cacheable [`door_read`].
    /// It wraps.
    pub(super) copied: u32,
    /// The address of [`crate::engine::Sessions::epoch`].
    epoch: u32,
    /// The address of the request buffer.
    pub(super) base: u32,
    /// The address and length of a string reply, and the value of an integer reply.
    text: u32,
    length: u32,
    integer: i32,
    /// The address of the version of the key that [`door_read`] read last, or 0 if the value must not be cached.
    version: u32,
    /// The database it was read from.
    db: u32,
}

/// The state of the fast path.
pub(super) struct FastPath {
    pub(super) shared: Shared,
    /// The span of each command's name, by index. It is empty for commands that cannot use the fast path.
    names: Vec<Span>,
    /// The session of the last [`door_read`], the epoch at which it was checked, and its database if it may cache
    /// values.
    reader: (SessionId, u32, Option<usize>),
    /// The session that JavaScript serves from its read cache, and how many of those reads the engine has counted.
    copier: SessionId,
    pub(super) counted: u32,
}

/// The layout must match the offsets that JavaScript uses.
const _: () = {
    assert!(offset_of!(Shared, copied) == 4 * word::COPIED);
    assert!(offset_of!(Shared, epoch) == 4 * word::EPOCH);
    assert!(offset_of!(Shared, base) == 4 * word::BASE);
    assert!(offset_of!(Shared, text) == 4 * word::TEXT);
    assert!(offset_of!(Shared, length) == 4 * word::LENGTH);
    assert!(offset_of!(Shared, integer) == 4 * word::INTEGER);
    assert!(offset_of!(Shared, version) == 4 * word::VERSION);
    assert!(offset_of!(Shared, db) == 4 * word::DATABASE);
};

impl FastPath {
    /// Also returns the request buffer: the names of the plain commands, followed by `scratch` bytes.
    pub(super) fn new(engine: &Engine, scratch: usize) -> (Self, Vec<u8>) {
        let commands = engine.table.commands();
        let mut names = vec![Span { start: 0, len: 0 }; commands.len()];
        let mut head = 0;
        for (name, command) in names.iter_mut().zip(commands) {
            *name = Span { start: head, len: if command.is_plain() { command.spec.name.len() as u32 } else { 0 } };
            head += name.len;
        }
        let mut request = vec![0; head as usize + scratch];
        for (name, command) in names.iter().zip(commands) {
            for at in 0..name.len as usize {
                request[name.start as usize + at] = command.spec.name.as_bytes()[at].to_ascii_uppercase();
            }
        }
        (
            FastPath { shared: Shared::default(), names, reader: (SessionId::MAX, 0, None), copier: 0, counted: 0 },
            request,
        )
    }

    /// Whether the command at `index` can use the fast path.
    pub(super) fn takes(&self, index: usize) -> bool {
        self.names.get(index).is_some_and(|name| name.len > 0)
    }

    /// Bytes of names at the beginning of the request.
    #[inline]
    pub(super) fn head(&self) -> usize {
        self.names.last().map_or(0, |name| (name.start + name.len) as usize)
    }
}

impl Inner {
    fn run(&mut self, session: SessionId, index: usize, count: usize) -> i32 {
        let Some(&name) = self.fast_path.names.get(index) else { return 0 };
        let Some(spans) = self.spans.get_mut(..count).filter(|spans| !spans.is_empty()) else { return 0 };
        spans[0] = name;
        self.engine.call_known(session, index, Args::new(&self.request, spans), &mut self.reply);
        self.update_store_status();
        allocator::settle();
        self.outcome()
    }

    /// The reply as a code if one describes it, and otherwise its length.
    #[inline]
    fn outcome(&mut self) -> i32 {
        let shared = &mut self.fast_path.shared;
        match self.reply[..] {
            [b'+', b'O', b'K', b'\r', b'\n'] => return code::OK,
            [b'_', ..] => return code::NULL,
            [b':', ref digits @ .., b'\r', b'\n'] => {
                let number = crate::bytes::number::parse_i64(digits).and_then(|number| i32::try_from(number).ok());
                if let Some(number) = number {
                    shared.integer = number;
                    return code::INTEGER;
                }
            }
            [b'$', ref rest @ ..] => {
                if let Some(header) = rest.iter().take(12).position(|&byte| byte == b'\n') {
                    let text = &rest[header + 1..rest.len() - 2];
                    (shared.text, shared.length) = (text.as_ptr() as u32, text.len() as u32);
                    return code::TEXT;
                }
            }
            _ => {}
        }
        self.reply.len() as i32
    }

    /// The database of the value that `session` has just read, if JavaScript may cache it.
    fn source(&mut self, session: SessionId) -> Option<usize> {
        let epoch = *self.engine.sessions.epoch();
        if (self.fast_path.reader.0, self.fast_path.reader.1) != (session, epoch) {
            self.fast_path.reader = (session, epoch, self.engine.copies_for(session));
        }
        let db = self.fast_path.reader.2?;
        let key = Args::new(&self.request, &self.spans).at(1);
        self.engine.keyspace.allow_caching(db, key).then_some(db)
    }

    /// Adds the reads that JavaScript served from its cache to the statistics.
    #[cold]
    #[inline(never)]
    pub(super) fn count_copied(&mut self) {
        let copied = self.fast_path.shared.copied;
        let reads = copied.wrapping_sub(std::mem::replace(&mut self.fast_path.counted, copied));
        self.engine.metrics.count_copied(
            &mut self.engine.keyspace,
            &mut self.engine.sessions,
            &self.engine.table,
            self.fast_path.copier,
            reads,
        );
    }
}

/// The address of the words of `Shared`.
///
/// # Safety
/// See [`super::door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_words(door: *mut u8) -> *const u32 {
    let inner = unsafe { super::at(door) };
    inner.fast_path.shared.epoch = inner.engine.sessions.epoch() as *const u32 as u32;
    (&raw const inner.fast_path.shared).cast()
}

/// Runs the plain command at `index` in the table with `count` arguments, name included, at `now` (ms since 1970); all
/// arguments but the name are in scratch and spans. Returns a code or the reply's length, 0 when the session waits.
///
/// # Safety
/// See [`super::door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_run(door: *mut u8, session: SessionId, index: usize, count: usize, now: f64) -> i32 {
    unsafe { enter(door, now) }.run(session, index, count)
}

/// Like [`door_run`], for a GET whose value the client wants to cache. `Shared` says whether it may. The cached value
/// is valid until the second ends, or the epoch or the key's version changes.
///
/// # Safety
/// See [`super::door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_read(door: *mut u8, session: SessionId, index: usize, count: usize, now: f64) -> i32 {
    let inner = unsafe { enter(door, now) };
    let code = inner.run(session, index, count);
    let source = if code == code::TEXT { inner.source(session) } else { None };
    inner.fast_path.shared.version = source.map_or(0, |db| {
        inner.fast_path.shared.db = db as u32;
        inner.fast_path.copier = session;
        let key = Args::new(&inner.request, &inner.spans).at(1);
        inner.engine.keyspace.version(key) as *const u32 as u32
    });
    code
}
