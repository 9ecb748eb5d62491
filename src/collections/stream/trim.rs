//! Trims a stream, with regard to the entries that its consumer groups still need.

use crate::structures::parts::Read;
use crate::structures::stream::{Groups, References, Stream, StreamId, Trim};
use std::cell::RefCell;

/// How deleting an entry treats the groups in which it is pending.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Policy {
    /// KEEPREF: the entry stays pending.
    KeepRef,
    /// DELREF: the entry is removed from the pending entries of all groups.
    DelRef,
    /// ACKED: the entry is deleted only if every group has read and acknowledged it.
    Acked,
}

/// The trimming options of XADD and XTRIM.
#[derive(Default)]
pub struct Trimming {
    /// The entries to keep. `None` trims nothing.
    pub strategy: Option<Trim>,
    /// The `~` option: remove only whole nodes.
    pub is_approximate: bool,
    /// The most entries to remove, or 0 for any number.
    pub limit: u64,
    /// How pending entries are treated, if the command says so.
    pub policy: Option<Policy>,
}

/// The result of trimming.
pub struct Trimmed {
    /// The number of removed entries.
    pub count: u64,
    /// The length afterwards.
    pub len: u64,
    /// Whether pending entries were dropped.
    pub has_dropped: bool,
    /// The last removed entry, if trimming skipped earlier entries that a group still needs.
    pub gaps_until: Option<StreamId>,
}

impl Trimming {
    /// Runs `work` with the entries that the groups keep from this trim, if it must look at them.
    fn with_references<T>(&self, groups: &Groups, work: impl FnOnce(Option<&References>) -> T) -> T {
        let keeps_pending = match self.policy {
            None | Some(Policy::KeepRef) => return work(None),
            Some(policy) => policy == Policy::Acked,
        };
        let delivered = groups.iter().filter(|_| keeps_pending).map(|group| group.last).min();
        let has_pending = &|range| groups.have_pending(range);
        work(Some(&References { end: delivered.unwrap_or(StreamId::MAX), has_pending, keeps_pending }))
    }

    /// The part that must be unfolded before the trim, which follows the append of `added` entries.
    pub(super) fn part_in_way(&self, Stream { log, groups, .. }: &Stream, added: u64) -> Read<Option<usize>> {
        let Some(strategy) = self.strategy else { return Ok(None) };
        self.with_references(groups, |references| log.part_in_way_of_trim((strategy, self.limit), added, references))
    }

    pub(super) fn apply(&self, Stream { log, groups, .. }: &mut Stream) -> Trimmed {
        let (mut has_dropped, mut last) = (false, None);
        let count = match (self.strategy, self.policy) {
            (None, _) => 0,
            (Some(strategy), None | Some(Policy::KeepRef)) => log.trim(strategy, self.is_approximate, self.limit),
            (Some(strategy), Some(Policy::DelRef)) => {
                let groups = RefCell::new(groups);
                let has_pending = &|range| groups.borrow().have_pending(range);
                let references = References { end: StreamId::MAX, has_pending, keeps_pending: false };
                log.trim_some(strategy, self.limit, &references, &mut |id| {
                    has_dropped |= groups.borrow_mut().forget(id)
                })
            }
            (Some(strategy), Some(Policy::Acked)) => self.with_references(groups, |references| {
                references.map_or(0, |all| log.trim_some(strategy, self.limit, all, &mut |id| last = Some(id)))
            }),
        };
        let gaps_until = last.filter(|&last| !log.is_empty() && last > log.first());
        Trimmed { count, len: log.len(), has_dropped, gaps_until }
    }

    /// Whether the effect needs other options, because a replay could trim differently or older servers would reject
    /// them.
    pub fn is_rewritten(&self) -> bool {
        self.is_approximate || self.policy.is_some()
    }
}

impl Trimmed {
    /// Options that replay this trim exactly, whatever the node size. They include a policy only if it affected the
    /// result.
    pub fn words(&self) -> Vec<Vec<u8>> {
        let len = self.len.to_string();
        let until = self.gaps_until.map(|last| last.next().map(StreamId::text));
        let words: &[&[u8]] = match &until {
            _ if self.count == 0 => &[],
            Some(Some(id)) => &[b"ACKED", b"MINID", b"=", id],
            Some(None) => &[b"ACKED", b"MAXLEN", b"=", b"0"],
            None if self.has_dropped => &[b"DELREF", b"MAXLEN", b"=", len.as_bytes()],
            None => &[b"MAXLEN", b"=", len.as_bytes()],
        };
        words.iter().map(|word| word.to_vec()).collect()
    }
}
