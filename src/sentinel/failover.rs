//! The failover state machine, from the leader election to the switch to the promoted replica.
//!
//! ```text
//! WaitStart -> SelectReplica -> SendNoOne -> WaitPromotion -> ReconfigureReplicas -> UpdateConfig
//!     | not elected   | no candidate  | timeout      | timeout
//!     +---------------+---------------+--------------+---> None
//! ```

use super::node::{Expected, ReconfigState};
use super::{Address, Core, Instance, Kind, Master, NOTICE, Node, Request, Stage, WARNING, time};

impl Master {
    /// Starts a failover if the master is objectively down and none was attempted recently. Returns whether it did.
    pub(super) fn begin_if_needed(&mut self, core: &mut Core) -> bool {
        if self.down.is_none() || self.stage != Stage::None {
            return false;
        }
        let left = self.options.failover_timeout.saturating_mul(2).saturating_sub(core.now - self.started);
        if left > 0 {
            if !self.is_delay_logged {
                self.is_delay_logged = true;
                let seconds = left / 1000;
                core.note(format!("Next failover of {} is delayed by {seconds} seconds", self.name));
            }
            return false;
        }
        self.begin(core);
        true
    }

    fn begin(&mut self, core: &mut Core) {
        core.epoch = core.epoch.saturating_add(1);
        core.event(WARNING, "+new-epoch", core.epoch.to_string());
        self.enter(core, Stage::WaitStart);
        self.event(core, WARNING, "+try-failover", Instance::Master, "");
        (self.failover_epoch, self.started, self.is_delay_logged) = (core.epoch, core.jittered_now(), false);
    }

    /// SENTINEL FAILOVER: starts a failover without agreement from other sentinels.
    pub fn force(&mut self, core: &mut Core) -> Result<(), &'static str> {
        if self.stage != Stage::None {
            return Err("INPROG Failover already in progress");
        }
        if self.best_replica(core).is_none() {
            return Err("NOGOODSLAVE No suitable replica to promote");
        }
        self.begin(core);
        self.is_forced = true;
        Ok(())
    }

    fn enter(&mut self, core: &mut Core, stage: Stage) {
        (self.stage, self.stage_since) = (stage, core.now);
        let who = self.promoted.map_or(Instance::Master, Instance::Replica);
        match stage {
            Stage::SelectReplica => self.event(core, WARNING, "+failover-state-select-slave", who, ""),
            Stage::SendNoOne => self.event(core, NOTICE, "+failover-state-send-slaveof-noone", who, ""),
            Stage::WaitPromotion => self.event(core, NOTICE, "+failover-state-wait-promotion", who, ""),
            Stage::ReconfigureReplicas => {
                self.event(core, WARNING, "+failover-state-reconf-slaves", Instance::Master, "");
            }
            _ => {}
        }
    }

    fn abort(&mut self, core: &mut Core, why: &'static str) {
        self.event(core, WARNING, why, Instance::Master, "");
        (self.promoted, self.is_forced) = (None, false);
        self.enter(core, Stage::None);
    }

    /// Advances the failover to its next stage, if possible.
    pub(super) fn advance(&mut self, core: &mut Core) {
        let is_late = core.now - self.stage_since > self.options.failover_timeout;
        match (self.stage, self.promoted) {
            (Stage::WaitStart, _) => self.wait_for_votes(core),
            (Stage::SelectReplica, _) => match self.best_replica(core) {
                Some(at) => {
                    self.promoted = Some(at);
                    self.event(core, WARNING, "+selected-slave", Instance::Replica(at), "");
                    self.enter(core, Stage::SendNoOne);
                }
                None => self.abort(core, "-failover-abort-no-good-slave"),
            },
            (Stage::SendNoOne, Some(at)) if self.replicas[at].commands.is_some() => {
                self.send_replicaof(core, Instance::Replica(at), None);
                self.enter(core, Stage::WaitPromotion);
            }
            (Stage::SendNoOne | Stage::WaitPromotion, _) if is_late => {
                self.abort(core, "-failover-abort-slave-timeout");
            }
            (Stage::ReconfigureReplicas, Some(at)) => self.reconfigure(core, at),
            _ => {}
        }
    }

    fn wait_for_votes(&mut self, core: &mut Core) {
        let leader = self.elected(core, self.failover_epoch);
        if leader.as_ref() != Some(&core.id) && !self.is_forced {
            let timeout = core.time(time::ELECTION).min(self.options.failover_timeout);
            if core.now - self.started > timeout {
                self.abort(core, "-failover-abort-not-elected");
            }
            return;
        }
        self.event(core, WARNING, "+elected-leader", Instance::Master, "");
        if core.crashes[0] {
            core.requests.push(Request::Crash);
        }
        self.enter(core, Stage::SelectReplica);
    }

    /// Selects the replica to promote among the healthy ones: by lowest priority value, then highest replication
    /// offset, then run id.
    fn best_replica(&self, core: &Core) -> Option<usize> {
        let (now, ping) = (core.now, core.time(time::PING));
        let down_for = self.node.down.map_or(0, |since| now - since);
        let fresh = if self.node.down.is_some() { 5 * ping } else { 3 * core.time(time::INFO) };
        let is_good = |replica: &Node| {
            replica.down.is_none()
                && !replica.is_disconnected
                && now - replica.available <= 5 * ping
                && replica.priority != 0
                && now - replica.info_at <= fresh
                && replica.link_down <= self.options.down_after.saturating_mul(10).saturating_add(down_for)
        };
        let rank = |replica: &Node| {
            let name = (replica.run_id.is_empty(), replica.run_id.to_ascii_lowercase());
            (replica.priority, u64::MAX - replica.offset, name)
        };
        let good = self.replicas.iter().enumerate().filter(|(_, replica)| is_good(replica));
        good.min_by_key(|(_, replica)| rank(replica)).map(|(at, _)| at)
    }

    /// Makes an instance replicate `master`, or become a master if it is `None`. Also disconnects its clients, so that
    /// they look up the master again.
    pub(super) fn send_replicaof(&mut self, core: &mut Core, who: Instance, master: Option<&Address>) {
        let port = master.map_or("ONE".into(), |address| address.port.to_string());
        let host = master.map_or("NO", |address| address.shown(&core.settings));
        let host = host.to_owned();
        let commands: [&[&str]; 6] = [
            &["MULTI"],
            &["SLAVEOF", &host, &port],
            &["CONFIG", "REWRITE"],
            &["CLIENT", "KILL", "TYPE", "normal"],
            &["CLIENT", "KILL", "TYPE", "pubsub"],
            &["EXEC"],
        ];
        for words in commands {
            self.ask(core, who, Expected::Anything, words);
        }
    }

    /// Continues the failover once the promoted replica reports that it is a master.
    pub(super) fn finish_promotion(&mut self, core: &mut Core, at: usize) {
        self.config_epoch = self.failover_epoch;
        core.save();
        self.event(core, WARNING, "+promoted-slave", Instance::Replica(at), "");
        if core.crashes[1] {
            core.requests.push(Request::Crash);
        }
        let (from, to) = (self.node.address.clone(), self.replicas[at].address.clone());
        self.enter(core, Stage::ReconfigureReplicas);
        self.run_script(core, "leader", &from, &to);
        self.force_hellos(core);
    }

    /// Runs the `client-reconfig-script`, which notifies clients of a new master.
    pub(super) fn run_script(&self, core: &mut Core, role: &str, from: &Address, to: &Address) {
        let script = &self.options.scripts[1];
        if script.is_empty() {
            return;
        }
        let (old, new) = (from.shown(&core.settings).to_owned(), to.shown(&core.settings).to_owned());
        let (old_port, new_port) = (from.port.to_string(), to.port.to_string());
        let words = [&script[..], &self.name, role, "start", &old, &old_port, &new, &new_port];
        core.requests.push(Request::Script(words.map(String::from).into()));
    }

    /// Points the other replicas at the new master, `parallel-syncs` at a time. Ends the failover when all have
    /// switched, or on timeout.
    fn reconfigure(&mut self, core: &mut Core, promoted: usize) {
        let address = self.replicas[promoted].address.clone();
        let is_late = core.now - self.stage_since > self.options.failover_timeout;
        let busy = |replica: &&Node| matches!(replica.turn, ReconfigState::Sent | ReconfigState::Begun);
        let mut busy = self.replicas.iter().filter(busy).count() as i64;
        for at in (0..self.replicas.len()).filter(|&at| at != promoted) {
            let replica = &mut self.replicas[at];
            if replica.turn == ReconfigState::Sent && core.now - replica.turn_since > core.time(time::RECONFIGURATION) {
                replica.turn = ReconfigState::Done;
                self.event(core, NOTICE, "-slave-reconf-sent-timeout", Instance::Replica(at), "");
            }
            let replica = &self.replicas[at];
            let is_waiting = replica.turn == ReconfigState::No && !replica.is_disconnected;
            if is_waiting && (busy < self.options.parallel_syncs || is_late) {
                busy += 1;
                self.send_replicaof(core, Instance::Replica(at), Some(&address));
                (self.replicas[at].turn, self.replicas[at].turn_since) = (ReconfigState::Sent, core.now);
                let name = if is_late { "+slave-reconf-sent-be" } else { "+slave-reconf-sent" };
                self.event(core, NOTICE, name, Instance::Replica(at), "");
            }
        }
        // The failover cannot end while the new master is down. Other unreachable replicas are reconfigured when they
        // return.
        if self.replicas[promoted].down.is_some() {
            return;
        }
        let mut others =
            self.replicas.iter().enumerate().filter(|(at, replica)| *at != promoted && replica.down.is_none());
        let is_done = others.all(|(_, replica)| replica.turn == ReconfigState::Done);
        if !is_done && is_late {
            self.event(core, WARNING, "+failover-end-for-timeout", Instance::Master, "");
        }
        if is_done || is_late {
            self.event(core, WARNING, "+failover-end", Instance::Master, "");
            self.enter(core, Stage::UpdateConfig);
        }
    }

    /// Replaces the master with the promoted replica.
    pub(super) fn switch_to_promoted(&mut self, core: &mut Core) {
        let Some(at) = self.promoted else { return };
        let address = self.replicas[at].address.clone();
        self.switch_to(core, address);
    }

    /// Switches the master to a new address. The old master is monitored as a replica from now on.
    pub(super) fn switch_to(&mut self, core: &mut Core, address: Address) {
        let shown = |address: &Address| format!("{} {}", address.shown(&core.settings), address.port);
        let text = format!("{} {} {}", self.name, shown(&self.node.address), shown(&address));
        self.notify(core, WARNING, "+switch-master", text);
        let old = self.node.address.clone();
        let mut replicas: Vec<Address> = self.replicas.iter().map(|replica| replica.address.clone()).collect();
        replicas.push(old);
        self.forget(core, false);
        self.node.address = address;
        for replica in replicas {
            self.add_replica(core, replica);
        }
        core.save();
    }

    /// Starts monitoring a replica, unless it is already known.
    pub(super) fn add_replica(&mut self, core: &mut Core, address: Address) {
        let is_known = self.replicas.iter().any(|replica| replica.address.equals(&address));
        if is_known || self.node.address.equals(&address) || !core.settings.accepts_host(&address.host) {
            return;
        }
        self.replicas.push(Node::new(Kind::Replica, address, core.now));
        self.event(core, NOTICE, "+slave", Instance::Replica(self.replicas.len() - 1), "");
        core.save();
    }

    /// Resets the master's state and forgets its replicas. With `all`, also forgets the other sentinels.
    pub(super) fn forget(&mut self, core: &mut Core, all: bool) {
        let count = if all { usize::MAX } else { 1 + self.replicas.len() };
        let gone: Vec<Instance> = self.all().take(count).collect();
        gone.into_iter().for_each(|who| self.disconnect(core, who));
        self.replicas.clear();
        if all {
            self.sentinels.clear();
        }
        self.node = Node::new(Kind::Master, self.node.address.clone(), core.now);
        (self.down, self.promoted, self.is_forced) = (None, None, false);
        (self.stage, self.stage_since, self.started) = (Stage::None, core.now, 0);
        self.leader.clear();
    }
}
