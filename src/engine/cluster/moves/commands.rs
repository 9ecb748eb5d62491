//! The client commands for slot migration: CLUSTER MIGRATESLOTS, GETSLOTMIGRATIONS and CANCELSLOTMIGRATIONS.

use super::{HOLD_TIMEOUT_MS, Move, Stage, id_of};
use crate::bytes::number::parse_i64;
use crate::bytes::{SlotSet, sha1_hex};
use crate::cluster::{ME, NodeId, flag};
use crate::commands::{Handled, Outcome, TimeoutReply, Wait};
use crate::engine::clients::session::LINK_WAIT;
use crate::engine::cluster::{read_slot, require, require_mut};
use crate::engine::{Call, Engine};
use crate::resp::{Fault, Reply};

/// Reads `SLOTSRANGE a b … NODE id …`.
fn read_moves(engine: &Engine, call: &Call) -> Result<Vec<(SlotSet, NodeId)>, Fault> {
    let (cluster, args) = (require(engine)?, call.args);
    let (mut found, mut all, mut at) = (Vec::new(), SlotSet::default(), 2);
    while at < args.len() {
        if !args.is(at, "slotsrange") {
            return Err(Fault::Syntax);
        }
        at += 1;
        let mut slots = SlotSet::default();
        while args.get(at).and_then(parse_i64).is_some() {
            let first = read_slot(args.at(at))?;
            let last = read_slot(args.get(at + 1).ok_or(Fault::Text("ERR No end slot for final slot range"))?)?;
            if first > last {
                return Err(Fault::made(format!(
                    "ERR Start slot number {first} is greater than end slot number {last}."
                )));
            }
            for slot in first..=last {
                let owner =
                    cluster.owner(slot).ok_or_else(|| Fault::made(format!("ERR Slot {slot} has no node served.")))?;
                if owner.key != ME {
                    return Err(Fault::Text("ERR Slots are not served by this node."));
                }
                if engine.cluster.moves.iter().any(|one| one.is_export && !one.stage.is_over() && one.slots.has(slot)) {
                    return Err(Fault::made(format!("ERR I am already migrating slot {slot}.")));
                }
                if all.has(slot) {
                    return Err(Fault::Text("ERR Slot ranges in migrations overlap"));
                }
                all.set(slot, true);
                slots.set(slot, true);
            }
            at += 2;
        }
        if slots.is_empty() {
            return Err(Fault::Text("ERR No slot ranges specified"));
        }
        if !args.is(at, "node") || at + 1 >= args.len() {
            return Err(Fault::Syntax);
        }
        let id = args.at(at + 1);
        if id_of(id).is_none() {
            return Err(Fault::naming("ERR Invalid node name: ", id, ""));
        }
        let node = cluster.find(id).ok_or_else(|| Fault::naming("ERR Unknown node name: ", id, ""))?;
        if node.key == ME {
            return Err(Fault::Text("ERR Target node can not be this node."));
        }
        if !node.is(flag::MASTER) {
            return Err(Fault::Text("ERR Target node is not a master"));
        }
        found.push((slots, node.id));
        at += 2;
    }
    Ok(found)
}

pub(in crate::engine::cluster) fn migrateslots(engine: &mut Engine, call: Call) -> Handled {
    let cluster = require_mut(engine)?;
    if cluster.me().is(flag::REPLICA) {
        return Err(Fault::Text("ERR Slot migration can only be used on primary nodes."));
    }
    if cluster.is_moving() {
        return Err(Fault::Text("ERR Slots are being manually migrated"));
    }
    let moves = read_moves(engine, &call)?;
    if engine.scripts.is_executing() || engine.sessions.caller(call.session).transaction.is_some() {
        return Err(Fault::Text("ERR This command blocks, so it is not allowed in transactions or scripts"));
    }
    let source = require(engine)?.me().id;
    for (slots, target) in moves {
        let now = engine.keyspace.now();
        let seed = [&source[..], &target, &engine.keyspace.rng.next_u64().to_le_bytes()].concat();
        engine.cluster.moves.push(Move {
            name: sha1_hex(&seed),
            is_export: true,
            slots,
            source,
            target,
            stage: Stage::Connecting,
            message: String::new(),
            created: now,
            updated: now,
            heard: now,
            link: None,
            transfer: 0,
            arrived: 0,
            least: usize::MAX,
            latest: usize::MAX,
            stalled: 0,
            awaits_auth: false,
            asker: engine.sessions.client(call.session),
        });
        let at = engine.cluster.moves.len() - 1;
        if let Err(reason) = engine.cluster.connect_to_target(
            &mut engine.sessions,
            &mut engine.metrics,
            &engine.replication,
            at,
            engine.keyspace.now(),
        ) {
            engine.end_move(at, Stage::Failed, reason);
        }
    }
    let deadline = Some(engine.keyspace.now() + HOLD_TIMEOUT_MS);
    Ok(Outcome::Wait(Wait::new(LINK_WAIT, Vec::new(), deadline, TimeoutReply::Unreachable)))
}

pub(in crate::engine::cluster) fn cancelslotmigrations(engine: &mut Engine, mut call: Call) -> Handled {
    require(engine)?;
    let is_open = |one: &Move| one.is_export && !one.stage.is_over();
    if !engine.cluster.moves.iter().any(is_open) {
        return Err(Fault::Text("ERR No migrations ongoing"));
    }
    for at in 0..engine.cluster.moves.len() {
        // A move that may already be committed cannot be cancelled. It will soon succeed or fail.
        if is_open(&engine.cluster.moves[at]) && engine.cluster.moves[at].stage != Stage::Committing {
            engine.end_move(at, Stage::Cancelled, "");
        }
    }
    call.reply().ok();
    Ok(Outcome::Done)
}

pub(in crate::engine::cluster) fn getslotmigrations(engine: &mut Engine, call: Call) -> Handled {
    require(engine)?;
    let moves = &engine.cluster.moves;
    let mut reply = Reply::new(call.out, call.resp3);
    reply.array(moves.len());
    for one in moves.iter().rev() {
        let ranges = one.slots.to_string();
        let left = if one.is_export && !one.stage.is_over() {
            engine.cluster.left_to_export(&engine.keyspace, &engine.scripts, one.transfer)
        } else {
            0
        };
        let texts: [(&str, &[u8]); 5] = [
            ("name", &one.name),
            ("operation", if one.is_export { b"EXPORT" } else { b"IMPORT" }),
            ("slot_ranges", ranges.as_bytes()),
            ("target_node", &one.target),
            ("source_node", &one.source),
        ];
        reply.map(12);
        for (name, text) in texts {
            reply.bulk(name.as_bytes());
            reply.bulk(text);
        }
        for (name, at) in
            [("create_time", one.created), ("last_update_time", one.updated), ("last_ack_time", one.heard)]
        {
            reply.bulk(name.as_bytes());
            reply.int(at / 1000);
        }
        for (name, text) in [("state", one.stage.name()), ("message", &*one.message)] {
            reply.bulk(name.as_bytes());
            reply.bulk(text.as_bytes());
        }
        for (name, value) in [("cow_size", 0), ("remaining_keys", left as i64)] {
            reply.bulk(name.as_bytes());
            reply.int(value);
        }
    }
    Ok(Outcome::Done)
}
