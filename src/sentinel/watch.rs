//! Periodic monitoring of a master, its replicas and the other sentinels: sends PING, INFO and hello messages, closes
//! silent connections, and advances a failover.
//!
//! An instance is subjectively down (SDOWN) if it has given no valid reply to PING for `down-after-milliseconds`. A
//! master is objectively down (ODOWN) once a quorum of sentinels agrees, and only that starts an automatic failover.

use super::node::Expected;
use super::{Core, Instance, Kind, Master, Stage, WARNING, time};

/// The number of pending commands on a link at which no further periodic commands are sent.
const MAX_PENDING_COMMANDS: usize = 100;

impl Master {
    pub(super) fn tick(&mut self, core: &mut Core) {
        for who in self.all() {
            self.connect(core, who);
            self.send_periodic_commands(core, who);
            if core.tilted.is_some() {
                continue;
            }
            self.check_links(core, who);
            self.check_subjective_down(core, who);
            if who == Instance::Master {
                self.check_objective_down(core);
                let begins = self.begin_if_needed(core);
                self.ask_others(core, begins);
                self.advance(core);
            }
        }
        if self.stage == Stage::UpdateConfig {
            self.switch_to_promoted(core);
        }
    }

    fn send_periodic_commands(&mut self, core: &mut Core, who: Instance) {
        let (now, down_after) = (core.now, self.options.down_after);
        let is_urgent = self.down.is_some() || self.stage != Stage::None;
        let node = self.node(who);
        if node.commands.is_none() || node.expected.len() >= MAX_PENDING_COMMANDS {
            return;
        }
        let ping = down_after.min(core.time(time::PING));
        let info = match node.kind {
            Kind::Replica if is_urgent || node.link_down != 0 => core.time(time::INFO).min(1000),
            _ => core.time(time::INFO),
        };
        let wants_info = node.kind != Kind::Sentinel && !node.expects(Expected::Info);
        if wants_info && (node.info_at == 0 || now - node.info_at > info) {
            self.ask(core, who, Expected::Info, &["INFO"]);
        }
        let node = self.node(who);
        if now - node.last_pong > ping && now - node.pinged > ping / 2 {
            self.ping(core, who);
        }
        let node = self.node(who);
        if now - node.last_hello > core.time(time::PUBLISH) && !node.expects(Expected::Receivers) {
            self.send_hello(core, who);
        }
    }

    pub(super) fn handle_pong(&mut self, core: &mut Core, who: Instance, answer: &str) {
        let node = self.node_mut(who);
        node.last_pong = core.now;
        if ["PONG", "-LOADING", "-MASTERDOWN"].iter().any(|start| answer.starts_with(start)) {
            (node.available, node.awaited) = (core.now, 0);
            if answer == "PONG" {
                node.rebooted = None;
            }
        } else if answer.starts_with("-BUSY") && node.down.is_some() && !node.is_script_killed {
            node.is_script_killed = true;
            self.ask(core, who, Expected::Anything, &["SCRIPT", "KILL"]);
        }
    }

    /// Closes links that are connected but silent, so that they are reopened.
    fn check_links(&mut self, core: &mut Core, who: Instance) {
        let (now, half) = (core.now, self.options.down_after / 2);
        let (reconnect, silence) = (core.time(time::RECONNECT), 3 * core.time(time::PUBLISH));
        let node = self.node_mut(who);
        let is_silent = node.awaited != 0 && now - node.awaited > half && now - node.last_pong > half;
        let mut links = [None; 2];
        if now - node.commands_since > reconnect && is_silent {
            links[0] = node.commands.take();
            node.expected.clear();
        }
        if now - node.channel_since > reconnect && now - node.channel_heard > silence {
            links[1] = node.channel.take();
        }
        for link in links.into_iter().flatten() {
            node.is_disconnected = true;
            core.requests.push(super::Request::HangUp(link));
        }
    }

    fn check_subjective_down(&mut self, core: &mut Core, who: Instance) {
        let (now, down_after, info) = (core.now, self.options.down_after, core.time(time::INFO));
        let reboot = self.options.reboot_down_after;
        let node = self.node_mut(who);
        let silent = match node.awaited {
            0 if node.is_disconnected => now - node.available,
            0 => 0,
            awaited => now - awaited,
        };
        // A master that keeps reporting the replica role counts as down, even if it replies.
        let is_demoted = node.kind == Kind::Master && !node.is_master && now - node.role_since - 2 * info > down_after;
        let is_down =
            silent > down_after || is_demoted || node.rebooted.is_some_and(|since| reboot > 0 && now - since > reboot);
        if is_down == node.down.is_some() {
            return;
        }
        node.down = is_down.then_some(now);
        if is_down {
            node.last_down = now;
        }
        node.is_script_killed = false;
        self.event(core, WARNING, if is_down { "+sdown" } else { "-sdown" }, who, "");
    }

    /// Updates the objective down state: whether a quorum of sentinels considers the master down.
    fn check_objective_down(&mut self, core: &mut Core) {
        let agreeing = 1 + self.sentinels.iter().filter(|sentinel| sentinel.agrees).count() as u64;
        let quorum = self.options.quorum;
        let is_down = self.node.down.is_some() && agreeing >= quorum;
        if is_down == self.down.is_some() {
            return;
        }
        self.down = is_down.then_some(core.now);
        match is_down {
            true => self.event(core, WARNING, "+odown", Instance::Master, &format!(" #quorum {agreeing}/{quorum}")),
            false => self.event(core, WARNING, "-odown", Instance::Master, ""),
        }
    }
}
