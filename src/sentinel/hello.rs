//! Hello messages, through which sentinels discover each other and spread the result of a failover. Each sentinel
//! periodically publishes one to the `__sentinel__:hello` channel of every instance that it monitors. A receiver adopts
//! the master's address from a hello whose config epoch is higher than the one that it knows.
//!
//! `ip,port,runid,current_epoch,master_name,master_ip,master_port,master_config_epoch`

use super::node::Expected;
use super::{Address, Core, HELLO, Instance, Kind, Master, NOTICE, Node, Sentinel, WARNING, time};

impl Master {
    /// Publishes a hello with this sentinel's address and its current configuration of the master.
    pub(super) fn send_hello(&mut self, core: &mut Core, who: Instance) {
        let settings = &core.settings;
        let (host, port) = &settings.announced;
        let own = if host.is_empty() { &self.node(who).own_ip } else { host };
        if own.is_empty() {
            return;
        }
        let port = if *port == 0 { settings.port } else { *port };
        let (id, epoch, master) = (&core.id, core.epoch, self.address());
        let (name, shown) = (&self.name, master.shown(settings));
        let hello = format!("{own},{port},{id},{epoch},{name},{shown},{},{}", master.port, self.config_epoch);
        self.ask(core, who, Expected::Receivers, &["PUBLISH", HELLO, &hello]);
    }

    /// Makes the next hello to every instance due immediately.
    pub(super) fn force_hellos(&mut self, core: &Core) {
        for who in self.all() {
            self.node_mut(who).last_hello -= core.time(time::PUBLISH) + 1;
        }
    }

    /// Adds or updates the sentinel that sent a hello, and returns its index.
    fn meet(&mut self, core: &mut Core, id: &str, address: Address) -> usize {
        let is_same = |node: &Node| node.run_id == id && node.address.equals(&address);
        if let Some(at) = self.sentinels.iter().position(is_same) {
            return at;
        }
        for at in (0..self.sentinels.len()).rev() {
            let node = &self.sentinels[at];
            let (is_moved, is_replaced) = (node.run_id == id, node.address.equals(&address));
            if !is_moved && !is_replaced {
                continue;
            }
            let name = if is_moved { "+sentinel-address-switch" } else { "+sentinel-invalid-addr" };
            let more = format!(" ip {} port {} for {id}", address.ip, address.port);
            self.event(core, NOTICE, name, Instance::Sentinel(at), &more);
            self.disconnect(core, Instance::Sentinel(at));
            if is_moved {
                self.sentinels.remove(at);
            } else {
                // Invalidate only the address. The sentinel still counts towards the majority until it announces a new
                // one.
                self.sentinels[at].address.port = 0;
            }
        }
        let mut node = Node::new(Kind::Sentinel, address, core.now);
        node.run_id = id.into();
        self.sentinels.push(node);
        let at = self.sentinels.len() - 1;
        self.event(core, NOTICE, "+sentinel", Instance::Sentinel(at), "");
        core.save();
        at
    }
}

impl Sentinel {
    /// Processes a hello, received through Pub/Sub or directly from another sentinel.
    pub fn hear(&mut self, hello: &str) {
        let parts: Vec<&str> = hello.split(',').collect();
        let [ip, port, id, epoch, name, master_ip, master_port, config_epoch] = parts[..] else { return };
        let settings = &self.core.settings;
        let is_valid = id.bytes().all(|byte| byte.is_ascii_alphanumeric())
            && settings.accepts_host(ip)
            && settings.accepts_host(master_ip);
        if id == self.core.id || !is_valid {
            return;
        }
        let numbers = (port.parse(), master_port.parse(), epoch.parse(), config_epoch.parse::<u64>());
        let (Ok(port), Ok(master_port), Ok(epoch), Ok(config_epoch)) = numbers else { return };
        let Some((master, core)) = self.master(name) else { return };
        let at = master.meet(core, id, Address::new(ip, port));
        core.adopt_epoch(epoch);
        master.sentinels[at].heard = core.now;
        if config_epoch <= master.config_epoch {
            return;
        }
        master.config_epoch = config_epoch;
        core.save();
        if !master.node.address.is(master_ip, master_port) {
            master.event(core, WARNING, "+config-update-from", Instance::Sentinel(at), "");
            let (from, to) = (master.node.address.clone(), Address::new(master_ip, master_port));
            master.run_script(core, "observer", &from, &to);
            master.switch_to(core, to);
        }
    }
}
