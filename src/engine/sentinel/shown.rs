//! Formats the state of monitored instances for SENTINEL MASTER, REPLICAS and SENTINELS, and for INFO.

use crate::sentinel::{Core, Instance, Kind, Master, ReconfigState, Sentinel, Stage};
use std::fmt::Write;

fn flags(master: &Master, who: Instance) -> String {
    let node = master.node(who);
    let is_master = who == Instance::Master;
    let (turn, fails_over) = (node.turn, is_master && master.stage != Stage::None);
    let is_promoted = matches!(who, Instance::Replica(at) if master.promoted == Some(at));
    let flags = [
        (node.down.is_some(), "s_down"),
        (is_master && master.down.is_some(), "o_down"),
        (is_master, "master"),
        (node.kind == Kind::Replica, "slave"),
        (node.kind == Kind::Sentinel, "sentinel"),
        (node.is_disconnected, "disconnected"),
        (node.agrees, "master_down"),
        (fails_over, "failover_in_progress"),
        (is_promoted, "promoted"),
        (turn == ReconfigState::Sent, "reconf_sent"),
        (turn == ReconfigState::Begun, "reconf_inprog"),
        (turn == ReconfigState::Done, "reconf_done"),
        (is_master && master.is_forced, "force_failover"),
        (node.is_script_killed, "script_kill_sent"),
        (node.rebooted.is_some() && master.options.reboot_down_after > 0, "master_reboot"),
    ];
    let flags: Vec<&str> = flags.iter().filter(|(is, _)| *is).map(|&(_, name)| name).collect();
    flags.join(",")
}

/// The fields that describe a master, a replica or another Sentinel.
pub(super) fn instance(core: &Core, master: &Master, who: Instance) -> Vec<(&'static str, String)> {
    let (node, options) = (master.node(who), &master.options);
    let since = |at: i64| if at == 0 { 0 } else { core.now - at }.to_string();
    let role = |is_master: bool| if is_master { "master" } else { "slave" }.to_owned();
    let mut fields = vec![
        ("name", master.name_of(core, who)),
        ("ip", node.address.shown(&core.settings).into()),
        ("port", node.address.port.to_string()),
        ("runid", node.run_id.clone()),
        ("flags", flags(master, who)),
        ("link-pending-commands", node.pending().to_string()),
        ("link-refcount", "1".into()),
    ];
    if who == Instance::Master && master.stage != Stage::None {
        fields.push(("failover-state", master.stage.name().into()));
    }
    fields.extend([
        ("last-ping-sent", since(node.awaited)),
        ("last-ok-ping-reply", since(node.available)),
        ("last-ping-reply", since(node.last_pong)),
    ]);
    fields.extend(node.down.map(|at| ("s-down-time", since(at))));
    if who == Instance::Master {
        fields.extend(master.down.map(|at| ("o-down-time", since(at))));
    }
    fields.push(("down-after-milliseconds", options.down_after.to_string()));
    if node.kind != Kind::Sentinel {
        fields.extend([
            ("info-refresh", since(node.info_at)),
            ("role-reported", role(node.is_master)),
            ("role-reported-time", since(node.role_since)),
        ]);
    }
    match node.kind {
        Kind::Master => {
            fields.extend([
                ("config-epoch", master.config_epoch.to_string()),
                ("num-slaves", master.replicas.len().to_string()),
                ("num-other-sentinels", master.sentinels.len().to_string()),
                ("quorum", options.quorum.to_string()),
                ("failover-timeout", options.failover_timeout.to_string()),
                ("parallel-syncs", options.parallel_syncs.to_string()),
            ]);
            let scripts = ["notification-script", "client-reconfig-script"].into_iter().zip(&options.scripts);
            fields.extend(scripts.filter(|(_, path)| !path.is_empty()).map(|(name, path)| (name, path.clone())));
        }
        Kind::Replica => fields.extend([
            ("master-link-down-time", node.link_down.to_string()),
            ("master-link-status", if node.is_linked { "ok" } else { "err" }.into()),
            ("master-host", node.master_host.clone()),
            ("master-port", node.master_port.to_string()),
            ("slave-priority", node.priority.to_string()),
            ("slave-repl-offset", node.offset.to_string()),
            ("replica-announced", (node.is_announced as u8).to_string()),
        ]),
        Kind::Sentinel => fields.extend([
            ("last-hello-message", since(node.heard)),
            ("voted-leader", if node.leader.is_empty() { "?".into() } else { node.leader.clone() }),
            ("voted-leader-epoch", node.leader_epoch.to_string()),
        ]),
    }
    fields
}

/// The `sentinel` section of INFO. `scripts` counts both running and queued scripts.
pub(super) fn info(sentinel: &Sentinel, running: usize, scripts: usize) -> String {
    let core = &sentinel.core;
    let since = core.tilted.map_or(-1, |since| (core.now - since) / 1000);
    let crashes = core.crashes[0] as u8 | (core.crashes[1] as u8) << 1;
    let mut text = format!(
        "# Sentinel\r\nsentinel_masters:{}\r\nsentinel_tilt:{}\r\nsentinel_tilt_since_seconds:{since}\r\n\
         sentinel_running_scripts:{running}\r\nsentinel_scripts_queue_length:{scripts}\r\n\
         sentinel_simulate_failure_flags:{crashes}\r\n",
        sentinel.masters.len(),
        core.tilted.is_some() as u8,
    );
    for (at, master) in sentinel.masters.iter().enumerate() {
        let status = match (master.down, master.node.down) {
            (Some(_), _) => "odown",
            (_, Some(_)) => "sdown",
            _ => "ok",
        };
        let address = &master.node.address;
        let _ = write!(
            text,
            "master{at}:name={},status={status},address={}:{},slaves={},sentinels={}\r\n",
            master.name,
            address.shown(&core.settings),
            address.port,
            master.replicas.len(),
            master.sentinels.len() + 1,
        );
    }
    text
}
