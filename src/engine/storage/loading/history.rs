//! Logs which keys were read, so that eviction works across restarts of a database that loads on demand.
//!
//! Each read key becomes a [`Note`]: a log record that is bookkeeping rather than a command. To save writes, notes are
//! added to the next write of the log, and are written on their own only after a delay. So are the notes that update
//! the earliest expiration time of a chunk (a part of the stored snapshot), which spare a later start from loading it.

use crate::commands::spec::{flags, marks};
use crate::engine::Loading;
use crate::engine::command::table::Command;
use crate::keyspace::{Keyspace, Order};
use crate::memory::{Mover, Relocate};
use crate::persist::{Note, Persistence};
use crate::resp::Args;
use crate::structures::dict::Dict;

/// Milliseconds from the first unsaved read until it is written. A Durable Object uses a timer for less than a second.
const DELAY_MS: i64 = 900;

/// The minimum milliseconds between two such writes. A Durable Object hibernates after ten seconds.
const INTERVAL_MS: i64 = 8_000;

/// This many unsaved keys are written at once.
const MAX_KEYS: usize = 2048;

/// Reads of longer keys are not logged.
const MAX_KEY_LENGTH: usize = 512;

/// Under LRU, a key's last use is stored to within this fraction of the mean idle time.
const IDLE_SHARE: u32 = 16;

/// The reads that have not been logged.
#[derive(Default)]
pub(in crate::engine) struct History {
    /// Each key, after its database as four bytes.
    keys: Option<Dict<Box<[u8]>>>,
    /// When the notes must be written.
    due: Option<i64>,
    written_at: i64,
    /// Under LRU, a key is logged once in every period of this many seconds. 0 if it has to be estimated.
    period: u32,
}

impl History {
    /// When the unsaved notes must be written.
    pub(in crate::engine) fn due(&self) -> Option<i64> {
        self.due
    }

    /// Discards the estimate of the period, because the loaded keys have changed.
    pub(in crate::engine) fn resample(&mut self) {
        self.period = 0;
    }

    fn schedule(&mut self, now: i64) {
        self.due.get_or_insert((self.written_at + INTERVAL_MS).clamp(now + DELAY_MS, now + INTERVAL_MS));
    }
}

impl Relocate for History {
    fn relocate(&mut self, mover: &mut Mover) {
        if let Some(keys) = self.keys.as_mut().filter(|_| cfg!(feature = "on-demand")) {
            keys.for_each_mut(&mut |key| mover.bytes(key));
            keys.relocate_tables(mover);
        }
    }
}

impl Loading {
    /// Adds the unsaved notes to the log.
    pub(in crate::engine) fn write_notes(&mut self, keyspace: &mut Keyspace, persist: &mut Persistence) {
        let history = &mut self.history;
        let keys = history.keys.take();
        (history.due, history.period) = (None, 0);
        let Some(state) = persist.on_demand.as_ref().filter(|_| persist.log.is_working()) else { return };
        for note in state.outdated_expiries(keyspace) {
            persist.add_note(&note, 0, keyspace);
        }
        for name in keys.iter().flat_map(Dict::iter) {
            let (db, key) = name.split_first_chunk().expect("a database and a key");
            let db = u32::from_le_bytes(*db) as usize;
            match keyspace.find_in_memory(db, key).map(|entry| (entry.is_copy(), entry.access())) {
                Some((true, access)) => keyspace.save_access(db, key, access),
                Some((false, access)) => persist.add_note(&Note::Used { key, access }, db, keyspace),
                None => {}
            }
        }
        keyspace.commit_page_history();
        if let Some(changes) = keyspace.take_policy_changes() {
            persist.add_note(&Note::Policy(&changes), 0, keyspace);
        }
        persist.flush_notes(keyspace.now());
    }

    /// Collects the keys that a command is about to read. Replaying a write restores its key's history by itself,
    /// except under `auto`, whose clock is not the time of the log.
    pub(in crate::engine) fn collect_reads(
        &mut self,
        keyspace: &mut Keyspace,
        persist: &mut Persistence,
        db: usize,
        command: Command,
        args: Args,
    ) {
        // A bulk command that ignores values, such as MEMORY USAGE, only inspects its key.
        let is_inspection = command.spec.is_marked(marks::BULK) && command.spec.is_marked(marks::IGNORES_VALUES);
        let is_read = command.spec.has(flags::READONLY) && !is_inspection;
        let has_history = match keyspace.policy().order {
            Some(Order::Auto) if !is_read => command.spec.has(flags::WRITE) && !keyspace.replays,
            Some(Order::Auto | Order::LeastRecent | Order::LeastFrequent) => is_read && keyspace.touches,
            _ => false,
        };
        if !has_history || !persist.log.is_working() {
            return;
        }
        if self.history.keys.as_ref().is_some_and(|keys| keys.len() >= MAX_KEYS) {
            self.write_notes(keyspace, persist);
        }
        let (history, space) = (&mut self.history, keyspace);
        if history.period == 0 {
            history.period = if space.is_auto() { 1 } else { (space.mean_idle() / IDLE_SHARE).max(1) };
        }
        let into_period = (space.now() / 1000) as u32 % history.period;
        command.spec.visit_keys(args, &mut |index, _| {
            let Some(key) = args.get(index).filter(|key| key.len() <= MAX_KEY_LENGTH) else { return };
            let is_news = space.find_in_memory(db, key).map_or(!is_read, |entry| match space.is_auto() {
                true => space.would_count_use(entry, is_read),
                false => space.used(entry).idle.is_none_or(|idle| idle > into_period),
            });
            if is_news {
                let keys = history.keys.get_or_insert_with(|| Dict::new(space.seed));
                if keys.len() < 2 * MAX_KEYS && crate::memory::is_room_for(crate::memory::RESERVE / 2) {
                    keys.insert([&(db as u32).to_le_bytes(), key].concat().into());
                }
                history.schedule(space.now());
            }
        });
    }

    /// Writes the notes if they are due. Must be called after active expiration.
    pub(in crate::engine) fn tick_notes(&mut self, keyspace: &mut Keyspace, persist: &mut Persistence) {
        let (Some(state), now) = (persist.on_demand.as_ref(), keyspace.now()) else { return };
        if persist.log.is_working() && !state.outdated_expiries(keyspace).is_empty() {
            self.history.schedule(now);
        }
        if self.history.due.is_some_and(|due| due <= now) {
            self.history.written_at = now;
            self.write_notes(keyspace, persist);
        }
    }
}
