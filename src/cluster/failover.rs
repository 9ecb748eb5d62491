//! Failover: elections, votes, manual failover, and replica migration to orphaned masters.
//!
//! ```text
//! automatic: master fails ─> delay (rank + random) ─> request votes in a new epoch ─> majority ─> take over the slots
//! manual:    ask the master ─> it pauses writes and sends its offset ─> replica catches up ─> election without delay
//! ```

use super::message::{Header, Kind, mark};
use super::node::flag;
use super::{Action, Cluster, Key, Link, ME, NOBODY};
use crate::bytes::crc16::SLOTS;

/// The time limit of a manual failover, in milliseconds.
const MANUAL_TIMEOUT_MS: i64 = 5000;

/// The fixed delay before an election, and the limit of an additional random delay, in milliseconds. The first lets the
/// failure propagate, and the second keeps replicas from starting at the same time.
const ELECTION_DELAY_MS: i64 = 500;

/// The extra election delay for each sibling replica with newer data, in milliseconds.
const RANK_DELAY_MS: i64 = 1000;

/// How long a master must be without replicas before one migrates to it, in milliseconds.
const MIGRATION_DELAY_MS: i64 = 5000;

/// The state of the failover in progress.
#[derive(Default)]
pub(super) struct Election {
    /// When the election starts. `epoch` is the epoch in which votes were requested.
    begins: i64,
    epoch: u64,
    is_asked: bool,
    rank: usize,
    votes: usize,
    manual: Option<ManualFailover>,
    /// On a master: the replica for whose manual failover writes are paused, and the deadline.
    paused_for: Option<(Key, i64)>,
}

/// The state of a manual failover on a replica.
struct ManualFailover {
    until: i64,
    /// The master's final replication offset, once it has paused writes.
    offset: Option<u64>,
    may_begin: bool,
}

impl Election {
    pub(super) fn pause_writes(&mut self, now: i64, replica: Key) {
        self.paused_for = Some((replica, now + MANUAL_TIMEOUT_MS));
    }

    pub(super) fn is_paused_for(&self, replica: Key) -> bool {
        self.paused_for.is_some_and(|(key, _)| key == replica)
    }

    /// Records that the master has paused writes at this replication offset.
    pub(super) fn master_paused(&mut self, offset: u64) {
        if let Some(manual) = &mut self.manual {
            manual.offset.get_or_insert(offset);
        }
    }
}

impl Cluster {
    /// Whether writes are paused for a replica's manual failover.
    pub fn has_paused_writes(&self) -> bool {
        self.election.paused_for.is_some()
    }

    /// Starts a manual failover on this replica. `by_force` skips coordination with the master.
    pub(super) fn begin_manual_failover(&mut self, by_force: bool) {
        let until = self.facts.now + MANUAL_TIMEOUT_MS;
        self.election = Election::default();
        self.election.manual = Some(ManualFailover { until, offset: None, may_begin: by_force });
        if !by_force {
            let packet = self.message(Kind::BeginFailover, &[]);
            if let Some(link) = self.my_master().link {
                self.send(link, Kind::BeginFailover, packet);
            }
        }
    }

    /// Resumes writes if the replica's manual failover has timed out.
    pub(super) fn tick_manual_failover(&mut self) {
        let now = self.facts.now;
        if self.election.paused_for.is_some_and(|(_, until)| now > until) {
            self.resume_writes();
        }
    }

    fn resume_writes(&mut self) {
        if self.election.paused_for.take().is_some() {
            self.actions.push_back(Action::Pause(0));
        }
    }

    /// The number of sibling replicas with a higher replication offset.
    fn rank(&self) -> usize {
        let (master, offset) = (self.me().master, self.facts.offset);
        let ahead = |node: &&super::Node| node.key != ME && node.master == master && node.offset > offset;
        self.nodes.iter().filter(ahead).filter(|node| !node.is(flag::NOFAILOVER)).count()
    }

    pub(super) fn tick_replica(&mut self) {
        let now = self.facts.now;
        if let Some(manual) = &mut self.election.manual {
            manual.may_begin |= self.facts.is_connected && manual.offset.is_some_and(|end| self.facts.offset >= end);
            if now > manual.until {
                self.election.manual = None;
                self.note("Manual failover timed out.".into());
            }
        }
        let manual = self.election.manual.as_ref().is_some_and(|manual| manual.may_begin);
        let Some(master) = self.node(self.me().master).filter(|master| master.key != ME) else { return };
        let has_failed = master.is(flag::FAIL) && !self.settings.no_failover;
        if master.count == 0 || !(has_failed || manual) {
            return self.tick_migration();
        }
        let timeout = self.settings.timeout;
        let silence = self.facts.silence - if self.facts.silence > timeout { timeout } else { 0 };
        let oldest = timeout.saturating_mul(self.settings.validity).saturating_add(self.settings.replica_ping);
        if self.settings.validity > 0 && silence > oldest && !manual {
            return;
        }
        let time_limit = (2 * timeout).max(2000);
        if now - self.election.begins > 2 * time_limit {
            let rank = self.rank();
            let delay =
                ELECTION_DELAY_MS + self.rng.below(ELECTION_DELAY_MS as usize) as i64 + rank as i64 * RANK_DELAY_MS;
            let election = &mut self.election;
            (election.begins, election.rank) = (if manual { now } else { now + delay }, rank);
            (election.votes, election.is_asked) = (0, false);
            self.note(format!("Start of election delayed for {delay} milliseconds (rank #{rank})."));
            // Share this replica's offset, so that its siblings can compute their ranks.
            self.announce(true);
        }
        if !self.election.is_asked && !manual {
            let rank = self.rank();
            let behind = rank.saturating_sub(self.election.rank);
            self.election.begins += behind as i64 * RANK_DELAY_MS;
            self.election.rank = rank.max(self.election.rank);
        }
        if now < self.election.begins || now - self.election.begins > time_limit {
            return;
        }
        if !self.election.is_asked {
            self.epoch = self.epoch.saturating_add(1);
            (self.election.epoch, self.election.is_asked) = (self.epoch, true);
            self.note(format!("Starting a failover election for epoch {}.", self.epoch));
            self.changed();
            let packet = self.vote_request(manual);
            self.broadcast(Kind::AskVote, packet);
        }
    }

    /// Handles a replica's vote request.
    pub(super) fn handle_vote_request(&mut self, key: Key, link: Link, header: &Header) {
        let (now, double_timeout) = (self.facts.now, 2 * self.settings.timeout);
        // `self.epoch` already includes the sender's epoch, so a request with a lower one is stale.
        if !self.me().votes() || header.epoch < self.epoch || self.voted >= self.epoch {
            return;
        }
        let Some(replica) = self.node(key).filter(|node| node.is(flag::REPLICA)) else { return };
        let own_link = replica.link.unwrap_or(link);
        let Some(master) = self.node(replica.master) else { return };
        let is_due = master.is(flag::FAIL) || header.marks & mark::FORCED != 0;
        if !is_due || now - master.voted < double_timeout {
            return;
        }
        let is_newer = |slot: u16| self.owner(slot).is_some_and(|owner| owner.epoch > header.config_epoch);
        if (0..SLOTS).any(|slot| header.slots.has(slot) && is_newer(slot)) {
            return;
        }
        let (master, text) =
            (master.key, format!("Failover auth granted to {} for epoch {}", replica.name(), self.epoch));
        if let Some(master) = self.node_mut(master) {
            master.voted = now;
        }
        self.voted = self.epoch;
        self.changed();
        self.note(text);
        let packet = self.message(Kind::Vote, &[]);
        self.send(own_link, Kind::Vote, packet);
    }

    pub(super) fn count_vote(&mut self, key: Key, header: &Header) {
        let counts = self.node(key).is_some_and(|node| node.votes());
        let election = &mut self.election;
        if !counts || !election.is_asked || header.epoch < election.epoch || self.nodes[0].is(flag::MASTER) {
            return;
        }
        election.votes += 1;
        let time_limit = (2 * self.settings.timeout).max(2000);
        if election.votes >= self.quorum() && self.facts.now - self.election.begins <= time_limit {
            self.nodes[0].epoch = self.nodes[0].epoch.max(self.election.epoch);
            self.note("Failover election won: I'm the new master.".into());
            self.note(format!("configEpoch set to {} after successful failover", self.me().epoch));
            self.take_over();
        }
    }

    /// Promotes this replica and takes over its master's slots.
    pub(super) fn take_over(&mut self) {
        let master = self.me().master;
        self.make_master(ME);
        self.actions.push_back(Action::Lead);
        for slot in 0..SLOTS {
            if self.owners[slot as usize] == master && master != NOBODY {
                self.set_owner(slot, ME);
            }
        }
        self.election = Election::default();
        self.update_state();
        self.announce(false);
    }

    /// Makes this node the replica of a master.
    pub(super) fn become_replica(&mut self, key: Key) {
        self.resume_writes();
        let shard = self.node(key).map_or(self.me().shard, |node| node.shard);
        for slot in 0..SLOTS {
            if self.owners[slot as usize] == ME {
                self.set_owner(slot, NOBODY);
            }
        }
        self.moving.clear();
        self.election = Election::default();
        if shard != self.me().shard {
            self.actions.push_back(super::Action::ChangeShard);
            self.facts.offset = 0;
        }
        let me = &mut self.nodes[0];
        me.set(flag::MASTER, false);
        me.set(flag::REPLICA, true);
        (me.master, me.shard) = (key, shard);
        self.changed();
        self.follow_master();
    }

    /// Replica migration: moves a replica from the master with the most replicas to a master that has lost all of its
    /// own.
    fn tick_migration(&mut self) {
        let now = self.facts.now;
        if !self.rounds.is_multiple_of(10) || !self.settings.migrates || !self.is_ok {
            return;
        }
        let counts: Vec<(Key, usize)> = (self.nodes.iter())
            .filter(|node| node.votes())
            .map(|master| {
                let serves = |node: &&super::Node| node.master == master.key && !node.is(flag::FAIL | flag::PFAIL);
                (master.key, self.nodes.iter().filter(serves).count())
            })
            .collect();
        let most = counts.iter().map(|&(_, count)| count).max().unwrap_or(0);
        let mut orphan = None;
        for &(key, count) in &counts {
            let Some(node) = self.node_mut(key) else { continue };
            if count > 0 || node.is(flag::FAIL | flag::PFAIL) {
                // Only a master that once had replicas (marked by -1) can become orphaned.
                node.orphaned = if count > 0 { -1 } else { node.orphaned };
            } else if node.orphaned == -1 {
                node.orphaned = now;
            } else if node.orphaned > 0 && now - node.orphaned > MIGRATION_DELAY_MS {
                orphan = orphan.or(Some(key));
            }
        }
        let has_most = |key: Key| counts.contains(&(key, most));
        let first = self.nodes.iter().filter(|node| node.is(flag::REPLICA) && has_most(node.master));
        let first = first.min_by_key(|node| node.id).map(|node| node.key);
        if let Some(orphan) = orphan.filter(|_| first == Some(ME) && most as i64 > self.settings.barrier) {
            self.note("Migrating to orphaned master".into());
            self.become_replica(orphan);
        }
    }
}
