//! The effect stream: a numbered sequence of commands that replay every change to the data.
//!
//! An *effect* is a deterministic command. It is usually the client's own, but a handler may record a replacement, such
//! as SREM for SPOP. Expirations and evictions are effects too. A *unit* holds the effects of one command, transaction
//! or script, which must be applied atomically.
//!
//! The append-only log, the replicas and the host each consume the stream as an [`EffectReader`]. [`readers`] lists
//! them.

mod pages;

pub(in crate::engine) use pages::{PAGE_TABLES, note_logged_reference, restore_effect, unlogged_page_bytes};

use crate::engine::Engine;
use crate::engine::replication::Replication;
use crate::keyspace::{Effect, EffectReader, Words};
use crate::persist::{LogBuffer, Persistence};
use std::rc::Rc;

/// The effects of one command or transaction, which must be applied atomically.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unit {
    /// The number of its first effect. Numbering starts at 1.
    pub first: u64,
    /// The effects in order.
    pub effects: Vec<Effect>,
}

/// Bits for the two groups of readers, with the values that `redis.set_repl` uses. `LOG` is the append-only log and the
/// host, and only their effects are numbered.
pub(crate) const LOG: u8 = 1;
pub(crate) const REPLICAS: u8 = 2;

/// The position of the effect stream, its open unit and the host's buffer.
#[derive(Default)]
pub struct EffectStream {
    /// The number of the last effect. No effects are recorded while there is no reader.
    last: u64,
    /// The nesting depth of open units. Nested units are merged into the outermost one.
    depth: u32,
    /// The readers that have begun the open unit, because it has effects for them: [`LOG`] and [`REPLICAS`].
    begun: u8,
    /// The readers that `redis.set_repl` has muted. They still receive expirations and evictions.
    muted: u8,
    host: Option<HostBuffer>,
    sink: Option<Rc<dyn EffectSink>>,
    /// Whether a slot migration may be following keys.
    pub(in crate::engine) is_forwarded: bool,
}

/// Receives the host's effects outside the engine's memory. Inside it, the deletion of an evicted key could take more
/// memory than the key has freed.
pub trait EffectSink {
    /// Adds an effect to the open unit.
    fn effect(&self, db: usize, words: Words);

    /// Ends that unit.
    fn end_unit(&self);
}

impl EffectStream {
    /// The bytes of the effects that the host has not taken. They do not count towards `maxmemory`, because each
    /// eviction would add an effect and so cause more evictions.
    pub(crate) fn bytes(&self) -> usize {
        self.host.as_ref().map_or(0, |buffer| buffer.bytes)
    }

    /// Whether the host takes the effects.
    pub(in crate::engine) fn has_host(&self) -> bool {
        self.host.is_some()
    }

    /// Sends the host's effects to a sink instead of keeping them, from the next time that recording starts.
    pub fn set_sink(&mut self, sink: Rc<dyn EffectSink>) {
        self.sink = Some(sink);
    }

    /// The effects since the last call, in units, unless a sink has received them.
    pub fn take(&mut self) -> Vec<Unit> {
        let Some(buffer) = &mut self.host else { return Vec::new() };
        buffer.bytes = 0;
        std::mem::take(&mut buffer.units)
    }

    /// Adds a PUBLISH or SPUBLISH command to the effects that the host takes. No other reader sees it.
    pub(in crate::engine) fn record_message(&mut self, words: [&[u8]; 3]) {
        let Some(buffer) = &mut self.host else { return };
        let is_own_unit = buffer.open.is_none();
        if is_own_unit {
            buffer.begin(self.last + 1, 0);
        }
        buffer.effect(0, Words::Borrowed(&words));
        if is_own_unit {
            buffer.end();
        }
    }

    /// Begins a unit, or nests inside the open one. Each call must be matched by [`EffectStream::end_unit`].
    pub(crate) fn begin_unit(&mut self) {
        self.depth += 1;
    }

    /// Whether a unit is open.
    pub(in crate::engine) fn is_in_unit(&self) -> bool {
        self.depth > 0
    }

    /// Whether every recorded effect belongs to a complete unit.
    pub(in crate::engine) fn is_between_effects(&self) -> bool {
        self.begun == 0
    }

    /// Matches a call of [`EffectStream::begin_unit`]. The outermost call completes the unit.
    pub(in crate::engine) fn end_unit(&mut self, persist: &mut Persistence, replication: &mut Replication) {
        self.depth -= 1;
        if self.depth == 0 {
            self.cut_unit(persist, replication);
        }
    }

    /// Completes the open unit for all readers now. Its remaining effects form a new unit.
    pub(in crate::engine) fn cut_unit(&mut self, persist: &mut Persistence, replication: &mut Replication) {
        let begun = std::mem::take(&mut self.begun);
        if begun != 0 {
            readers(&mut persist.log.buffer, &mut self.host, replication)
                .filter(|(group, _)| begun & group != 0)
                .for_each(|(_, reader)| reader.end());
        }
    }

    /// Hides the following changes from these readers, and returns the readers that were muted before.
    pub(in crate::engine) fn mute(&mut self, readers: u8) -> u8 {
        std::mem::replace(&mut self.muted, readers)
    }

    /// Whether these readers are muted.
    pub(in crate::engine) fn mutes(&self, readers: u8) -> bool {
        self.muted & readers != 0
    }

    /// The number of the last effect.
    pub(in crate::engine) fn last(&self) -> u64 {
        self.last
    }

    /// Adds an effect that only the log receives, even if it is muted.
    pub(in crate::engine) fn record_for_log(&mut self, persist: &mut Persistence, now: i64, db: usize, words: Words) {
        self.append_for_log(persist, now, db, words);
        persist.effects_added(now);
    }

    /// The same for an effect that must be in one frame with the next.
    fn append_for_log(&mut self, persist: &mut Persistence, now: i64, db: usize, words: Words) {
        let Some(log) = &mut persist.log.buffer else { return };
        // The host shares the log's bit, so an open unit cannot begin for the log alone.
        let is_own_unit = self.begun & LOG == 0 && (self.depth == 0 || self.host.is_some());
        if self.begun & LOG == 0 {
            log.begin(self.last + 1, now);
        }
        log.effect(db, words);
        match is_own_unit {
            true => log.end(),
            false => self.begun |= LOG,
        }
        self.last += 1;
    }

    /// Continues the numbering of a log that was loaded from a store.
    pub(super) fn continue_from(&mut self, last: u64) {
        self.last = last;
    }

    /// Whether the log, a replica, the host or a slot migration reads the effects.
    #[inline]
    pub(in crate::engine) fn has_readers(&self, persist: &Persistence, replication: &Replication) -> bool {
        persist.log.is_on()
            || self.host.is_some()
            || replication.writes()
            || crate::keyspace::STORES_VALUES && self.is_forwarded
    }
}

/// Units that the host has not taken yet.
#[derive(Default)]
struct HostBuffer {
    units: Vec<Unit>,
    open: Option<Unit>,
    bytes: usize,
    sink: Option<Rc<dyn EffectSink>>,
}

impl EffectReader for HostBuffer {
    fn begin(&mut self, first: u64, _time: i64) {
        self.open = Some(Unit { first, effects: Vec::new() });
    }

    fn effect(&mut self, db: usize, words: Words) {
        // If recording started in the middle of a unit, the rest of that unit is skipped.
        let Some(unit) = &mut self.open else { return };
        if let Some(sink) = &self.sink {
            return sink.effect(db, words);
        }
        let size = |arg: &[u8]| {
            (size_of::<Box<[u8]>>() + arg.len() + 2 * size_of::<usize>()).next_multiple_of(2 * size_of::<usize>())
        };
        let argv: Vec<Box<[u8]>> = words.iter().map(Box::from).collect();
        self.bytes += argv.iter().map(|arg| size(arg)).sum::<usize>() + 2 * size_of::<Effect>();
        unit.effects.push(Effect { db, argv });
    }

    fn end(&mut self) {
        match (self.open.take(), &self.sink) {
            (Some(_), Some(sink)) => sink.end_unit(),
            (unit, _) => self.units.extend(unit),
        }
    }
}

/// All active readers, each with its group: [`LOG`] or [`REPLICAS`].
fn readers<'a>(
    log: &'a mut Option<LogBuffer>,
    host: &'a mut Option<HostBuffer>,
    replication: &'a mut Replication,
) -> impl Iterator<Item = (u8, &'a mut dyn EffectReader)> {
    let log = log.as_mut().map(|log| (LOG, log as &mut dyn EffectReader));
    let replicas = replication.writer().map(|writer| (REPLICAS, writer as &mut dyn EffectReader));
    log.into_iter().chain(replicas).chain(host.as_mut().map(|host| (LOG, host as &mut dyn EffectReader)))
}

impl Engine {
    /// Starts or stops recording effects. A host that records must take them regularly.
    pub fn record_effects(&mut self, wanted: bool) {
        match wanted {
            true => {
                let EffectStream { host, sink, .. } = &mut self.effects;
                host.get_or_insert_with(|| HostBuffer { sink: sink.clone(), ..HostBuffer::default() });
            }
            false => self.effects.host = None,
        }
        self.refresh_listeners();
    }

    /// Sets `appendonly`. A transaction that changes it is split into two units.
    pub(in crate::engine) fn set_append_log(&mut self, wanted: bool) {
        self.effects.cut_unit(&mut self.persist, &mut self.replication);
        self.persist.set_log(wanted, self.effects.last);
        self.refresh_listeners();
    }

    /// Logs the keys that have left their pages, which must precede the effects on them.
    #[inline(always)]
    pub(in crate::engine) fn record_pages(&mut self) {
        if self.keyspace.must_log_pages() {
            self.make_room_for_effects(unlogged_page_bytes(&self.keyspace));
            self.effects.log_pages((&mut self.keyspace, &mut self.persist, &self.table), None);
        }
    }

    /// Passes a command's effects to their readers. `args` is the effect if the command recorded none of its own, or
    /// the first one if it is spliced. `deletes_keys` says that the command does nothing but delete whole keys.
    #[inline(never)]
    pub(in crate::engine) fn record(&mut self, db: usize, args: Option<Words>, deletes_keys: bool) {
        if self.keyspace.must_log_pages() {
            // The page tables record a part of these changes.
            self.effects.begin_unit();
            self.record_pages();
            self.record(db, args, deletes_keys);
            return self.effects.end_unit(&mut self.persist, &mut self.replication);
        }
        if crate::keyspace::STORES_VALUES && self.effects.is_forwarded {
            self.forward_effects(db, args);
        }
        // Engines that share a log would diverge if a script could hide its writes.
        let muted = if self.shared.is_enabled() { 0 } else { self.effects.muted };
        // Logged page tables name their database, so the log must know when one is replaced.
        let has_pages =
            self.keyspace.changes.whole && self.keyspace.stored.ledger().is_some_and(|ledger| ledger.has_pages);
        let muted = if has_pages { muted & !LOG } else { muted };
        let resolved = if crate::keyspace::STORES_VALUES { self.keyspace.changes.resolved.take() } else { None };
        let changes = &mut self.keyspace.changes;
        if muted == LOG | REPLICAS {
            changes.effects.clear();
        }
        let args = args
            .filter(|_| muted != LOG | REPLICAS)
            .filter(|args| changes.effects.is_empty() || matches!(args, Words::Spliced(..)));
        let logged = resolved.as_ref().map(|words| Words::Made(words)).or(args);
        let (removals, own) = (changes.removals.len(), changes.effects.len() + args.is_some() as usize);
        debug_assert!(resolved.is_none() || own <= 1, "the log numbers its effects as the other readers do");
        if removals + own == 0 {
            return;
        }
        // The removal of a hash field has more than two words.
        let removes_field = || changes.removals.iter().any(|effect| Words::Made(&effect.argv).len() > 2);
        if self.persist.quota.lacks_writes() && (own > 0 && !deletes_keys || removes_field()) {
            self.persist.quota.break_log();
        }
        if self.persist.on_demand.is_some() && self.persist.log.is_on() {
            let replaced = resolved.as_ref().map(|_| std::mem::take(&mut self.keyspace.changes.effects));
            self.persist.file_changes(&mut self.keyspace, &self.table, db, logged, muted & LOG != 0);
            replaced.into_iter().for_each(|effects| self.keyspace.changes.effects = effects);
        }
        if removals > 0 {
            self.make_room_for_removals(args);
        }
        let now = self.keyspace.now();
        let (changes, stream) = (&mut self.keyspace.changes, &mut self.effects);
        let mut begun = stream.begun;
        let mut for_log = logged.filter(|_| resolved.is_some() && self.persist.log.is_on());
        for (group, reader) in readers(&mut self.persist.log.buffer, &mut stream.host, &mut self.replication) {
            // The log is the first reader.
            let effects = if for_log.is_some() { &[][..] } else { &changes.effects };
            let args = for_log.take().or(args);
            let is_unmuted = muted & group == 0;
            if !is_unmuted && removals == 0 {
                continue;
            }
            if stream.begun & group == 0 {
                reader.begin(stream.last + 1, now);
            }
            begun |= group;
            for effect in &changes.removals {
                reader.effect(effect.db, Words::Made(&effect.argv));
            }
            // The arguments are passed by reference, so a plain SET is copied only once for the log.
            if let Some(args) = args.filter(|_| is_unmuted) {
                reader.effect(db, args);
            }
            for effect in effects.iter().filter(|_| is_unmuted) {
                reader.effect(effect.db, Words::Made(&effect.argv));
            }
            if stream.depth == 0 {
                reader.end();
            }
        }
        stream.begun = if stream.depth == 0 { 0 } else { begun };
        stream.last += (removals + if muted & LOG == 0 { own } else { 0 }) as u64;
        // Expirations and evictions do not count as the client's own writes.
        let is_own = args.is_some() || !changes.effects.is_empty();
        changes.removals.clear();
        changes.removed_bytes = 0;
        changes.effects.clear();
        let logs = self.persist.log.is_on() && (removals > 0 || muted & LOG == 0);
        if logs {
            self.persist.effects_added(now);
        }
        if logs || self.replication.writes() {
            let (last, sent) = (self.effects.last, self.replication.written());
            if let Some(client) = self.sessions.current().filter(|_| is_own)
                && let Some(session) = self.sessions.get_mut(client.session)
            {
                session.logged = (last, session.commands);
                session.written = sent;
            }
        }
    }
}
