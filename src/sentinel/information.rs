//! Processes INFO replies: discovers replicas, tracks roles, and reconfigures instances that have the wrong master.

use super::node::ReconfigState;
use super::{Address, Core, Instance, Kind, Master, NOTICE, Stage, WARNING, time};

/// The maximum size in bytes of an INFO reply that is cached.
const MAX_INFO_BYTES: usize = 64 << 10;

impl Master {
    pub(super) fn handle_info(&mut self, core: &mut Core, who: Instance, text: &str) {
        let now = core.now;
        let node = self.node_mut(who);
        let mut is_master = None;
        let mut replicas = Vec::new();
        let mut rebooted = false;
        (node.link_down, node.info_at) = (0, now);
        for line in text.lines() {
            let Some((name, value)) = line.split_once(':') else { continue };
            let number = || value.parse::<i64>().unwrap_or_default();
            match name {
                "run_id" if node.run_id != value => {
                    rebooted = !node.run_id.is_empty();
                    node.run_id = value.into();
                }
                "role" => is_master = Some(value == "master"),
                "master_link_down_since_seconds" => node.link_down = number().saturating_mul(1000),
                "master_host" if node.master_host != value => {
                    (node.master_host, node.master_since) = (value.into(), now);
                }
                "master_port" if node.master_port as i64 != number() => {
                    (node.master_port, node.master_since) = (number() as u16, now);
                }
                "master_link_status" => node.is_linked = value == "up",
                "slave_priority" => node.priority = number(),
                "slave_repl_offset" => node.offset = number() as u64,
                "replica_announced" => node.is_announced = value != "0",
                _ if node.kind == Kind::Master && is_replica(name) => replicas.extend(address(value)),
                _ => {}
            }
        }
        if text.len() <= MAX_INFO_BYTES {
            text.clone_into(&mut node.info);
        }
        if rebooted {
            if node.kind == Kind::Master {
                node.rebooted = Some(now);
            }
            self.event(core, WARNING, "+reboot", who, "");
        }
        for address in replicas {
            self.add_replica(core, address);
        }
        let Some(is_master) = is_master else { return };
        let node = self.node_mut(who);
        if node.is_master != is_master {
            (node.is_master, node.role_since) = (is_master, now);
            if !is_master {
                node.master_since = now;
            }
            let expected = is_master == (node.kind == Kind::Master);
            let (name, role) =
                (if expected { "+role-change" } else { "-role-change" }, if is_master { "master" } else { "slave" });
            self.event(core, 1, name, who, &format!(" new reported role is {role}"));
        }
        // Take no action in TILT mode, where times are unreliable.
        if let (Instance::Replica(at), None) = (who, core.tilted) {
            match is_master {
                true => self.handle_master_role(core, at),
                false => self.handle_replica_role(core, at),
            }
        }
    }

    /// Handles a replica that reports the master role: either the promoted replica, or an old master that has returned.
    fn handle_master_role(&mut self, core: &mut Core, at: usize) {
        if self.promoted == Some(at) {
            if self.stage == Stage::WaitPromotion {
                self.finish_promotion(core, at);
            }
            return;
        }
        // Allow time for a hello with a newer configuration, in which this instance may be the master.
        let wait = 4 * core.time(time::PUBLISH);
        if self.is_sane(core) && self.was_up(core, at, wait) && core.now - self.replicas[at].role_since > wait {
            let address = self.node.address.clone();
            self.send_replicaof(core, Instance::Replica(at), Some(&address));
            self.event(core, NOTICE, "+convert-to-slave", Instance::Replica(at), "");
        }
    }

    fn handle_replica_role(&mut self, core: &mut Core, at: usize) {
        let replica = &self.replicas[at];
        let follows = |address: &Address| address.is(&replica.master_host, replica.master_port);
        let wait = self.options.failover_timeout;
        let has_wrong_master = !follows(&self.node.address) && self.promoted.is_none();
        if has_wrong_master
            && self.is_sane(core)
            && self.was_up(core, at, wait)
            && core.now - replica.master_since > wait
        {
            let address = self.node.address.clone();
            self.send_replicaof(core, Instance::Replica(at), Some(&address));
            return self.event(core, NOTICE, "+fix-slave-config", Instance::Replica(at), "");
        }
        let Some(promoted) = self.promoted else { return };
        if replica.turn == ReconfigState::Sent && follows(&self.replicas[promoted].address) {
            self.replicas[at].turn = ReconfigState::Begun;
            self.event(core, NOTICE, "+slave-reconf-inprog", Instance::Replica(at), "");
        }
        let replica = &mut self.replicas[at];
        if replica.turn == ReconfigState::Begun && replica.is_linked {
            replica.turn = ReconfigState::Done;
            self.event(core, NOTICE, "+slave-reconf-done", Instance::Replica(at), "");
        }
    }

    /// Whether the master is up and has recently reported the master role.
    fn is_sane(&self, core: &Core) -> bool {
        let node = &self.node;
        node.is_master && node.down.is_none() && core.now - node.info_at < 2 * core.time(time::INFO)
    }

    /// Whether a replica is up and has not gone down in the last `wait` milliseconds.
    fn was_up(&self, core: &Core, at: usize, wait: i64) -> bool {
        let replica = &self.replicas[at];
        replica.down.is_none() && core.now - replica.last_down > wait
    }
}

/// Whether an INFO field describes a replica, such as `slave0`.
fn is_replica(name: &str) -> bool {
    name.strip_prefix("slave").is_some_and(|number| number.parse::<u32>().is_ok())
}

/// The address in `ip=…,port=…,state=…`.
fn address(value: &str) -> Option<Address> {
    let field = |name: &str| value.split(',').find_map(|field| field.strip_prefix(name)?.strip_prefix('='));
    Some(Address::new(field("ip")?, field("port")?.parse().ok()?))
}
