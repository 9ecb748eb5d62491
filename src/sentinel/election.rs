//! Agreement between sentinels: whether a master is down, and which sentinel leads its failover. Each sentinel has one
//! vote per epoch, and gives it to the first candidate that asks.

use super::node::Expected;
use super::{Core, Instance, Master, Sentinel, Stage, WARNING, time};

impl Master {
    /// Asks the other sentinels whether they also consider the master down. During a failover, also requests their
    /// votes.
    pub(super) fn ask_others(&mut self, core: &mut Core, is_urgent: bool) {
        let ask = core.time(time::ASK);
        for at in 0..self.sentinels.len() {
            let is_down = self.node.down.is_some();
            let sentinel = &mut self.sentinels[at];
            let silent = core.now - sentinel.answered;
            if silent > 5 * ask {
                sentinel.agrees = false;
                sentinel.leader.clear();
            }
            let is_asked = sentinel.expects(Expected::Vote) && !is_urgent;
            if !is_down || sentinel.commands.is_none() || is_asked || silent < ask && !is_urgent {
                continue;
            }
            let address = &self.node.address;
            let (host, port) = (address.shown(&core.settings).to_owned(), address.port.to_string());
            let (epoch, id) = (core.epoch.to_string(), core.id.clone());
            let candidate = if self.stage > Stage::None { &id } else { "*" };
            let words = ["SENTINEL", "is-master-down-by-addr", &host, &port, &epoch, candidate];
            self.ask(core, Instance::Sentinel(at), Expected::Vote, &words);
        }
    }

    pub(super) fn handle_vote(&mut self, core: &mut Core, who: Instance, parts: &[String]) {
        let [is_down, leader, epoch] = parts else { return };
        let Ok(epoch) = epoch.parse() else { return };
        let id = self.node(who).run_id.clone();
        let sentinel = self.node_mut(who);
        sentinel.answered = core.now;
        sentinel.agrees = is_down == "1";
        if leader != "*" {
            let is_news = sentinel.leader_epoch != epoch;
            (sentinel.leader, sentinel.leader_epoch) = (leader.clone(), epoch);
            if is_news {
                core.note(format!("{id} voted for {leader} {epoch}"));
            }
        }
    }

    /// Votes for `candidate`, unless this sentinel has already voted in the epoch or knows a later one. Returns its
    /// latest vote and that vote's epoch.
    pub(super) fn vote(&mut self, core: &mut Core, epoch: u64, candidate: &str) -> (String, u64) {
        core.adopt_epoch(epoch);
        if self.leader_epoch < epoch && core.epoch <= epoch {
            (self.leader, self.leader_epoch) = (candidate.into(), core.epoch);
            // Persist the vote before sending it, so that a restarted sentinel cannot vote twice.
            core.save();
            self.notify(core, WARNING, "+vote-for-leader", format!("{candidate} {epoch}"));
            // After voting for another sentinel, delay this one's own failover attempt.
            if candidate != core.id {
                self.started = core.jittered_now();
            }
        }
        (self.leader.clone(), self.leader_epoch)
    }

    /// The winner of an epoch's election, which needs the votes of both a majority and the quorum.
    pub(super) fn elected(&mut self, core: &mut Core, epoch: u64) -> Option<String> {
        let mut votes: Vec<(String, u64)> = Vec::new();
        let mut count = |leader: &str| match votes.iter_mut().find(|(name, _)| name == leader) {
            Some((_, votes)) => *votes += 1,
            None => votes.push((leader.into(), 1)),
        };
        for sentinel in &self.sentinels {
            if !sentinel.leader.is_empty() && sentinel.leader_epoch == epoch {
                count(&sentinel.leader);
            }
        }
        // Vote for the leading candidate, or for this sentinel if there is none.
        let first = votes.iter().max_by_key(|(_, votes)| *votes).map_or(core.id.clone(), |(name, _)| name.clone());
        let (own, own_epoch) = self.vote(core, epoch, &first);
        if own_epoch == epoch {
            match votes.iter_mut().find(|(name, _)| *name == own) {
                Some((_, votes)) => *votes += 1,
                None => votes.push((own, 1)),
            }
        }
        let needed = (self.sentinels.len() as u64).div_ceil(2) + 1;
        let (leader, votes) = votes.into_iter().max_by_key(|(_, votes)| *votes)?;
        (votes >= needed.max(self.options.quorum)).then_some(leader)
    }
}

impl Sentinel {
    /// SENTINEL IS-MASTER-DOWN-BY-ADDR: whether the master is down, the sentinel that this one voted for (`*` for
    /// none), and the vote's epoch.
    pub fn answer(&mut self, host: &str, port: u16, epoch: u64, candidate: &str) -> (bool, String, u64) {
        let core = &mut self.core;
        let master = self.masters.iter_mut().find(|master| master.node.address.is(host, port));
        let Some(master) = master else { return (false, "*".into(), 0) };
        let is_down = core.tilted.is_none() && master.node.down.is_some();
        if candidate == "*" {
            return (is_down, "*".into(), 0);
        }
        let (leader, epoch) = master.vote(core, epoch, candidate);
        (is_down, if leader.is_empty() { "*".into() } else { leader }, epoch)
    }
}
