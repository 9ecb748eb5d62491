//! Lets several engines keep the same data by sharing one log, which the host stores. `js/deno` is such a host.
//!
//! An engine runs each batch of commands as a *draft*, which it can still undo. The draft's *effects* (the commands
//! that replay its changes) are committed only if no other engine has appended to the log meanwhile.
//!
//! ```text
//! begin_draft ─> commands ─> end_draft ─> effects ─> the host appends them to the log
//!                                                      ├─ committed: the host sends the replies
//!                                                      └─ another engine was first: roll_back, apply its effects, retry
//! ```
//!
//! Only a draft may change data on its own. Between drafts, the engine behaves like a replica: it hides expired keys,
//! evicts nothing and serves no blocked client. Published messages and keyspace notifications are effects too.
//!
//! A rollback returns to a *savepoint*, which copies each key on its first write. To avoid copying a large key for every
//! draft, the host may keep a savepoint across commits. It then replays those commits after a rollback.

use crate::bytes::Rng;
use crate::commands::Size;
use crate::commands::spec::{flags, marks};
use crate::engine::clients::session::{Blocked, Session, Transaction};
use crate::engine::command::call::OnWait;
use crate::engine::command::replay::{Margin, Replayed};
use crate::engine::{Command, Engine, Memory, SessionId, Sessions, Unit};
use crate::keyspace::{Cut, Keyspace};
use crate::memory::{Mover, Need, Relocate};
use crate::rdb::file::FileWriter;
use crate::resp::{Args, Fault, Parsed, Parser};

const INVALID: Fault = Fault::Text("ERR invalid log entry");

/// An upper bound on the memory overhead of one copied argument.
const WORD_OVERHEAD: usize = 32;

/// The state for sharing a log. It is inactive until [`Shared::enable`].
#[derive(Default)]
pub struct Shared {
    is_enabled: bool,
    is_drafting: bool,
    savepoint: Option<Instant>,
    /// Sessions as they were before the latest draft changed them, oldest first.
    sessions: Vec<SavedSession>,
    snapshot: Option<(Instant, Box<FileWriter>)>,
}

impl Relocate for Shared {
    fn relocate(&mut self, mover: &mut Mover) {
        mover.vector(&mut self.sessions);
        if let Some((_, writer)) = &mut self.snapshot {
            mover.boxed(writer);
            writer.relocate(mover);
        }
    }
}

/// The keyspace as it was at one time.
struct Instant {
    cut: Cut,
    /// How often databases had been flushed or swapped, or libraries changed, by then. A cut covers none of those.
    database_replacements: u32,
}

impl Instant {
    fn new(keyspace: &mut Keyspace) -> Option<Self> {
        Some(Instant { cut: keyspace.cut()?, database_replacements: keyspace.tracker.database_replacements })
    }

    fn is_intact(&self, keyspace: &Keyspace) -> bool {
        self.database_replacements == keyspace.tracker.database_replacements
            && keyspace.tracker.lost(self.cut).is_none()
    }
}

/// The session state that a command consumes, and that it needs again when it is retried.
#[derive(Default)]
struct SavedSession {
    id: SessionId,
    db: usize,
    transaction: Option<Transaction>,
    watched: Vec<(usize, Box<[u8]>)>,
    watch_broken: bool,
    blocked: Option<Blocked>,
    /// There was no memory to copy its blocked command.
    has_lost_wait: bool,
}

impl SavedSession {
    /// The memory for saving a session.
    fn need_for(session: &Session) -> Need {
        let queued = session.transaction.iter().flat_map(|open| &open.queue).map(|(_, args)| args);
        // A blocked command holds a second copy of its keys.
        let commands = queued.chain(session.blocked.iter().flat_map(|blocked| [&blocked.args; 2]));
        let lengths = commands.flat_map(|args| [args.size(), WORD_OVERHEAD * args.args().len()]);
        let size: Size = lengths.chain(session.watched.iter().map(|(_, key)| key.len())).collect();
        let mut need = Need::default();
        need.blocks(size.with(WORD_OVERHEAD), size.longest).piece(WORD_OVERHEAD * size.count);
        need
    }
}

impl Shared {
    /// The buffers of the snapshot that is being written.
    pub(in crate::engine) fn snapshot_bytes(&self) -> usize {
        self.snapshot.as_ref().map_or(0, |(_, writer)| writer.heap_bytes())
    }

    /// Makes this engine one of several that share a log. They are created with the same seed, so that a SCAN cursor is
    /// valid in all of them. `own_seed` is for what must differ: random choices, and the cursors of sorted sets.
    /// Effects are recorded only in a draft, so the caller must then turn [`Engine::record_effects`] off.
    pub fn enable(&mut self, keyspace: &mut Keyspace, own_seed: u64) {
        (keyspace.rng, keyspace.limits.sorted_set.seed) = (Rng::new(own_seed), own_seed);
        self.is_enabled = true;
        self.set_drafting(keyspace, false);
    }

    fn set_drafting(&mut self, keyspace: &mut Keyspace, is_drafting: bool) {
        (self.is_drafting, keyspace.hides_expired) = (is_drafting, !is_drafting);
    }

    /// Constant without the `shared` feature, so that the linker drops the code behind it.
    #[inline(always)]
    pub(in crate::engine) fn is_enabled(&self) -> bool {
        cfg!(feature = "shared") && self.is_enabled
    }

    /// Whether the engine must not change data on its own.
    #[inline(always)]
    pub(in crate::engine) fn is_passive(&self) -> bool {
        self.is_enabled() && !self.is_drafting
    }

    /// Rejects commands that would act on this engine alone, or that a rollback cannot undo.
    pub(in crate::engine) fn check(&self, command: Command) -> Result<(), Fault> {
        let spec = command.spec;
        let administers = spec.has(flags::ADMIN) && !spec.is_marked(marks::REPEATS);
        if self.is_enabled() && (administers || spec.name == "migrate") {
            return Err(Fault::Text("ERR This command is not supported in a shared database"));
        }
        Ok(())
    }

    /// Drops the savepoint, unless it is intact and holds `min_bytes` of copies. Returns whether it was kept.
    pub fn keep_savepoint(&mut self, keyspace: &mut Keyspace, min_bytes: usize) -> bool {
        let is_worthless = |one: &mut Instant| !one.is_intact(keyspace) || keyspace.tracker.copied(one.cut) < min_bytes;
        if let Some(instant) = self.savepoint.take_if(is_worthless) {
            keyspace.end_cut(instant.cut);
        }
        self.savepoint.is_some()
    }

    /// Starts an RDB file of the keyspace as it is now, including expired keys whose deletion is still to be logged.
    /// The previous snapshot must have been ended.
    pub fn begin_snapshot(&mut self, keyspace: &mut Keyspace) {
        self.snapshot = Instant::new(keyspace).map(|instant| {
            let writer = Box::new(FileWriter::of_cut(instant.cut, 0));
            (instant, writer)
        });
    }

    /// The next piece of the file, or an empty one at its end. `None` if a flush or a lack of memory has ended it.
    pub fn next_snapshot_piece(&mut self, keyspace: &mut Keyspace, size: usize) -> Option<Vec<u8>> {
        let (instant, writer) = self.snapshot.as_mut()?;
        instant.is_intact(keyspace).then(|| writer.next_of_cut(keyspace, size))?
    }

    /// Ends the snapshot, whether or not it is complete.
    pub fn end_snapshot(&mut self, keyspace: &mut Keyspace) {
        if let Some((instant, _)) = self.snapshot.take() {
            keyspace.end_cut(instant.cut);
        }
    }

    /// Remembers a session's state for [`Engine::restore_sessions`]. The host calls this before it runs commands on it.
    pub fn save_session(&mut self, sessions: &Sessions, memory: &Memory, id: SessionId) {
        let Some(session) = sessions.get(id).filter(|_| self.is_enabled()) else { return };
        let mut saved = SavedSession { id, db: session.db, watch_broken: session.watch_broken, ..Default::default() };
        let need = SavedSession::need_for(session);
        if need.fits() && memory.set_aside(&need) {
            (saved.transaction, saved.blocked) = (session.transaction.clone(), session.blocked.clone());
            saved.watched.clone_from(&session.watched);
        } else {
            // Without a copy, the session cannot continue after a rollback. Its transaction must then fail as a whole.
            saved.transaction = session.transaction.as_ref().map(|_| Transaction::aborted());
            saved.watch_broken |= !session.watched.is_empty();
            saved.has_lost_wait = session.blocked.is_some();
        }
        self.sessions.push(saved);
    }

    /// Returns the data to the savepoint, and drops that. If this returns false, the data is no longer usable.
    pub fn roll_back(&mut self, keyspace: &mut Keyspace) -> bool {
        let Some(instant) = self.savepoint.take_if(|one| one.is_intact(keyspace)) else { return false };
        keyspace.restore_cut(instant.cut);
        true
    }
}

impl Engine {
    /// Whether a tick within a draft may find keys to expire or to evict.
    pub fn has_removals_due(&self) -> bool {
        let Engine { memory, keyspace, .. } = self;
        memory.is_evicting() || (0..keyspace.databases()).any(|db| keyspace.database(db).soonest() <= keyspace.now())
    }

    /// Starts a draft, and serves the blocked clients that have received data from the log or have timed out.
    pub fn begin_draft(&mut self) {
        let Engine { shared, keyspace, .. } = self;
        if shared.savepoint.is_none() {
            shared.savepoint = Instant::new(keyspace);
        }
        shared.sessions.clear();
        shared.set_drafting(keyspace, true);
        self.record_effects(true);
        self.serve_waits();
        while let Some(id) = self.waits.next_timed_out(&mut self.sessions, self.keyspace.now()) {
            self.time_out(id);
        }
    }

    /// Ends a draft, and returns its effects.
    pub fn end_draft(&mut self) -> Vec<Unit> {
        let units = self.effects.take();
        self.shared.set_drafting(&mut self.keyspace, false);
        self.record_effects(false);
        units
    }

    /// Undoes the latest draft's changes to sessions. The host discards their output.
    pub fn restore_sessions(&mut self) {
        while let Some(saved) = self.shared.sessions.pop() {
            self.unblock(saved.id);
            let Some(session) = self.sessions.get_mut(saved.id) else { continue };
            self.watches.remove_session(saved.id, session);
            for name in saved.watched {
                self.watches.add(saved.id, session, name, false);
            }
            (session.db, session.transaction, session.watch_broken) = (saved.db, saved.transaction, saved.watch_broken);
            if let Some(blocked) = saved.blocked {
                self.waits.put_back(saved.id, session, blocked);
            } else if saved.has_lost_wait {
                self.kill(saved.id);
            }
        }
        self.refresh_listeners();
    }

    /// Applies effects from the log, in RESP, with SELECT for other databases than 0. With `is_replay`, they were applied
    /// before a rollback, so no client is told again. After an error, the data is no longer usable.
    ///
    /// `db` is the selected database before and after. With `is_last` false, more bytes follow, and the result is the
    /// number of bytes at the end that were left for the next call.
    pub fn apply_effects(
        &mut self,
        mut bytes: &[u8],
        db: &mut usize,
        is_last: bool,
        is_replay: bool,
    ) -> Result<usize, Fault> {
        let id = self.open(true);
        self.sessions.get_mut(id).into_iter().for_each(|session| session.db = *db);
        let bulk = self.keyspace.limits.lift_bulk();
        self.keyspace.suspends_expiry = true;
        let changes = &mut self.keyspace.changes;
        changes.record_touched &= !is_replay;
        changes.record_whole &= !is_replay;
        let (mut parser, mut result) = (Parser::default(), Ok(()));
        while !bytes.is_empty() && result.is_ok() {
            let taken = match parser.next(bytes, usize::MAX, true) {
                Ok(Parsed::Request(taken)) => taken,
                Ok(Parsed::Incomplete) if !is_last => break,
                _ => {
                    result = Err(INVALID);
                    break;
                }
            };
            result = self.apply_effect(id, parser.args(bytes), is_replay);
            bytes = &bytes[taken..];
        }
        (self.keyspace.suspends_expiry, self.keyspace.limits.bulk) = (false, bulk);
        *db = self.sessions.get(id).map_or(0, |session| session.db);
        self.close(id);
        // An engine that only reads never ticks.
        self.keyspace.free_garbage();
        result.map(|()| bytes.len())
    }

    fn apply_effect(&mut self, id: SessionId, args: Args, is_replay: bool) -> Result<(), Fault> {
        let command = self.table.find_checked(&mut self.metrics, args)?;
        if is_replay && command.spec.has(flags::PUBSUB) {
            return Ok(());
        }
        let mut out = Vec::new();
        // If memory runs out, the copies held by savepoints and snapshots are freed for a second attempt.
        for _ in 0..2 {
            if self.check_replay_memory(id, command, args).is_ok() {
                match self.replay_effect(id, command, args, &mut out, OnWait::Refuse, Margin::Waived) {
                    Replayed::NoMemory => {}
                    // A command that failed halfway on a corrupt HyperLogLog fails there again. Any other error means that
                    // this engine lacks a change which its writer has, for example because of a newer option.
                    Replayed::Failed(error) if !error.starts_with(b"INVALIDOBJ") => {
                        return Err(Fault::made([error, b" (in '", command.spec.name.as_bytes(), b"')"].concat()));
                    }
                    _ => return Ok(()),
                }
            }
            self.keyspace.give_up_cuts();
        }
        Err(Fault::NO_MEMORY)
    }
}
