//! Puts logged commands (effects) aside until their keys are loaded, and replays those that must run during recovery.
//!
//! A database that loads on demand, or serves reads while it loads, reads its log before it has all keys. Each effect
//! is therefore *filed* in an in-memory journal under the segment (one of 1,024 parts of a database) that holds its
//! key. Commands such as MSET are divided into one piece for each key. With loading on demand, new writes are filed
//! too, so that a snapshot can store them as a patch instead of rewriting their segments.
//!
//! An effect that cannot be divided, such as a RENAME across segments, is not filed. With loading on demand, it runs at
//! once and *pins* the segments that it writes, which makes the next snapshot rewrite them.

use crate::commands::omitted_family;
use crate::commands::spec::marks;
use crate::engine::command::call::OnWait;
use crate::engine::command::replay::{Margin, Replayed};
use crate::engine::command::table::Run;
use crate::engine::replication::ErrorBehavior;
use crate::engine::residency::NotLoaded;
use crate::engine::storage::effects::note_logged_reference;
use crate::engine::{Engine, Loading, Table};
use crate::keyspace::{Effect, Keyspace, Words, position_of};
use crate::memory::room_for;
use crate::persist::{Failure, Note, Persistence};
use crate::resp::{Args, Fault, Span};
use std::ops::Range;

/// The maximum size of an effect that is copied in order to be filed.
const MAX_COPY: usize = 128 << 10;

/// A part of an effect that concerns one segment: the segment's position, and the arguments after the command name.
type Piece = (usize, Range<usize>);

/// Calls `use_args` with a command made of these words. The error is the size of that command, if it does not fit.
fn with_args<T>(words: &[&[u8]], use_args: impl FnOnce(Args) -> T) -> Result<T, usize> {
    let size = words.iter().map(|word| word.len()).sum();
    let (mut bytes, mut spans) = room_for(size).zip(room_for(words.len())).ok_or(size)?;
    for word in words {
        spans.push(Span { start: bytes.len() as u32, len: word.len() as u32 });
        bytes.extend_from_slice(word);
    }
    Ok(use_args(Args::new(&bytes, &spans)))
}

fn words_of<'a>(args: Args<'a>, range: Range<usize>) -> Vec<&'a [u8]> {
    (0..1).chain(range).map(|index| args.at(index)).collect()
}

/// Divides an effect into pieces that can be replayed independently, or returns `None` if that is not possible.
///
/// With `for_patch`, it also refuses an effect that computes a value from other keys, as SUNIONSTORE does. A patch
/// could run when the database has grown and no longer has that memory.
fn divide(table: &Table, db: usize, args: Args, for_patch: bool) -> Option<Vec<Piece>> {
    let command = table.resolve_effect(args).ok()?;
    let spec = command.spec;
    let reaches_further = spec.is_marked(marks::WHOLE_KEYSPACE | marks::OTHER_DATABASE);
    if !matches!(command.run, Run::Data(_)) || reaches_further || !spec.takes(args.len()) {
        return None;
    }
    let mut pieces: Vec<Piece> = room_for(args.len())?;
    let (mut reads, mut overwrites) = (false, false);
    spec.visit_keys(args, &mut |index, usage| {
        reads |= usage.starts_with("RO");
        overwrites |= usage.starts_with("OW");
        if let Some(key) = args.get(index) {
            pieces.last_mut().into_iter().for_each(|(_, range)| range.end = index);
            pieces.push((position_of(db, key), index..args.len()));
        }
    });
    if for_patch && reads && overwrites {
        return None;
    }
    let (first, range) = pieces.first()?.clone();
    if pieces.iter().all(|(position, _)| *position == first) {
        return Some(vec![(first, 1..args.len())]);
    }
    // A cluster client may split these commands by key, as with MSET and DEL.
    let is_regular = range.start == 1 && pieces.iter().all(|(_, other)| other.len() == range.len());
    (is_regular && spec.tips.contains("request_policy:multi_shard")).then_some(pieces)
}

impl Persistence {
    pub(super) fn count_filed_effect(&mut self, bytes: usize, time: i64) {
        if let Some(state) = self.on_demand.as_mut() {
            state.count_effect(bytes, time);
        }
    }

    /// Adds an effect to the journal. Returns its pieces, or `None` if it could not be added.
    fn file_effect(
        &mut self,
        keyspace: &Keyspace,
        table: &Table,
        time: i64,
        db: usize,
        args: Args,
    ) -> Option<Vec<Piece>> {
        // Checked first, because dividing takes memory for each key.
        self.on_demand.as_mut()?.journal.reserve(args.size(), args.len()).then_some(())?;
        let pieces = divide(table, db, args, true)?;
        let journal = &mut self.on_demand.as_mut()?.journal;
        for (position, range) in &pieces {
            if !keyspace.tracker.is_pinned(*position) {
                journal.push(*position, time, &words_of(args, range.clone()));
            }
        }
        Some(pieces)
    }

    /// Counts and files an effect. Returns false if it could not be filed.
    fn file_words(&mut self, keyspace: &Keyspace, table: &Table, now: i64, db: usize, words: Words) -> bool {
        if let Words::Given(args) = words {
            self.count_filed_effect(args.size(), now);
            return self.file_effect(keyspace, table, now, db, args).is_some();
        }
        let size = words.iter().map(<[u8]>::len).sum();
        self.count_filed_effect(size, now);
        size + 16 * words.len() <= MAX_COPY
            && with_args(&words.iter().collect::<Vec<_>>(), |args| {
                self.file_effect(keyspace, table, now, db, args).is_some()
            }) == Ok(true)
    }

    /// Files an effect that moves keys of one segment into pages or out of them.
    pub(in crate::engine) fn file_move(&mut self, keyspace: &mut Keyspace, table: &Table, db: usize, words: Words) {
        let is_filed = self.on_demand.is_some() && self.file_words(keyspace, table, keyspace.now(), db, words);
        if let Some(state) = self.on_demand.as_mut().filter(|_| !is_filed) {
            state.pin(position_of(db, words.at(1)), keyspace);
        }
    }

    /// Files the changes that are about to be logged, and adds their notes to the log. `own` is an effect that refers to
    /// the command's arguments. With `is_muted`, only the removal of expired and evicted keys is logged.
    #[inline(never)]
    pub(in crate::engine) fn file_changes(
        &mut self,
        keyspace: &mut Keyspace,
        table: &Table,
        db: usize,
        own: Option<Words>,
        is_muted: bool,
    ) {
        let (now, changes) = (keyspace.now(), &mut keyspace.changes);
        let (removals, effects) = (std::mem::take(&mut changes.removals), std::mem::take(&mut changes.effects));
        let mut is_complete = !is_muted;
        for Effect { db, argv } in &removals {
            is_complete &= self.file_words(keyspace, table, now, *db, Words::Made(argv));
        }
        if let Some(words) = own.filter(|_| !is_muted) {
            is_complete &= self.file_words(keyspace, table, now, db, words);
        }
        for Effect { db, argv } in effects.iter().filter(|_| !is_muted) {
            is_complete &= self.file_words(keyspace, table, now, *db, Words::Made(argv));
        }
        (keyspace.changes.removals, keyspace.changes.effects) = (removals, effects);
        for change in keyspace.take_measured() {
            if let Some(state) = self.on_demand.as_mut().filter(|_| !is_complete) {
                state.pin(change.position as usize, keyspace);
            }
            if !is_muted && (change.counts != [0; 3] || change.next_expiry.is_some()) {
                self.add_note(&Note::Changed(change), 0, keyspace);
            }
        }
    }
}

impl Loading {
    /// Files an effect of the log, which runs once its chunk has been loaded. Returns `None` if that is not possible.
    pub(super) fn file_for_early_reads(&mut self, table: &Table, time: i64, db: usize, args: Args) -> Option<()> {
        self.early.as_mut()?.journal.reserve(args.size(), args.len()).then_some(())?;
        for (position, range) in divide(table, db, args, false)? {
            self.early.as_mut()?.journal.push(position, time, &words_of(args, range));
        }
        Some(())
    }
}

impl Engine {
    /// Runs an effect, apart from its pieces in unloaded segments.
    fn repeat_where_loaded(&mut self, db: usize, args: Args, pieces: &[Piece]) -> Result<(), Failure> {
        if !pieces.iter().any(|piece| self.keyspace.tracker.is_unloaded(piece.0)) {
            return self.repeat(db, args);
        }
        for (position, range) in pieces {
            if !self.keyspace.tracker.is_unloaded(*position) {
                with_args(&words_of(args, range.clone()), |args| self.repeat(db, args))
                    .map_err(Failure::NoMemory)??;
            }
        }
        Ok(())
    }

    /// Handles an effect of the log during recovery. It runs only where its segments are loaded, unless it cannot be
    /// filed.
    pub(super) fn index_effect(&mut self, time: i64, db: usize, args: Args, has_notes: bool) -> Result<(), Failure> {
        self.persist.count_filed_effect(args.size(), time);
        note_logged_reference(args);
        if self.memory.would_near_limit(&self.persist, args) {
            _ = self.load_all_chunks();
        }
        let may_defer = has_notes && self.memory.unloaded > 0;
        let pieces = may_defer.then(|| self.persist.file_effect(&self.keyspace, &self.table, time, db, args)).flatten();
        if let Err(failure) = self.repeat_where_loaded(db, args, pieces.as_deref().unwrap_or_default()) {
            // Recovery may try again, and must not file the effect twice. Pieces in unloaded segments come from
            // commands like MSET, for which a repetition is harmless.
            for &(position, _) in pieces.iter().flatten() {
                if let Some(state) =
                    self.persist.on_demand.as_mut().filter(|_| !self.keyspace.tracker.is_unloaded(position))
                {
                    state.pin(position, &mut self.keyspace);
                }
            }
            return Err(failure);
        }
        // With everything loaded, recovery may repeat an effect after making room, so it is filed only once it has run.
        let is_filed = pieces.is_some()
            || has_notes
                && !may_defer
                && self.persist.file_effect(&self.keyspace, &self.table, time, db, args).is_some();
        match self.persist.on_demand.as_mut() {
            Some(state) if !is_filed => state.pin_written(&mut self.keyspace),
            _ => drop(self.keyspace.take_measured()),
        }
        Ok(())
    }

    /// The meaning for a recovery of an error in loading keys.
    pub(super) fn failure_to_load(&self, fault: &Fault) -> Failure {
        match fault.code().as_str() {
            "OOM" => Failure::NoMemory(self.memory.unloaded),
            "IOERR" => Failure::Store(fault.text().into()),
            _ => Failure::Corrupt(fault.text().trim_start_matches("ERR ").into()),
        }
    }

    /// Replays one effect.
    pub(super) fn repeat(&mut self, db: usize, args: Args) -> Result<(), Failure> {
        let name = || String::from_utf8_lossy(args.at(0)).into_owned();
        let id = self.loading.replayer(&mut self.sessions, &mut self.metrics, self.keyspace.now());
        if let Some(session) = self.sessions.get_mut(id) {
            session.db = db;
        }
        let command =
            self.table.find_effect(&mut self.metrics, args).map_err(|_| match omitted_family(args.at(0)) {
                Some(family) => Failure::Lacks(family),
                None => Failure::Corrupt(format!("unknown command '{}' in the log", name())),
            })?;
        match self.load_for_logged_command(db, command, args) {
            Ok(()) => {}
            Err(NotLoaded::Keys(fault)) => return Err(self.failure_to_load(&fault)),
            Err(NotLoaded::Value(unloadable)) => return unloadable.in_replay(command.spec, args),
        }
        self.check_replay_memory(id, command, args).map_err(Failure::NoMemory)?;
        match self.replay_effect(id, command, args, &mut Vec::new(), OnWait::Leave, Margin::Waived) {
            Replayed::NoMemory => Err(Failure::NoMemory(args.size().max(self.memory.last_missed))),
            Replayed::Blocked => Err(Failure::Corrupt(format!("blocking command '{}' in the log", name()))),
            // MOVE, COPY and SWAPDB name a second database.
            Replayed::Failed(error) if error.starts_with(&Fault::DbIndex.bytes()) => Err(Failure::Databases),
            Replayed::Failed(_) if self.replication.settings.on_error == ErrorBehavior::Panic => {
                Err(Failure::Corrupt(format!("'{}' in the log failed (propagation-error-behavior)", name())))
            }
            // Other errors are expected: a command that failed halfway, as PFADD does on a corrupt value, fails again.
            Replayed::Failed(_) | Replayed::Applied => Ok(()),
        }
    }
}
