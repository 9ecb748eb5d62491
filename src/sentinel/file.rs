//! The `sentinel` directives of the configuration file. They are read at startup, and rewritten whenever persistent
//! state changes.

use super::changes::{GLOBAL, Refusal};
use super::{Address, Kind, Node, Request, Sentinel, time};

const NO_MASTER: &str = "No such master with specified name.";
const BAD: &str = "Unrecognized sentinel configuration statement.";

impl Sentinel {
    /// Applies one directive. `words` excludes the leading `sentinel`. A master's options must follow its `monitor`
    /// directive.
    pub fn configure(&mut self, words: &[&str]) -> Result<(), String> {
        self.read(words).map_err(String::from)?;
        // Loading the file needs no save, and emits no events except `+monitor`.
        self.core.requests.retain(|request| matches!(request, Request::Event { name: "+monitor", .. }));
        Ok(())
    }

    fn read(&mut self, words: &[&str]) -> Result<(), &'static str> {
        let (option, values) = words.split_first().ok_or(BAD)?;
        let option = &option.to_ascii_lowercase()[..];
        if let [value] = values[..] {
            match option {
                "myid" if value.len() == 40 => self.core.id = value.into(),
                "myid" => return Err("Malformed Sentinel id in myid option."),
                "current-epoch" => self.core.epoch = value.parse().map_err(|_| BAD)?,
                "deny-scripts-reconfig" if ["yes", "no"].contains(&value) => {
                    self.core.settings.allows_scripts = value == "no";
                }
                _ => {
                    return self.set_global(option, value, true).map_err(|why| match why {
                        Refusal::Unknown => BAD,
                        _ => "Invalid value. Expected yes, no or a port, depending on the option.",
                    });
                }
            }
            return Ok(());
        }
        if let ("monitor", [name, host, port, quorum]) = (option, values) {
            let quorum = quorum.parse().ok().filter(|&quorum| quorum > 0).ok_or("Quorum must be 1 or greater.")?;
            let port = port.parse().ok().filter(|&port| port > 0).ok_or("Invalid port number")?;
            return self.monitor(name, host, port, quorum);
        }
        let (name, values) = values.split_first().ok_or(BAD)?;
        let (master, core) = self.master(name).ok_or(NO_MASTER)?;
        match (option, values) {
            ("config-epoch", [epoch]) => master.config_epoch = epoch.parse().map_err(|_| BAD)?,
            ("leader-epoch", [epoch]) => master.leader_epoch = epoch.parse().map_err(|_| BAD)?,
            ("known-replica" | "known-slave", [host, port]) => {
                master.add_replica(core, Address::new(host, port.parse().map_err(|_| "Invalid port number")?));
            }
            ("known-sentinel", [host, port, rest @ ..]) => {
                let address = Address::new(host, port.parse().map_err(|_| "Invalid port number")?);
                let mut node = Node::new(Kind::Sentinel, address, core.now);
                // Skip a sentinel without a run id, which cannot be identified. Its next hello will add it.
                if let [id] = rest {
                    node.run_id = id.to_string();
                    master.sentinels.push(node);
                }
            }
            _ => {
                let taken = master.options.set(option, values, true).map_err(|why| match why {
                    Refusal::Unknown => BAD,
                    _ => "Invalid value for this option.",
                })?;
                if taken != values.len() {
                    return Err(BAD);
                }
            }
        }
        Ok(())
    }

    /// The directives that restore the current state, split into words and without the leading `sentinel`.
    pub fn lines(&self) -> Vec<Vec<String>> {
        let mut lines = Vec::new();
        let mut line = |words: &[&str]| lines.push(words.iter().map(|&word| word.to_owned()).collect());
        let core = &self.core;
        line(&["myid", &core.id]);
        if core.settings.allows_scripts {
            line(&["deny-scripts-reconfig", "no"]);
        }
        for name in GLOBAL {
            let value = self.global(name);
            if !["", "no", "0"].contains(&&value[..]) {
                line(&[name, &value]);
            }
        }
        for master in &self.masters {
            let (name, options, address) = (&master.name[..], &master.options, master.address());
            let named = |address: &Address| match core.settings.resolves {
                true => address.host.clone(),
                false => address.ip.clone(),
            };
            line(&["monitor", name, &named(address), &address.port.to_string(), &options.quorum.to_string()]);
            let numbers = [
                ("down-after-milliseconds", options.down_after, core.time(time::DOWN_AFTER)),
                ("failover-timeout", options.failover_timeout, core.time(time::FAILOVER)),
                ("parallel-syncs", options.parallel_syncs, 1),
                ("master-reboot-down-after-period", options.reboot_down_after, 0),
            ];
            for (option, value, _) in numbers.iter().filter(|(_, value, default)| value != default) {
                line(&[option, name, &value.to_string()]);
            }
            let [notification, reconfiguration] = &options.scripts;
            let texts = [
                ("notification-script", notification),
                ("client-reconfig-script", reconfiguration),
                ("auth-pass", &options.password),
                ("auth-user", &options.user),
            ];
            for (option, value) in texts.iter().filter(|(_, value)| !value.is_empty()) {
                line(&[option, name, value]);
            }
            line(&["config-epoch", name, &master.config_epoch.to_string()]);
            line(&["leader-epoch", name, &master.leader_epoch.to_string()]);
            for replica in &master.replicas {
                // The promoted replica is already saved as the master, so save the old master as a replica instead.
                let own = &replica.address;
                let own = if own.equals(address) { &master.node.address } else { own };
                line(&["known-replica", name, &named(own), &own.port.to_string()]);
            }
            for sentinel in master.sentinels.iter().filter(|sentinel| !sentinel.run_id.is_empty()) {
                let Address { ip, port, .. } = &sentinel.address;
                line(&["known-sentinel", name, ip, &port.to_string(), &sentinel.run_id]);
            }
            options.renamed.iter().for_each(|(old, new)| line(&["rename-command", name, old, new]));
        }
        line(&["current-epoch", &core.epoch.to_string()]);
        lines
    }
}
