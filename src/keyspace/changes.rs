//! The record of the running command's changes, which the engine passes on and clears after the command. It has effects
//! (deterministic commands that replay a change) for the log and replicas, events for keyspace notifications, and
//! touched keys for WATCH, blocked clients and client tracking.
//!
//! Each list is filled only while it has a consumer, so a plain SET otherwise costs one counter increment.

use super::Expiry;
use crate::bytes::number::{I64_TEXT, format_i64};
use crate::resp::Args;

/// The classes of keyspace events, which correspond to the letters of `notify-keyspace-events`.
pub struct Class;

#[allow(missing_docs)]
impl Class {
    pub const GENERIC: u32 = 1 << 2;
    pub const STRING: u32 = 1 << 3;
    pub const LIST: u32 = 1 << 4;
    pub const SET: u32 = 1 << 5;
    pub const HASH: u32 = 1 << 6;
    pub const SORTED_SET: u32 = 1 << 7;
    pub const EXPIRED: u32 = 1 << 8;
    pub const EVICTED: u32 = 1 << 9;
    pub const STREAM: u32 = 1 << 10;
    pub const KEY_MISS: u32 = 1 << 11;
    pub const MODULE: u32 = 1 << 13;
    pub const NEW: u32 = 1 << 14;
    pub const OVERWRITTEN: u32 = 1 << 15;
    pub const TYPE_CHANGED: u32 = 1 << 16;
    /// Redis' array type does not exist here, so no event has this class.
    pub const ARRAY: u32 = 1 << 17;
    pub const OVERWRITES: u32 = Class::OVERWRITTEN | Class::TYPE_CHANGED;

    /// Not classes, but the four kinds of channels that report the fields of hash events.
    pub const SUBKEYSPACE: u32 = 1 << 18;
    pub const SUBKEYEVENT: u32 = 1 << 19;
    pub const SUBKEYSPACE_ITEM: u32 = 1 << 20;
    pub const SUBKEYSPACE_EVENT: u32 = 1 << 21;
    pub const SUBKEYS: u32 =
        Class::SUBKEYSPACE | Class::SUBKEYEVENT | Class::SUBKEYSPACE_ITEM | Class::SUBKEYSPACE_EVENT;
}

/// A keyspace event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// One of [`Class`].
    pub class: u32,
    /// As in Redis: `set`, `lpush`, `expired`...
    pub name: &'static str,
    /// The affected key.
    pub key: Box<[u8]>,
    /// The key's database.
    pub db: usize,
    /// The affected hash fields, if [`Changes::records_fields`].
    #[cfg(feature = "subkey-events")]
    pub fields: Vec<Box<[u8]>>,
}

/// A deterministic command that reproduces a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effect {
    /// The database it runs in.
    pub db: usize,
    /// The command's name and arguments.
    pub argv: Vec<Box<[u8]>>,
}

/// An effect that replaces the running command with a SET of its first argument. It refers to the arguments, so that
/// the value is not copied on its way to the log.
#[derive(Clone, Copy, Debug)]
pub struct SetEffect {
    /// The index of the argument that is the value.
    pub value_index: usize,
    /// The key's expiry afterwards.
    pub expiry: Expiry,
}

impl SetEffect {
    /// Calls `visit` with the words of the SET, given the command's arguments.
    pub fn with_words<R>(self, args: Args, visit: impl FnOnce(Words) -> R) -> R {
        let mut time = [0; I64_TEXT];
        let (option, operand, count): (&[u8], &[u8], _) = match self.expiry {
            Expiry::Never => (b"", b"", 3),
            Expiry::Keep => (b"KEEPTTL", b"", 4),
            Expiry::At(at) => (b"PXAT", format_i64(at, &mut time), 5),
        };
        visit(Words::Borrowed(&[b"SET", args.at(1), args.at(self.value_index), option, operand][..count]))
    }
}

/// An effect that ends with some of the running command's arguments. It refers to them, so that they are not copied on
/// their way to the log.
#[derive(Debug)]
pub struct SplicedEffect {
    /// The first words.
    pub head: Vec<Box<[u8]>>,
    /// The indexes of the arguments that follow.
    pub tail: std::ops::Range<usize>,
}

/// The record of a splice with which a handler has unfolded a part. Only the log receives it.
#[derive(Debug)]
pub struct Unfolded {
    /// The key's database.
    pub db: usize,
    /// The key.
    pub key: Box<[u8]>,
    /// See `collections::effect`.
    pub record: Vec<u8>,
}

/// A borrowed view of an effect's command name and arguments.
#[derive(Clone, Copy)]
pub enum Words<'a> {
    /// The arguments of a command that is its own effect.
    Given(Args<'a>),
    /// The arguments of an [`Effect`].
    Made(&'a [Box<[u8]>]),
    /// The arguments of a [`SetEffect`] or a published message.
    Borrowed(&'a [&'a [u8]]),
    /// A [`SplicedEffect`] and the arguments that it refers to.
    Spliced(&'a SplicedEffect, &'a Args<'a>),
}

impl<'a> Words<'a> {
    /// The number of words, including the command's name.
    #[allow(clippy::len_without_is_empty)]
    pub fn len(self) -> usize {
        match self {
            Words::Given(args) => args.len(),
            Words::Made(argv) => argv.len(),
            Words::Borrowed(words) => words.len(),
            Words::Spliced(effect, _) => effect.head.len() + effect.tail.len(),
        }
    }

    /// The word at `index`, where 0 is the command's name. Panics if the index is out of bounds.
    pub fn at(self, index: usize) -> &'a [u8] {
        match self {
            Words::Given(args) => args.at(index),
            Words::Made(argv) => &argv[index],
            Words::Borrowed(words) => words[index],
            Words::Spliced(effect, args) => match index.checked_sub(effect.head.len()) {
                Some(offset) => args.at(effect.tail.start + offset),
                None => &effect.head[index],
            },
        }
    }

    /// All words in order.
    pub fn iter(self) -> impl Iterator<Item = &'a [u8]> {
        (0..self.len()).map(move |index| self.at(index))
    }
}

/// A consumer of the stream of effects, such as the append log or a host. All consumers get the same effects in the
/// same order.
pub trait EffectReader {
    /// Begins a unit: a group of effects that is replayed atomically, with the clock at `time` (milliseconds since
    /// 1970). Its effects are numbered consecutively from `first`.
    fn begin(&mut self, first: u64, time: i64);
    /// Adds an effect to the open unit: a command that runs in database `db`.
    fn effect(&mut self, db: usize, words: Words);
    /// Ends the unit.
    fn end(&mut self);
}

/// The changes that the running command has made so far. The engine clears them after each command.
#[derive(Debug, Default)]
pub struct Changes {
    /// The number of changes, as Redis counts them.
    pub dirty: u64,
    /// Effects that replace the command. If there are none, the command is its own effect.
    pub effects: Vec<Effect>,
    /// The only effect of a command that sets one string, instead of `effects`.
    pub set_effect: Option<SetEffect>,
    /// The command's first effect, which `effects` follow.
    pub spliced_effect: Option<SplicedEffect>,
    /// The effect that the log receives instead of the command, whose replay would have to search parts.
    pub resolved: Option<[Box<[u8]>; 3]>,
    /// The parts that the command has unfolded.
    pub unfolded: Vec<Unfolded>,
    /// Deletions of expired or evicted keys, which come before the command's own effects.
    pub removals: Vec<Effect>,
    /// Keyspace events in order.
    pub events: Vec<Event>,
    /// Keys that were written, with their databases.
    pub touched: Vec<(usize, Box<[u8]>)>,
    /// Keys whose blocked commands must be retried, with their databases. WATCH does not see these as changed.
    pub woken: Vec<(usize, Box<[u8]>)>,
    /// Whether effects are recorded.
    pub record_effects: bool,
    /// The classes of events that are recorded.
    pub record_events: u32,
    /// A whole database was changed at once. Its keys are listed in `touched` for WATCH and blocked clients, but not
    /// for client tracking.
    pub whole: bool,
    /// There was no memory to list the keys of that database, so every key that is watched or awaited counts as touched.
    pub touches_all: bool,
    /// Whether touched keys are recorded, because a client watches, blocks on or tracks keys.
    pub record_touched: bool,
    /// Whether those clients all time expirations themselves, so that none needs an expired key to be removed promptly.
    pub allows_late_expiry: bool,
    /// Whether a change to a whole database must list all its keys, because a client watches or blocks on keys.
    pub record_whole: bool,
    /// About the memory that the pending records of evictions take. It does not count towards `maxmemory`: the records
    /// of a small key are larger than the key, so evicting for them would empty the database.
    pub eviction_bytes: usize,
    /// The size of the names of expired and evicted keys and fields in the pending records.
    pub removed_bytes: usize,
    /// Keys that were evicted. They count as unsaved changes, but not as changes of the running command.
    pub evictions: u64,
}

impl Changes {
    /// Whether the effects of all changes have been passed on.
    pub fn is_recorded(&self) -> bool {
        self.dirty == 0 && self.effects.is_empty() && self.removals.is_empty()
    }

    /// Records that a key was evicted.
    pub(super) fn evicted(&mut self, db: usize, key: &[u8]) {
        let before = self.record_count();
        self.evictions += 1;
        self.removal(db, key);
        self.notify(Class::EVICTED, "evicted", key, db);
        self.touch(db, key);
        self.count_removed(key);
        // An event is the largest record, and a vector may have room for twice its elements.
        self.eviction_bytes += (self.record_count() - before) * (2 * size_of::<Event>() + key.len());
    }

    /// The number of removals, events and touched keys that have not been passed on.
    pub fn record_count(&self) -> usize {
        self.removals.len() + self.events.len() + self.touched.len()
    }

    /// Records `argv` as an effect that replaces the running command. Each call adds one effect.
    pub fn effect(&mut self, db: usize, argv: &[&[u8]]) {
        if self.record_effects {
            self.effects.push(Effect { db, argv: argv.iter().map(|&arg| arg.into()).collect() });
        }
    }

    /// Records that an expired or evicted key was removed.
    pub fn removal(&mut self, db: usize, key: &[u8]) {
        if self.record_effects {
            self.removals.push(Effect { db, argv: vec![b"DEL".as_slice().into(), key.into()] });
        }
    }

    /// Records an event.
    #[inline(always)]
    pub fn notify(&mut self, class: u32, name: &'static str, key: &[u8], db: usize) {
        if self.record_events & class != 0 {
            self.note_event(class, name, key, db);
        }
    }

    #[cold]
    #[inline(never)]
    fn note_event(&mut self, class: u32, name: &'static str, key: &[u8], db: usize) {
        self.events.push(Event {
            class,
            name,
            key: key.into(),
            db,
            #[cfg(feature = "subkey-events")]
            fields: Vec::new(),
        });
    }

    /// Whether hash events must list their fields.
    #[inline(always)]
    pub fn records_fields(&self) -> bool {
        cfg!(feature = "subkey-events")
            && self.record_events & Class::SUBKEYS != 0
            && self.record_events & Class::HASH != 0
    }

    /// Lists the fields of the hash event that was just recorded.
    #[inline(always)]
    pub fn event_fields<'a>(&mut self, fields: impl IntoIterator<Item = &'a [u8]>) {
        if self.records_fields() {
            self.note_fields(&mut fields.into_iter());
        }
    }

    #[cold]
    #[inline(never)]
    fn note_fields(&mut self, _fields: &mut dyn Iterator<Item = &[u8]>) {
        #[cfg(feature = "subkey-events")]
        if let Some(event) = self.events.last_mut() {
            event.fields.extend(_fields.map(Box::from));
        }
    }

    /// Records that a key was written.
    #[inline(always)]
    pub fn touch(&mut self, db: usize, key: &[u8]) {
        if self.record_touched {
            self.note_touched(db, key);
        }
    }

    #[cold]
    #[inline(never)]
    fn note_touched(&mut self, db: usize, key: &[u8]) {
        self.touched.push((db, key.into()));
    }
}
