//! The CLUSTER subcommands that change the cluster, and the connection flags ASKING, READONLY and READWRITE.

use super::{read_slot, require, require_mut};
use crate::bytes::number::parse_i64;
use crate::cluster::{Move, flag};
use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Engine};
use crate::resp::Fault;
use std::net::IpAddr;

/// Carries out the state machine's actions, and replies OK.
fn done(engine: &mut Engine, mut call: Call) -> Handled {
    engine.settle_cluster();
    call.reply().ok();
    Ok(Outcome::Done)
}

pub(super) fn asking(engine: &mut Engine, mut call: Call) -> Handled {
    require(engine)?;
    engine.sessions.caller(call.session).cluster_flags.asking = true;
    call.reply().ok();
    Ok(Outcome::Done)
}

pub(super) fn readonly(engine: &mut Engine, mut call: Call) -> Handled {
    require(engine)?;
    engine.sessions.caller(call.session).cluster_flags.read_only = call.spec.name == "readonly";
    call.reply().ok();
    Ok(Outcome::Done)
}

fn change_slots(engine: &mut Engine, call: Call, adds: bool, by_range: bool) -> Handled {
    require(engine)?;
    let mut slots = Vec::new();
    if by_range {
        if !call.args.len().is_multiple_of(2) {
            return Err(Fault::Arity(call.spec.name));
        }
        for at in (2..call.args.len()).step_by(2) {
            let (start, end) = (read_slot(call.args.at(at))?, read_slot(call.args.at(at + 1))?);
            if start > end {
                let text = format!("ERR start slot number {start} is greater than end slot number {end}");
                return Err(Fault::made(text));
            }
            slots.extend(start..=end);
        }
    } else {
        for at in 2..call.args.len() {
            slots.push(read_slot(call.args.at(at))?);
        }
    }
    engine.inform_cluster();
    require_mut(engine)?.assign(&slots, adds)?;
    done(engine, call)
}

pub(super) fn addslots(engine: &mut Engine, call: Call) -> Handled {
    change_slots(engine, call, true, false)
}

pub(super) fn addslotsrange(engine: &mut Engine, call: Call) -> Handled {
    change_slots(engine, call, true, true)
}

pub(super) fn delslots(engine: &mut Engine, call: Call) -> Handled {
    change_slots(engine, call, false, false)
}

pub(super) fn delslotsrange(engine: &mut Engine, call: Call) -> Handled {
    change_slots(engine, call, false, true)
}

pub(super) fn flushslots(engine: &mut Engine, call: Call) -> Handled {
    require(engine)?;
    while engine.drop_some() {}
    if !engine.keyspace.database(0).is_empty() {
        return Err(Fault::Text("ERR DB must be empty to perform CLUSTER FLUSHSLOTS."));
    }
    engine.inform_cluster();
    require_mut(engine)?.flush_slots();
    done(engine, call)
}

pub(super) fn setslot(engine: &mut Engine, call: Call) -> Handled {
    if require(engine)?.me().is(flag::REPLICA) {
        return Err(Fault::Text("ERR Please use SETSLOT only with masters."));
    }
    let (slot, args) = (read_slot(call.args.at(2))?, call.args);
    if engine.cluster.is_slot_moving(slot) {
        return Err(Fault::made(format!("ERR Slot {slot} is being migrated. See CLUSTER GETSLOTMIGRATIONS")));
    }
    engine.inform_cluster();
    let has_keys = engine.cluster.visit_slot(&engine.keyspace, slot, 1, &mut |_| {})? > 0;
    let cluster = require_mut(engine)?;
    match args.len() {
        4 if args.is(3, "stable") => cluster.settle_slot(slot),
        5 if args.is(3, "migrating") => cluster.move_slot(slot, Move::Out, args.at(4), has_keys)?,
        5 if args.is(3, "importing") => cluster.move_slot(slot, Move::In, args.at(4), has_keys)?,
        5 if args.is(3, "node") => cluster.move_slot(slot, Move::Owned, args.at(4), has_keys)?,
        _ => return Err(Fault::Text("ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP")),
    }
    done(engine, call)
}

pub(super) fn setconfigepoch(engine: &mut Engine, call: Call) -> Handled {
    require(engine)?;
    let epoch = parse_i64(call.args.at(2)).ok_or(Fault::NotInteger)?;
    let wrong = |_| Fault::made(format!("ERR Invalid config epoch specified: {epoch}"));
    let epoch = u64::try_from(epoch).map_err(wrong)?;
    require_mut(engine)?.set_epoch(epoch)?;
    done(engine, call)
}

pub(super) fn bumpepoch(engine: &mut Engine, mut call: Call) -> Handled {
    let cluster = require_mut(engine)?;
    let word = if cluster.bump_epoch() { "BUMPED" } else { "STILL" };
    let text = format!("{word} {}", cluster.me().epoch);
    engine.settle_cluster();
    call.reply().simple(&text);
    Ok(Outcome::Done)
}

pub(super) fn meet(engine: &mut Engine, call: Call) -> Handled {
    require(engine)?;
    let args = call.args;
    let port =
        parse_i64(args.at(3)).ok_or_else(|| Fault::naming("ERR Invalid base port specified: ", args.at(3), ""))?;
    let bus = match args.get(4) {
        Some(text) => parse_i64(text).ok_or_else(|| Fault::naming("ERR Invalid bus port specified: ", text, ""))?,
        None => port.saturating_add(10_000),
    };
    let is_port = |port: i64| u16::try_from(port).ok().filter(|&port| port > 0);
    let ip = std::str::from_utf8(args.at(2)).ok().and_then(|text| text.parse::<IpAddr>().ok());
    let Some(((ip, port), bus)) = ip.zip(is_port(port)).zip(is_port(bus)) else {
        let address = [args.at(2), b":", args.at(3)].concat();
        return Err(Fault::naming("ERR Invalid node address specified: ", &address, ""));
    };
    engine.inform_cluster();
    require_mut(engine)?.meet(&ip.to_string(), port, bus)?;
    done(engine, call)
}

pub(super) fn forget(engine: &mut Engine, call: Call) -> Handled {
    require(engine)?;
    engine.inform_cluster();
    require_mut(engine)?.forget(call.args.at(2))?;
    done(engine, call)
}

pub(super) fn replicate(engine: &mut Engine, call: Call) -> Handled {
    require(engine)?;
    engine.inform_cluster();
    while engine.drop_some() {}
    let is_empty = engine.keyspace.database(0).is_empty();
    require_mut(engine)?.replicate(call.args.at(2), is_empty)?;
    done(engine, call)
}

pub(super) fn failover(engine: &mut Engine, call: Call) -> Handled {
    require(engine)?;
    let (by_force, takes_over) = (call.args.is(2, "force"), call.args.is(2, "takeover"));
    if call.args.len() > 3 || call.args.len() == 3 && !by_force && !takes_over {
        return Err(Fault::Syntax);
    }
    engine.inform_cluster();
    require_mut(engine)?.fail_over(by_force || takes_over, takes_over)?;
    done(engine, call)
}

pub(super) fn saveconfig(engine: &mut Engine, call: Call) -> Handled {
    require(engine)?;
    if !engine.cluster.save(&engine.config) {
        return Err(Fault::Text("ERR error saving the cluster node config"));
    }
    done(engine, call)
}

pub(super) fn reset(engine: &mut Engine, call: Call) -> Handled {
    while engine.drop_some() {}
    let cluster = require(engine)?;
    let hard = call.args.is(2, "hard");
    if call.args.len() > 3 || call.args.len() == 3 && !hard && !call.args.is(2, "soft") {
        return Err(Fault::Syntax);
    }
    if cluster.me().is(flag::MASTER) && !engine.keyspace.database(0).is_empty() {
        return Err(Fault::Text("ERR CLUSTER RESET can't be called with master nodes containing keys"));
    }
    engine.inform_cluster();
    require_mut(engine)?.reset(hard);
    done(engine, call)
}
