//! Reports the state of replication: the replication section of INFO, and ROLE.

use super::HistoryId;
use super::replica::Stage;
use super::{Contents, IS_SUPPORTED, Replication};
use crate::bytes::decimal::Fixed;
use crate::commands::{Handled, Outcome};
use crate::engine::admin::metrics::Section;
use crate::engine::clients::session::FollowerStage;
use crate::engine::{Call, Engine, Sessions};

fn text(id: &HistoryId) -> String {
    id.iter().map(|&digit| digit as char).collect()
}

fn stage_name(stage: FollowerStage) -> &'static str {
    match stage {
        FollowerStage::Greeting | FollowerStage::Waiting => "wait_bgsave",
        FollowerStage::Snapshot | FollowerStage::Confirming => "send_bulk",
        FollowerStage::Online => "online",
    }
}

pub(in crate::engine) fn info(engine: &Engine, out: &mut Section) {
    let (replication, now) = (&engine.replication, engine.keyspace.now());
    let settings = &replication.settings;
    out.line("role", if replication.is_replica() { "slave" } else { "master" });
    if let Some(master) = replication.master.as_ref().filter(|_| IS_SUPPORTED) {
        let is_up = master.is_connected();
        out.line("master_host", &master.host);
        out.line("master_port", master.port);
        out.line("master_link_status", if is_up { "up" } else { "down" });
        out.line("master_last_io_seconds_ago", if is_up { (now - master.heard) / 1000 } else { -1 });
        let loading = match &master.stage {
            Stage::Snapshot(loading) => Some((loading.length, loading.read)),
            _ => None,
        };
        out.line("master_sync_in_progress", loading.is_some() as u8);
        out.line("slave_read_repl_offset", replication.offset);
        out.line("slave_repl_offset", replication.offset);
        if let Some((length, read)) = loading {
            let total = length.map_or(-1, |length| length as i64);
            out.line("master_sync_total_bytes", total);
            out.line("master_sync_read_bytes", read);
            out.line("master_sync_left_bytes", total - read as i64);
            let share = if total > 0 { read as f64 / total as f64 * 100.0 } else { 0.0 };
            out.line("master_sync_perc", Fixed(share, 2));
            out.line("master_sync_last_io_seconds_ago", (now - master.heard) / 1000);
        }
        if !is_up {
            out.line("master_link_down_since_seconds", (now - master.down_since) / 1000);
        }
        if let Some(reason) = &master.backoff.error {
            out.line("master_sync_last_error", reason);
        }
        if master.backoff.until > now {
            out.line("master_sync_retry_in_seconds", (master.backoff.until - now + 999) / 1000);
        }
        // Sentinel never promotes a replica with the priority 0.
        out.line("slave_priority", if replication.contents == Contents::Intact { settings.priority } else { 0 });
        out.line("slave_read_only", settings.is_read_only as u8);
        out.line("replica_announced", settings.is_announced as u8);
    }
    out.line("connected_slaves", engine.replication.followers(&engine.sessions).count());
    if replication.required_replicas() > 0 {
        out.line("min_slaves_good_slaves", engine.replication.good_followers(&engine.sessions, engine.keyspace.now()));
    }
    for (number, id) in replication.followers.iter().filter(|_| IS_SUPPORTED).enumerate() {
        let Some(session) = engine.sessions.get(*id).filter(|session| !session.killed) else { continue };
        let Some(follower) = &session.follower else { continue };
        let host = follower.host.as_deref().unwrap_or(host(&session.address));
        let (state, lag) = (stage_name(follower.stage), (now - follower.heard) / 1000);
        let (port, offset) = (follower.port, follower.applied);
        out.line(&format!("slave{number}"), format!("ip={host},port={port},state={state},offset={offset},lag={lag}"));
    }
    out.line("master_failover_state", replication.failover.as_ref().map_or("no-failover", |failover| failover.state()));
    out.line("master_replid", text(&engine.replication.history()));
    out.line("master_replid2", replication.before.map_or("0".repeat(40), |(id, _)| text(&id)));
    out.line("master_repl_offset", replication.offset);
    out.line("second_repl_offset", replication.before.map_or(-1, |(_, end)| end as i64));
    let backlog = replication.backlog.as_ref();
    out.line("repl_backlog_active", backlog.is_some() as u8);
    out.line("repl_backlog_size", backlog.map_or(settings.backlog_size, |backlog| backlog.size()));
    out.line("repl_backlog_first_byte_offset", backlog.map_or(0, |backlog| backlog.first()));
    out.line("repl_backlog_histlen", backlog.map_or(0, |backlog| backlog.held()));
}

/// An address without its port.
fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

pub(super) fn role(engine: &mut Engine, mut call: Call) -> Handled {
    // The offset must include earlier writes of the same pipeline.
    engine.feed_followers();
    let replication = &engine.replication;
    let mut reply = call.reply();
    if let Some(master) = &replication.master {
        reply.array(5);
        reply.bulk(b"slave");
        reply.bulk(master.host.as_bytes());
        reply.int(master.port as i64);
        let (state, offset) = match master.stage {
            Stage::Disconnected => ("connect", -1),
            Stage::Greeting => ("connecting", -1),
            Stage::Introducing { .. } | Stage::Asking => ("handshake", -1),
            Stage::Sizing | Stage::Snapshot(_) => ("sync", -1),
            Stage::Stream => ("connected", replication.offset as i64),
        };
        reply.bulk(state.as_bytes());
        reply.int(offset);
        return Ok(Outcome::Done);
    }
    reply.array(3);
    reply.bulk(b"master");
    reply.int(replication.offset as i64);
    let sessions = replication.followers.iter().filter_map(|&id| engine.sessions.get(id));
    let online =
        sessions.filter(|session| !session.killed).filter_map(|session| Some((session, session.follower.as_ref()?)));
    let online: Vec<_> = online.filter(|(_, follower)| follower.stage == FollowerStage::Online).collect();
    reply.array(online.len());
    for (session, follower) in online {
        reply.array(3);
        reply.bulk(follower.host.as_deref().unwrap_or(host(&session.address)).as_bytes());
        reply.bulk_int(follower.port);
        reply.bulk_int(follower.applied as i64);
    }
    Ok(Outcome::Done)
}

impl Replication {
    /// For each replica: the address at which it serves clients, its acknowledged offset, and whether it is online.
    pub(super) fn follower_addresses<'a>(
        &'a self,
        sessions: &'a Sessions,
    ) -> impl Iterator<Item = ((String, u16), u64, bool)> + 'a {
        let sessions = self.followers.iter().filter_map(|&id| sessions.get(id));
        sessions.filter(|session| !session.killed).filter_map(|session| {
            let follower = session.follower.as_ref()?;
            let host = follower.host.as_deref().unwrap_or(host(&session.address)).to_owned();
            Some(((host, follower.port as u16), follower.applied, follower.stage == FollowerStage::Online))
        })
    }
}
