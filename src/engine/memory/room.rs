//! Estimates the memory (room) that a command needs to store its arguments.
//!
//! Data structures abort if an allocation fails. This adds the engine's own needs, such as events and registrations, to
//! the estimates of [`crate::commands::estimate`]. Handlers check for any other memory themselves.

use crate::commands::Size;
use crate::commands::estimate::{ELEMENT, with_companion};
pub(in crate::engine) use crate::commands::estimate::{LARGE, LISTED};
use crate::commands::spec::{Spec, flags, marks};
use crate::engine::command::table::{Command, Run};
use crate::engine::{Engine, Memory, Session, SessionId};
use crate::keyspace::{EncodingLimits, Keyspace};
use crate::memory::{NAME_COPIES, Need, UNCHECKED, Usage, promised};
use crate::resp::{Args, ReplyBounds};

/// From this many arguments on, the memory for the events and other change records of a command's keys is checked.
const WIDE: usize = 32;

/// The number of lists of its arguments that a large command may make if it stores nothing.
const LISTS: usize = 3;

/// Bytes that the commands of a transaction may allocate before its largest write.
const BEFORE_LARGEST: usize = 4 * LARGE;

/// A compact encoding, such as a listpack, counts as short up to this many bytes.
const SHORT: usize = 1 << 20;

/// Whether a request is checked even if it stores nothing.
#[inline]
pub(in crate::engine) fn is_large(args: Args) -> bool {
    args.size() > LARGE || args.len() > WIDE
}

/// How a command's reply shares the memory that was admitted for the command.
#[inline(always)]
pub(in crate::engine) fn reply_bounds(command: Command, args: Args) -> ReplyBounds {
    let is_for_write = command.spec.has(flags::WRITE);
    let listed = if args.size() > LARGE { LISTED * args.len() } else { 0 };
    // A read has made its lists by the time it replies.
    let made = if is_for_write || command.needs.keeps { 0 } else { LISTS * listed };
    // A number for each argument fits in the estimate for the lists. Asking for it separately could fail after eviction.
    ReplyBounds { spared: promised().saturating_sub(made), admitted: listed / 2, is_for_write }
}

/// Whether the settings keep compact encodings short.
fn are_short(limits: &EncodingLimits) -> bool {
    let listpacks = [limits.hash, limits.set, limits.sorted_set];
    listpacks.iter().all(|each| each.entries.saturating_mul(each.value) <= SHORT)
        && limits.intset <= SHORT / 8
        && limits.list < 0
        && limits.sparse <= SHORT
        && (1..=SHORT).contains(&limits.stream.bytes)
}

/// Whether a command keeps memory that is not data, such as a subscription, a user or a cached script.
pub(in crate::engine) fn registers(command: Command) -> bool {
    command.needs.keeps && !command.spec.has(flags::WRITE) && !command.spec.runs_script()
}

/// Whether a command adds function libraries.
pub(in crate::engine) fn loads_library(command: Command) -> bool {
    command.spec.group == "scripting" && command.spec.has(flags::DENYOOM)
}

/// Whether a command's arguments are names and options, which its handler copies and quotes without checks.
fn takes_text(Command { spec, run, needs, .. }: Command) -> bool {
    let is_administrative = matches!(spec.group, "server" | "connection" | "cluster" | "sentinel")
        || spec.group == "scripting" && !needs.keeps;
    matches!(run, Run::Engine(_)) && is_administrative && !spec.is_marked(marks::HARMLESS) && !spec.has(flags::READONLY)
}

/// Adds the events and other records for the keys of a command, and the removal of those that have expired.
fn add_records(space: &Keyspace, db: usize, need: &mut Need, spec: &Spec, args: Args) {
    if space.changes.records_fields() && spec.is_marked(marks::CHANGES_FIELDS) {
        crate::commands::hashes::add_field_events(need, spec, args);
    }
    let may_be_due = space.database(db).expiring() > 0;
    let mut records = space.changes.records_for(spec.has(flags::WRITE), spec.has(flags::DENYOOM));
    if !may_be_due && records.is_empty_per_key() {
        return;
    }
    spec.visit_keys(args, &mut |index, _| {
        let key = args.get(index).unwrap_or_default();
        records.add_key(key, may_be_due.then(|| space.find_in_memory(db, key)).flatten(), space.now());
    });
    records.add_to(need);
}

/// Adds the working memory of the largest write in a transaction.
pub(in crate::engine) fn add_largest_write(need: &mut Need, spec: &Spec, args: Args, has_long_forms: bool) {
    spec.add_stored(need.piece(BEFORE_LARGEST), args, has_long_forms);
}

impl Memory {
    /// Records whether the settings allow long compact encodings. Values that were created that way outlive the setting.
    pub(in crate::engine) fn note_encoding_limits(&mut self, limits: &EncodingLimits) {
        self.has_long_forms |= !are_short(limits);
    }

    /// The memory for the arguments of all commands of a transaction, so that it does not stop halfway, and the sizes of
    /// the writes that are logged with and without a copy. Returns `None` if there is nothing to check.
    pub(in crate::engine) fn need_to_execute(&self, session: Option<&Session>) -> Option<(Need, Usage, [Size; 2])> {
        // A transaction that is about to be discarded needs nothing.
        let queue =
            session.filter(|session| !session.watch_broken)?.transaction.as_ref().filter(|it| !it.is_aborted)?;
        let [mut stored, mut copied, mut uncopied] = [Size::default(); 3];
        let mut need = Need::default();
        need.released = queue.heap_bytes();
        // Each command is checked again when it runs. Only one at a time needs working memory, so the largest counts.
        let sizes = queue.queue.iter().filter(|(command, _)| command.needs.keeps).map(|(_, args)| args.args().size());
        let mut largest = sizes.max().filter(|&size| size > LARGE);
        for (Command { spec, needs, .. }, args) in queue.queue.iter().map(|(command, args)| (command, args.args())) {
            let mut logged = if spec.has(flags::WRITE) { spec.logged_sizes(args) } else { Default::default() };
            if largest.take_if(|size| needs.keeps && *size == args.size()).is_some() {
                add_largest_write(&mut need, spec, args, self.has_long_forms);
                need.stored += args.size();
                copied = std::mem::take(&mut logged[0]);
            } else if spec.has(flags::DENYOOM) {
                stored = stored.plus(Size::of_args(args));
            }
            uncopied = uncopied.plus(logged[0]).plus(logged[1]);
            // An effect can have a timestamp or an ID that its command lacks, and a note.
            uncopied = uncopied.plus(spec.has(flags::WRITE).then_some(ELEMENT).into_iter().collect());
        }
        // A long buffer may be unable to grow later, so it starts with room for a batch of removals.
        uncopied.bytes += if queue.size() > LARGE { 2 * UNCHECKED } else { 0 };
        // The short replies are in one buffer, which is copied as it grows.
        need.piece(2 * ELEMENT * queue.queue.len());
        need.value(stored.bytes + ELEMENT * stored.count, stored.longest);
        Some((need, self.usage()?, [copied, uncopied]))
    }
}

impl Engine {
    pub(in crate::engine) fn database_of(&self, id: SessionId) -> usize {
        self.sessions.get(id).map_or(0, |session| session.db)
    }

    /// Adds the allocations that the values of a command's keys may make as they grow.
    pub(in crate::engine) fn add_growth_of_keys(&self, need: &mut Need, id: SessionId, spec: &Spec, args: Args) {
        spec.visit_keys(args, &mut |index, usage| {
            // A script's commands are checked one by one.
            let key = args.get(index).filter(|_| usage.starts_with("RW") && !spec.runs_script());
            match key.and_then(|key| self.keyspace.find_in_memory(self.database_of(id), key)) {
                Some(entry) if spec.is_marked(marks::IGNORES_VALUES) => _ = need.piece(entry.block_bytes()),
                Some(entry) => entry.add_growth(need, args.size(), &self.keyspace.limits, self.memory.has_long_forms),
                None => {}
            }
        });
    }

    pub(in crate::engine) fn add_command(
        &mut self,
        need: &mut Need,
        id: SessionId,
        command: Command,
        args: Args,
        is_tight: bool,
    ) {
        let (spec, keeps) = (command.spec, command.needs.keeps);
        // The handler checks for the copies of a message that only this engine's subscribers get.
        let is_passed_on = || self.cluster.is_enabled() || self.shared.is_enabled() || self.replication.writes();
        let publishes_only_here = spec.has(flags::PUBSUB) && spec.has(flags::MAY_REPLICATE) && !is_passed_on();
        if keeps {
            spec.add_stored(need, args, self.memory.has_long_forms);
            need.stored = args.size().max(1);
            let is_for_client = !spec.has(flags::WRITE) && !spec.has(flags::DENYOOM) && args.size() <= LARGE;
            // EXEC has checked the whole margin.
            let is_queued = self.memory.running.is_in_transaction() && !self.scripts.is_executing();
            need.halves_margin = is_for_client || is_queued || self.keyspace.is_repeated();
            if is_tight {
                self.add_growth_of_keys(need, id, command.spec, args);
            }
        } else if spec.flags & (flags::BLOCKING | flags::PUBSUB) != 0 && !publishes_only_here {
            need.piece(args.size()).piece(args.size()).blocks(2 * ELEMENT * args.len(), 0);
        }
        if args.size() > LARGE && takes_text(command) {
            need.text(with_companion(args.size()));
        }
        if loads_library(command) {
            // It cannot be validated in advance, so it displaces no data until it is stored.
            need.existing = need.stored;
            need.largest_element = (self.keyspace.library_bytes() + args.size()).saturating_mul(NAME_COPIES);
        }
        if registers(command) || spec.has(flags::BLOCKING) {
            self.add_registrations(need, id, spec, args);
        }
        if !keeps && args.size() > LARGE {
            (0..LISTS).for_each(|_| _ = need.piece(LISTED * args.len()));
        }
        self.add_names(need, id, spec, args, is_tight);
        if spec.has(flags::WRITE) && is_tight || (spec.has(flags::WRITE) || spec.logs.is_some()) && args.size() > LARGE
        {
            self.supply().add_logged(need, spec.logged_sizes(args));
        }
    }

    /// Adds the copies of a command's key names.
    pub(in crate::engine) fn add_names(&self, need: &mut Need, id: SessionId, spec: &Spec, args: Args, is_tight: bool) {
        if args.size() > LARGE {
            let db = self.database_of(id);
            spec.visit_keys(args, &mut |index, _| {
                if let Some(key) = args.get(index).filter(|key| key.len() > LARGE) {
                    // A read can find that a key or its fields have expired.
                    let may_change = spec.has(flags::WRITE) || self.keyspace.find_in_memory(db, key).is_some();
                    self.keyspace.changes.add_key_copies(need, key.len(), may_change);
                    need.largest_element = need.largest_element.max(key.len().saturating_mul(NAME_COPIES));
                    // A waiting command is filed under each key, and listed again when that is written.
                    (0..if spec.has(flags::BLOCKING) { 3 } else { 0 }).for_each(|_| _ = need.piece(key.len()));
                }
            });
        }
        if is_large(args) && !spec.runs_script() && (is_tight || args.size() > LARGE) {
            add_records(&self.keyspace, self.database_of(id), need, spec, args);
        }
    }
}
