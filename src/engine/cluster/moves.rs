//! Atomic slot migration (CLUSTER MIGRATESLOTS), called a *move* here. Whole slot ranges change owner at once, so
//! multi-key commands keep working and clients never get an ASK redirection.
//!
//! ```text
//! source                                       target
//! [AUTH]  SYNCSLOTS BEGIN name source slots ─> +OK       only Cachelet supports this command
//! SYNCSLOTS KEYS name batch                 ─> +OK       see export.rs; one batch in flight, while clients write
//! …  few keys are left: commands on these slots wait
//! SYNCSLOTS KEYS name batch                 ─> +OK
//! SYNCSLOTS COMMIT name epoch               ─> :epoch    has claimed the slots in a newer epoch and saved that: final
//! gives up the slots, redirects waiting commands, deletes the keys
//! ```
//!
//! If the reply to COMMIT is lost, the source cannot know who owns the slots. Commands therefore keep waiting while it
//! sends `SYNCSLOTS STATE name` on a new link. That query aborts an uncommitted move, so a late COMMIT has no effect.
//! If the target has failed and none of its replicas has taken over the slots, the source reclaims them in a newer
//! epoch.

mod commands;
mod ending;

pub(super) use commands::{cancelslotmigrations, getslotmigrations, migrateslots};

use super::ClusterNode;
use super::migrate::write_command;
use super::{DISABLED, require, require_mut};
use crate::bytes::SlotSet;
use crate::bytes::number::parse_i64;
use crate::cluster::{ME, NodeId, flag};
use crate::commands::{Handled, Outcome};
use crate::engine::clients::session::{ClientRef, Purpose};
use crate::engine::{Call, Config, Engine, Metrics, Replication, SessionId, Sessions};
use crate::keyspace::Keyspace;
use crate::resp::{Fault, ReplyScanner, lost};

/// The approximate size of a batch in bytes.
const BATCH: usize = 1 << 20;

/// Commands on the slots are paused once no more than this many keys remain.
const MAX_KEYS_AT_HOLD: usize = 100;

/// After this many batches without progress, commands are paused anyway, because clients write faster than keys are
/// sent.
const MAX_STALLED_BATCHES: u32 = 50;

/// Milliseconds for which paused commands wait for a silent target. They then resume, and the move tries again later.
/// This is also the timeout for starting and committing a move.
const HOLD_TIMEOUT_MS: i64 = 5000;

/// Milliseconds between two queries for the outcome of a commit.
const QUERY_INTERVAL_MS: i64 = 500;

/// Finished moves are forgotten, oldest first, while there are more moves than this.
const MAX_KEPT_MOVES: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::engine) enum Stage {
    Connecting,
    Copying,
    Holding,
    Committing,
    Receiving,
    Done,
    Failed,
    Cancelled,
}

impl Stage {
    /// The state in CLUSTER GETSLOTMIGRATIONS. The names are Valkey's.
    fn name(self) -> &'static str {
        match self {
            Stage::Connecting => "connecting",
            Stage::Copying => "snapshotting",
            Stage::Holding => "failover-paused",
            Stage::Committing => "failover-granted",
            Stage::Receiving => "receiving-snapshot",
            Stage::Done => "success",
            Stage::Failed => "failed",
            Stage::Cancelled => "cancelled",
        }
    }

    fn is_over(self) -> bool {
        matches!(self, Stage::Done | Stage::Failed | Stage::Cancelled)
    }
}

/// A slot migration, on the source or on the target.
pub(super) struct Move {
    name: NodeId,
    is_export: bool,
    slots: SlotSet,
    source: NodeId,
    target: NodeId,
    stage: Stage,
    message: String,
    /// When the move began, when its stage last changed, and when the other node last sent a message. Milliseconds
    /// since 1970.
    created: i64,
    updated: i64,
    heard: i64,
    /// The session that is connected to the other node.
    link: Option<SessionId>,
    /// The ID of the export or import.
    transfer: u32,
    /// The number of acknowledged batches, the lowest and the latest count of remaining keys, and the batches since that
    /// low that have not reduced the count.
    arrived: u32,
    least: usize,
    latest: usize,
    stalled: u32,
    /// The next reply is the reply to AUTH.
    awaits_auth: bool,
    /// The client that requested it, until it has started.
    asker: Option<ClientRef>,
}

/// The meaning of a reply from the target.
enum Progress {
    /// Nothing needs to be done.
    None,
    /// The target is ready for a batch. The client, if any, is waiting to hear that its moves have begun.
    Ready(Option<ClientRef>),
    /// The target has taken the slots in this epoch.
    Committed(u64),
}

fn id_of(text: &[u8]) -> Option<NodeId> {
    text.try_into().ok()
}

const UNKNOWN: Fault = Fault::Text("ERR No such slot migration");
const UNCOMMITTED: Fault = Fault::Text("ERR This slot migration was not committed");

fn read_slots(text: &[u8]) -> Result<SlotSet, Fault> {
    let slots = std::str::from_utf8(text).ok().and_then(SlotSet::read).filter(|slots| !slots.is_empty());
    slots.ok_or(Fault::Text("ERR Invalid or out of range slot"))
}

/// CLUSTER SYNCSLOTS: the target's side of the protocol.
pub(super) fn syncslots(engine: &mut Engine, mut call: Call) -> Handled {
    require_mut(engine)?;
    let args = call.args;
    let name = args.get(3).and_then(id_of).ok_or(UNKNOWN)?;
    let found = engine.cluster.moves.iter().position(|one| !one.is_export && one.name == name);
    let own = found.filter(|&at| {
        let one = &engine.cluster.moves[at];
        one.stage == Stage::Receiving && one.link == Some(call.session)
    });
    match (args.len(), own) {
        (6, None) if args.is(2, "begin") && found.is_none() => {
            engine.cluster.begin_receiving(&engine.keyspace, &call, name)?
        }
        (5, Some(at)) if args.is(2, "keys") => {
            let now = engine.keyspace.now();
            let transfer = engine.cluster.moves[at].transfer;
            engine.cluster.moves[at].heard = now;
            if let Err(fault) = engine.import_keys(transfer, args.at(4)) {
                engine.end_move(at, Stage::Failed, &fault.text());
                return Err(fault);
            }
        }
        (5, Some(at)) if args.is(2, "commit") => {
            let above = parse_i64(args.at(4)).and_then(|epoch| u64::try_from(epoch).ok()).ok_or(Fault::NotInteger)?;
            let epoch = engine.commit_move(at, above)?;
            call.reply().int(epoch as i64);
            return Ok(Outcome::Done);
        }
        (6, _) if args.is(2, "state") => {
            // Answer from the slot map, which survives a restart of this node.
            let slots = read_slots(args.at(5))?;
            let cluster = require(engine)?;
            let is_of = |id: &[u8]| slots.iter().all(|slot| cluster.owner(slot).is_some_and(|node| node.id == id));
            if is_of(&cluster.me().id) {
                let epoch = cluster.me().epoch;
                call.reply().int(epoch as i64);
                return Ok(Outcome::Done);
            }
            if !is_of(args.at(4)) {
                // The source will learn the new owner from the bus.
                return Err(Fault::Text("ERR These slots have since moved to another node"));
            }
            if let Some(at) = found {
                engine.end_move(at, Stage::Failed, "The source requested the outcome before the commit");
            }
            return Err(UNCOMMITTED);
        }
        _ => return Err(UNKNOWN),
    }
    call.reply().ok();
    Ok(Outcome::Done)
}

impl ClusterNode {
    /// Whether a slot is part of an unfinished move, in either direction.
    pub(super) fn is_slot_moving(&self, slot: u16) -> bool {
        self.moves.iter().any(|one| !one.stage.is_over() && one.slots.has(slot))
    }

    fn begin_receiving(&mut self, keyspace: &Keyspace, call: &Call, name: NodeId) -> Result<(), Fault> {
        let slots = read_slots(call.args.at(5))?;
        let cluster = self.state.as_deref().ok_or(DISABLED)?;
        if cluster.me().is(flag::REPLICA) {
            return Err(Fault::Text("ERR Slot migration can only be used on primary nodes."));
        }
        let source = cluster.find(call.args.at(4)).filter(|node| node.key != ME);
        let source = source.ok_or_else(|| Fault::naming("ERR Unknown node name: ", call.args.at(4), ""))?;
        if let Some(slot) = slots.iter().find(|&slot| cluster.owner(slot).is_none_or(|owner| owner.key != source.key)) {
            return Err(Fault::made(format!("ERR The sender does not own slot {slot} according to this node")));
        }
        let is_busy = |one: &Move| !one.stage.is_over() && one.slots.meets(&slots);
        if cluster.is_moving() || self.moves.iter().any(is_busy) {
            return Err(Fault::Text("ERR Some of these slots are already being migrated"));
        }
        let (source, target, now) = (source.id, cluster.me().id, keyspace.now());
        let transfer = self.begin_import(keyspace, slots.clone())?;
        self.moves.push(Move {
            name,
            is_export: false,
            slots,
            source,
            target,
            stage: Stage::Receiving,
            message: String::new(),
            created: now,
            updated: now,
            heard: now,
            link: Some(call.session),
            transfer,
            arrived: 0,
            least: 0,
            latest: 0,
            stalled: 0,
            awaits_auth: false,
            asker: None,
        });
        Ok(())
    }

    /// Ends a move, on either side. Returns the client that requested it, if that has had no reply yet.
    fn stop_move(
        &mut self,
        keyspace: &mut Keyspace,
        sessions: &mut Sessions,
        config: &Config,
        at: usize,
        stage: Stage,
        message: &str,
    ) -> Option<ClientRef> {
        let now = keyspace.now();
        let one = &mut self.moves[at];
        if !super::IS_SUPPORTED || one.stage.is_over() {
            return None;
        }
        (one.stage, one.updated, one.message) = (stage, now, message.into());
        let (is_export, transfer, link, slots) = (one.is_export, one.transfer, one.link.take(), one.slots.clone());
        let (asker, name) = (one.asker.take(), String::from_utf8_lossy(&one.name).into_owned());
        config.log(2, format!("Slot migration {name}: {} {message}", stage.name()).trim_end().as_bytes());
        if is_export {
            self.end_export(keyspace, transfer);
            self.set_held(sessions, &slots, false);
            if let Some(id) = link {
                sessions.disconnect(id);
            }
        } else {
            self.end_import(transfer);
            if stage != Stage::Done {
                self.drop_foreign(&slots);
            }
        }
        // Moves that were requested together fail together.
        while let Some(other) = self.moves.iter().position(|one| asker.is_some() && one.asker == asker) {
            self.moves[other].asker = None;
            self.stop_move(
                keyspace,
                sessions,
                config,
                other,
                Stage::Cancelled,
                "Another migration started by the same command failed",
            );
        }
        asker
    }

    /// Cancels the moves of a client that has stopped waiting for them.
    pub(in crate::engine) fn cancel_moves_of(
        &mut self,
        keyspace: &mut Keyspace,
        sessions: &mut Sessions,
        config: &Config,
        asker: SessionId,
    ) {
        while let Some(at) = self.moves.iter().position(|one| one.asker.is_some_and(|client| client.session == asker)) {
            self.moves[at].asker = None;
            self.stop_move(keyspace, sessions, config, at, Stage::Cancelled, "The requesting client stopped waiting");
        }
    }

    /// Connects to the target, to begin the move or to query the outcome of its commit.
    fn connect_to_target(
        &mut self,
        sessions: &mut Sessions,
        metrics: &mut Metrics,
        replication: &Replication,
        at: usize,
        now: i64,
    ) -> Result<(), &'static str> {
        let (login, mut out) = (replication.login(), Vec::new());
        let one = &mut self.moves[at];
        let node = self.state.as_ref().and_then(|cluster| cluster.find(&one.target));
        let (host, port) =
            node.map(|node| (node.ip.clone(), node.port)).ok_or("The target is no longer in the cluster")?;
        one.awaits_auth = !login.is_empty();
        if one.awaits_auth {
            let words: Vec<&[u8]> = std::iter::once(&b"AUTH"[..]).chain(login.iter().map(|word| &**word)).collect();
            write_command(&mut out, &words);
        }
        let word: &[u8] = if one.stage == Stage::Committing { b"STATE" } else { b"BEGIN" };
        let slots = one.slots.to_string();
        write_command(&mut out, &[b"CLUSTER", b"SYNCSLOTS", word, &one.name, &one.source, slots.as_bytes()]);
        one.updated = now;
        let id = sessions.open_link(metrics, host, port, Purpose::Slots(ReplyScanner::default()), now);
        self.moves[at].link = Some(id);
        if let Some(session) = sessions.get_mut(id) {
            session.out = out;
        }
        Ok(())
    }

    fn send_to_target(&self, sessions: &mut Sessions, at: usize, words: &[&[u8]]) -> Result<(), String> {
        let one = &self.moves[at];
        let (Some(id), name) = (one.link, one.name) else { return Ok(()) };
        let words = [&[&b"CLUSTER"[..], b"SYNCSLOTS", words[0], &name], &words[1..]].concat();
        if let Some(session) = sessions.get_mut(id) {
            write_command(&mut session.out, &words);
        }
        if lost() {
            return Err("Not enough memory to send a batch of keys".into());
        }
        sessions.list(id);
        Ok(())
    }

    /// Takes one reply of the target. An error ends the move.
    fn handle_reply(
        &mut self,
        keyspace: &mut Keyspace,
        sessions: &mut Sessions,
        at: usize,
        reply: &[u8],
    ) -> Result<Progress, String> {
        let now = keyspace.now();
        let one = &mut self.moves[at];
        one.heard = now;
        let (stage, logged_in) = (one.stage, std::mem::take(&mut one.awaits_auth));
        if let Some(text) = reply.strip_prefix(b"-") {
            let text = String::from_utf8_lossy(text).into_owned();
            let is_definite = [UNKNOWN, UNCOMMITTED].iter().any(|fault| fault.text().ends_with(&text));
            if stage == Stage::Committing && !is_definite {
                // The outcome is still unknown: the target is loading its data, or its slot map is changing.
                let link = self.moves[at].link;
                link.into_iter().for_each(|id| sessions.disconnect(id));
                return Ok(Progress::None);
            }
            return Err(match stage {
                Stage::Connecting if text.contains("unknown subcommand") => {
                    "The target is not a Cachelet node. Use redis-cli --cluster reshard to migrate key by key".into()
                }
                _ if logged_in => format!("Failed to AUTH to target node: {text}"),
                _ => format!("The target replied: {text}"),
            });
        }
        if logged_in {
            return Ok(Progress::None);
        }
        match stage {
            Stage::Connecting => {
                let slots = self.moves[at].slots.clone();
                let Ok(transfer) = self.begin_export(keyspace, slots) else { return Ok(Progress::None) };
                let one = &mut self.moves[at];
                (one.transfer, one.stage, one.updated) = (transfer, Stage::Copying, now);
                // The client gets its reply when all of its moves have begun.
                let asker = one.asker.take().filter(|&asker| self.moves.iter().all(|one| one.asker != Some(asker)));
                Ok(Progress::Ready(asker))
            }
            Stage::Committing => {
                let epoch = reply.strip_prefix(b":").and_then(parse_i64).and_then(|epoch| u64::try_from(epoch).ok());
                epoch.map(Progress::Committed).ok_or_else(|| "Unexpected reply from the target".into())
            }
            _ => {
                self.moves[at].arrived += 1;
                Ok(Progress::Ready(None))
            }
        }
    }

    /// How a move ends after a change of the slot map, or `None` if it is not affected.
    pub(super) fn review_move(&self, at: usize) -> Option<(Stage, &'static str)> {
        let one = &self.moves[at];
        let cluster = self.state.as_deref().filter(|_| !one.stage.is_over())?;
        let is_owner = |id| one.slots.iter().all(|slot| cluster.owner(slot).is_some_and(|node| node.id == id));
        if is_owner(one.source) {
            None
        } else if one.stage == Stage::Committing && is_owner(one.target) {
            Some((Stage::Done, ""))
        } else {
            Some((Stage::Failed, "The slots have another owner now"))
        }
    }
}

impl Engine {
    /// Processes the replies from the target of a move.
    pub(in crate::engine) fn receive_from_new_owner(&mut self, id: SessionId) {
        if !super::IS_SUPPORTED {
            return;
        }
        while let Some(session) = self.sessions.get_mut(id).filter(|session| !session.killed) {
            let Some(link) = session.link.as_mut() else { return };
            let Purpose::Slots(ending) = &mut link.purpose else { return };
            let length = match ending.find(&session.pending) {
                Ok(Some(length)) => length,
                Ok(None) => return,
                Err(_) => return self.kill(id),
            };
            *ending = ReplyScanner::default();
            let reply: Vec<u8> = session.pending.drain(..length).collect();
            let Some(at) = self.cluster.moves.iter().position(|one| one.link == Some(id)) else {
                return self.kill(id);
            };
            let result =
                match self.cluster.handle_reply(&mut self.keyspace, &mut self.sessions, at, reply.trim_ascii_end()) {
                    Ok(Progress::None) => Ok(()),
                    Ok(Progress::Ready(asker)) => {
                        if let Some(asker) = asker.filter(|&asker| self.sessions.waits_for_link(asker)) {
                            self.unblock_with(asker.session, |reply| reply.ok());
                        }
                        self.send_batch(at)
                    }
                    Ok(Progress::Committed(epoch)) => {
                        let one = &self.cluster.moves[at];
                        let (target, slots) = (one.target, one.slots.clone());
                        self.inform_cluster();
                        if let Some(cluster) = &mut self.cluster.state {
                            cluster.lose_slots(&target, epoch, &slots);
                        }
                        self.settle_cluster();
                        self.end_move(at, Stage::Done, "");
                        Ok(())
                    }
                    Err(reason) => Err(reason),
                };
            if let Err(reason) = result {
                self.end_move(at, Stage::Failed, &reason);
            }
        }
    }

    /// Sends the next batch, or asks the target to take over if nothing is left. An error ends the move.
    fn send_batch(&mut self, at: usize) -> Result<(), String> {
        loop {
            let one = &self.cluster.moves[at];
            let (transfer, arrived, stage) = (one.transfer, one.arrived, one.stage);
            let left = self.cluster.left_to_export(&self.keyspace, &self.scripts, transfer);
            let one = &mut self.cluster.moves[at];
            one.stalled = if left < one.least { 0 } else { one.stalled + u32::from(left >= one.latest) };
            one.latest = left;
            one.least = one.least.min(left);
            // Only the first batch shows whether the few keys are large.
            if stage == Stage::Copying && (left <= MAX_KEYS_AT_HOLD && arrived > 0 || one.stalled > MAX_STALLED_BATCHES)
            {
                (one.stage, one.updated) = (Stage::Holding, self.keyspace.now());
                let slots = one.slots.clone();
                self.cluster.set_held(&mut self.sessions, &slots, true);
            }
            let mut batch = Vec::new();
            if let Err(fault) = self.export_keys(transfer, arrived, BATCH, &mut batch) {
                return Err(fault.text().into());
            }
            if !batch.is_empty() {
                return self.cluster.send_to_target(&mut self.sessions, at, &[b"KEYS", &batch]);
            }
            // An empty batch need not be sent.
            self.cluster.moves[at].arrived += 1;
            if self.scripts.is_running() {
                return Ok(());
            }
            if self.cluster.left_to_export(&self.keyspace, &self.scripts, transfer) == 0
                && self.cluster.moves[at].stage == Stage::Holding
            {
                break;
            }
        }
        let epoch = self.cluster.state.as_ref().map_or(0, |cluster| cluster.epoch()).to_string();
        let one = &mut self.cluster.moves[at];
        (one.stage, one.updated) = (Stage::Committing, self.keyspace.now());
        self.cluster.send_to_target(&mut self.sessions, at, &[b"COMMIT", epoch.as_bytes()])
    }

    pub(in crate::engine) fn tick_moves(&mut self) {
        if self.cluster.moves.is_empty() || !super::IS_SUPPORTED {
            return;
        }
        let (now, timeout) = (self.keyspace.now(), self.replication.settings.timeout * 1000);
        for at in 0..self.cluster.moves.len() {
            let one = &self.cluster.moves[at];
            let is_silent = now - one.heard > timeout;
            match one.stage {
                Stage::Connecting | Stage::Copying | Stage::Receiving if is_silent => {
                    self.end_move(at, Stage::Failed, "The other node timed out");
                }
                Stage::Holding if now - one.updated.max(one.heard) > HOLD_TIMEOUT_MS => {
                    let slots = one.slots.clone();
                    let one = &mut self.cluster.moves[at];
                    (one.stage, one.updated, one.least, one.stalled) = (Stage::Copying, now, usize::MAX, 0);
                    self.cluster.set_held(&mut self.sessions, &slots, false);
                }
                Stage::Committing => match one.link {
                    None if now - one.updated >= QUERY_INTERVAL_MS => self.ask_for_outcome(at),
                    Some(id) if now - one.heard.max(one.updated) > HOLD_TIMEOUT_MS => self.kill(id),
                    _ => {}
                },
                _ => {}
            }
        }
        while self.cluster.moves.len() > MAX_KEPT_MOVES {
            let Some(oldest) = self.cluster.moves.iter().position(|one| one.stage.is_over()) else { break };
            self.cluster.moves.remove(oldest);
        }
    }

    /// Queries the target after the reply to COMMIT was lost, or reclaims the slots if the target has failed.
    fn ask_for_outcome(&mut self, at: usize) {
        let target = self.cluster.moves[at].target;
        let Some(cluster) = &mut self.cluster.state else { return };
        // The target's replicas have had time to take over its slots, including these.
        if cluster.has_failed_permanently(&target) {
            cluster.reclaim();
            self.settle_cluster();
            return self.end_move(at, Stage::Failed, "The target failed, so the slots remain on this node");
        }
        if let Err(reason) = self.cluster.connect_to_target(
            &mut self.sessions,
            &mut self.metrics,
            &self.replication,
            at,
            self.keyspace.now(),
        ) {
            self.end_move(at, Stage::Failed, reason);
        }
    }

    /// Claims the slots of a move in an epoch greater than `above`, the source's. Returns the new epoch.
    fn commit_move(&mut self, at: usize, above: u64) -> Result<u64, Fault> {
        let one = &self.cluster.moves[at];
        let (source, slots, transfer) = (one.source, one.slots.clone(), one.transfer);
        if self.keyspace.now() - one.heard > HOLD_TIMEOUT_MS {
            // This node has stalled, so the source may have reclaimed the slots.
            self.end_move(at, Stage::Failed, "The commit request arrived too late");
            return Err(UNCOMMITTED);
        }
        // An empty batch checks that no flush has deleted the imported keys.
        if let Err(fault) = self.import_keys(transfer, b"") {
            self.end_move(at, Stage::Failed, &fault.text());
            return Err(fault);
        }
        self.end_move(at, Stage::Done, "");
        self.inform_cluster();
        let cluster = require_mut(self)?;
        cluster.win_slots(&slots, above);
        let epoch = cluster.me().epoch;
        cluster.take_unsaved();
        if !self.cluster.save(&self.config) {
            let cluster = require_mut(self)?;
            cluster.return_slots(&slots, &source);
            self.cluster.moves[at].stage = Stage::Failed;
            self.cluster.drop_foreign(&slots);
            return Err(Fault::Text("ERR error saving the cluster node config"));
        }
        self.settle_cluster();
        Ok(epoch)
    }
}

#[cfg(test)]
#[path = "moves_tests.rs"]
mod tests;
