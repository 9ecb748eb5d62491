//! Loads data in bulk: an import of a Redis file ([`import`]), or a recovery from the database's own store
//! ([`recovery`]). Other clients normally get a LOADING error meanwhile.
//!
//! Two modes serve clients before all keys are in memory. With [`early`] reads, a read runs as soon as its keys have
//! arrived, and other commands wait. With loading on demand (`residency`), each part of the snapshot stays in the store until it
//! is needed. Both modes use a [`journal`] for the logged commands whose keys are not loaded yet.

mod early;
mod history;
mod import;
mod journal;
mod recovery;

use crate::engine::clients::session::SessionId;
use crate::memory::{Mover, Relocate};
use crate::persist::EarlyReads;
use crate::rdb::file::FileReader;

/// An import in progress.
struct Import {
    /// Whether imported keys and libraries replace existing ones.
    replaces: bool,
    reader: FileReader,
    /// The log was turned off for a large file. It restarts with a snapshot when the import ends.
    has_stopped_log: bool,
}

/// Which session, if any, has the keyspace to itself in order to load data.
#[derive(Default)]
pub struct Loading {
    loader: Option<SessionId>,
    /// `None` during a recovery.
    import: Option<Box<Import>>,
    /// Imports load a starting server's own data: like a recovery, they ignore its role, slots and `maxmemory`.
    pub(crate) imports_at_start: bool,
    /// The session that replays the log. It is opened on first use and never closed.
    replayer: Option<SessionId>,
    /// The next recovery may serve reads before it is complete.
    allows_early: bool,
    /// Present during such a recovery.
    early: Option<Box<EarlyReads>>,
    /// Reads that have not been logged.
    pub(in crate::engine) history: history::History,
}

impl Relocate for Loading {
    fn relocate(&mut self, mover: &mut Mover) {
        self.history.relocate(mover);
        self.import.iter_mut().for_each(|import| import.reader.relocate(mover));
    }
}

impl Loading {
    /// The reader of the RDB file that is being imported.
    pub fn reader(&self) -> Option<&FileReader> {
        self.import.as_ref().map(|import| &import.reader)
    }

    #[inline(always)]
    pub(in crate::engine) fn is_active(&self) -> bool {
        self.loader.is_some()
    }

    /// Whether the store is being read. Nothing expires, is evicted or is written to the store meanwhile.
    pub(in crate::engine) fn is_recovering(&self) -> bool {
        self.is_active() && (self.import.is_none() || self.imports_at_start)
    }

    /// Whether a session replays an append-only file for a starting server, so that no admission rule applies to it.
    #[inline]
    pub(in crate::engine) fn is_unchecked(&self, id: SessionId) -> bool {
        cfg!(feature = "server") && self.imports_at_start && self.is_loader(id)
    }

    /// Whether commands run or wait during the recovery, instead of being rejected.
    pub(in crate::engine) fn serves_early(&self) -> bool {
        self.early.as_ref().is_some_and(|early| early.is_serving())
    }

    pub(in crate::engine) fn is_loader(&self, id: SessionId) -> bool {
        self.loader == Some(id)
    }

    pub(in crate::engine) fn is_replayer(&self, id: SessionId) -> bool {
        self.replayer == Some(id)
    }
}
