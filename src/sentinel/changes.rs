//! Changes this sentinel's configuration: which masters it monitors, their options, and the global options. This
//! implements SENTINEL MONITOR, REMOVE, RESET, SET and CONFIG, and validates the same options for the configuration
//! file. Each of these commands asks for the file to be rewritten after a change, so that the change survives a
//! restart.

use super::master::Options;
use super::{Address, Instance, Master, Node, Sentinel, TIMES, WARNING};
use crate::bytes::glob;

/// The reason why an option was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The option is unknown, or a value is missing.
    Unknown,
    /// The value is invalid.
    Invalid,
    /// `deny-scripts-reconfig` allows scripts to be set only in the configuration file.
    Denied,
}

/// The global options, in the order in which SENTINEL CONFIG GET returns them.
pub const GLOBAL: [&str; 6] =
    ["resolve-hostnames", "announce-hostnames", "announce-ip", "announce-port", "sentinel-user", "sentinel-pass"];

fn yes(value: &str) -> Option<bool> {
    ["no", "yes"].iter().position(|word| value.eq_ignore_ascii_case(word)).map(|at| at == 1)
}

fn no_or_yes(is: bool) -> String {
    if is { "yes" } else { "no" }.into()
}

impl Options {
    /// Sets one option from the first one or two `values`, and returns how many it consumed.
    pub(super) fn set(&mut self, name: &str, values: &[&str], are_scripts_allowed: bool) -> Result<usize, Refusal> {
        let Some(&value) = values.first() else { return Err(Refusal::Unknown) };
        let at_least = |least: i64| value.parse().ok().filter(|&number: &i64| number >= least).ok_or(Refusal::Invalid);
        match name {
            "quorum" => self.quorum = at_least(1)? as u64,
            "down-after-milliseconds" => self.down_after = at_least(1)?,
            "failover-timeout" => self.failover_timeout = at_least(1)?,
            "parallel-syncs" => self.parallel_syncs = at_least(1)?,
            "master-reboot-down-after-period" => self.reboot_down_after = at_least(0)?,
            "auth-pass" => self.password = value.into(),
            "auth-user" => self.user = value.into(),
            "notification-script" | "client-reconfig-script" => {
                if !are_scripts_allowed {
                    return Err(Refusal::Denied);
                }
                self.scripts[(name != "notification-script") as usize] = value.into();
            }
            "rename-command" => {
                let Some(&new) = values.get(1) else { return Err(Refusal::Unknown) };
                if value.is_empty() || new.is_empty() {
                    return Err(Refusal::Invalid);
                }
                self.renamed.retain(|(old, _)| !old.eq_ignore_ascii_case(value));
                if !value.eq_ignore_ascii_case(new) {
                    self.renamed.push((value.into(), new.into()));
                }
                return Ok(2);
            }
            _ => return Err(Refusal::Unknown),
        }
        Ok(1)
    }
}

impl Sentinel {
    /// Starts monitoring a master.
    pub fn monitor(&mut self, name: &str, host: &str, port: u16, quorum: u64) -> Result<(), &'static str> {
        if self.masters.iter().any(|master| master.name == name) {
            return Err("Duplicate master name.");
        }
        if !self.core.settings.accepts_host(host) {
            return Err("Invalid IP address or hostname specified");
        }
        let core = &mut self.core;
        let master = Master::new(name, Address::new(host, port), quorum, core);
        master.event(core, WARNING, "+monitor", Instance::Master, &format!(" quorum {quorum}"));
        core.save();
        self.masters.push(master);
        Ok(())
    }

    /// Stops monitoring a master. Returns false if there is none with this name.
    pub fn remove(&mut self, name: &str) -> bool {
        let Some(at) = self.masters.iter().position(|master| master.name == name) else { return false };
        let mut master = self.masters.remove(at);
        let core = &mut self.core;
        master.event(core, WARNING, "-monitor", Instance::Master, "");
        master.forget(core, true);
        core.save();
        true
    }

    /// SENTINEL RESET: clears the state of all masters that match, including their known replicas and sentinels.
    /// Returns the number of matches.
    pub fn reset(&mut self, pattern: &str) -> usize {
        let core = &mut self.core;
        let matching = |master: &&mut Master| glob::matches(pattern.as_bytes(), master.name.as_bytes(), false);
        let mut count = 0;
        for master in self.masters.iter_mut().filter(matching) {
            master.forget(core, true);
            master.event(core, WARNING, "+reset-master", Instance::Master, "");
            count += 1;
        }
        if count > 0 {
            core.save();
        }
        count
    }

    /// SENTINEL SET: applies options in order, and stops at the first invalid one. The error holds that option, its
    /// value and the reason. Returns `None` for an unknown master.
    pub fn set(&mut self, name: &str, options: &[&str]) -> Option<Result<(), (String, String, Refusal)>> {
        let allows = self.core.settings.allows_scripts;
        let (master, core) = self.master(name)?;
        let (mut at, mut result) = (0, Ok(()));
        let old = (master.options.user.clone(), master.options.password.clone());
        while at < options.len() {
            let (option, values) = (options[at].to_ascii_lowercase(), &options[at + 1..]);
            match master.options.set(&option, values, allows) {
                Ok(taken) => {
                    let value = if option == "auth-pass" { "******".into() } else { values[..taken].join(" ") };
                    master.event(core, WARNING, "+set", Instance::Master, &format!(" {option} {value}"));
                    at += 1 + taken;
                }
                Err(why) => {
                    result = Err((options[at].into(), values.first().unwrap_or(&"").to_string(), why));
                    break;
                }
            }
        }
        if old != (master.options.user.clone(), master.options.password.clone()) {
            // Reconnect to authenticate with the new credentials.
            let servers: Vec<Instance> = master.all().filter(|who| !matches!(who, Instance::Sentinel(_))).collect();
            servers.into_iter().for_each(|who| master.disconnect(core, who));
        }
        if at > 0 {
            core.save();
        }
        Some(result)
    }

    /// The value of one of [`GLOBAL`].
    pub fn global(&self, name: &str) -> String {
        let settings = &self.core.settings;
        match name {
            "resolve-hostnames" => no_or_yes(settings.resolves),
            "announce-hostnames" => no_or_yes(settings.announces_names),
            "announce-ip" => settings.announced.0.clone(),
            "announce-port" => settings.announced.1.to_string(),
            "sentinel-user" => settings.user.clone(),
            _ => settings.password.clone(),
        }
    }

    /// Sets one of [`GLOBAL`]. If `is_real` is false, only validates the value.
    pub fn set_global(&mut self, name: &str, value: &str, is_real: bool) -> Result<(), Refusal> {
        let mut settings = self.core.settings.clone();
        match name {
            "resolve-hostnames" => settings.resolves = yes(value).ok_or(Refusal::Invalid)?,
            "announce-hostnames" => settings.announces_names = yes(value).ok_or(Refusal::Invalid)?,
            "announce-ip" => settings.announced.0 = value.into(),
            "announce-port" => settings.announced.1 = value.parse().map_err(|_| Refusal::Invalid)?,
            "sentinel-user" => settings.user = value.into(),
            "sentinel-pass" => settings.password = value.into(),
            _ => return Err(Refusal::Unknown),
        }
        if !is_real {
            return Ok(());
        }
        self.core.settings = settings;
        if name.starts_with("sentinel-") {
            for master in &mut self.masters {
                (0..master.sentinels.len()).for_each(|at| master.disconnect(&mut self.core, Instance::Sentinel(at)));
            }
        }
        self.core.save();
        Ok(())
    }

    /// Sets one of [`TIMES`].
    pub fn set_time(&mut self, name: &str, value: &str) -> Result<(), Refusal> {
        let at = TIMES.iter().position(|known| name.eq_ignore_ascii_case(known)).ok_or(Refusal::Unknown)?;
        let millis = value.parse().ok().filter(|&millis: &i64| millis > 0).ok_or(Refusal::Invalid)?;
        self.core.timing.0[at] = millis;
        self.core.note(format!("{name} is {millis}"));
        Ok(())
    }
}

impl Master {
    /// SENTINEL CKQUORUM: the number of usable sentinels, whether they reach the quorum, and whether they are a
    /// majority.
    pub fn usable(&self) -> (usize, bool, bool) {
        let is_usable = |node: &&Node| node.down.is_none();
        let usable = 1 + self.sentinels.iter().filter(is_usable).count();
        let voters = self.sentinels.len() + 1;
        (usable, usable as u64 >= self.options.quorum, usable > voters / 2)
    }
}
