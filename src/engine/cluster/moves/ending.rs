//! Ends a slot migration (a "move"), for example because the connection to the other node has closed. A client that
//! still waits for the move gets an error.
//!
//! Losing the connection does not end a move that has sent COMMIT, because the target may already own the slots.
//! `moves.rs` then asks the target on a new connection.

use super::Stage;
use crate::engine::cluster::IS_SUPPORTED;
use crate::engine::{ClusterNode, Engine, SessionId};
use crate::resp::Fault;

impl ClusterNode {
    /// Records that a session has closed. If it was the link of a move that must now fail, returns the move and the reason.
    pub(in crate::engine) fn lose_move(&mut self, id: SessionId, now: i64) -> Option<(usize, Stage, &'static str)> {
        let at = self.moves.iter().position(|one| IS_SUPPORTED && one.link == Some(id))?;
        let one = &mut self.moves[at];
        one.link = None;
        match one.stage {
            Stage::Committing => {
                one.updated = now;
                None
            }
            Stage::Connecting => Some((at, Stage::Failed, "The target cannot be reached")),
            _ => Some((at, Stage::Failed, "The connection to the other node was lost")),
        }
    }
}

impl Engine {
    /// Ends a move, and fails the command that requested it if that is still waiting.
    pub(in crate::engine) fn end_move(&mut self, at: usize, stage: Stage, message: &str) {
        let asker = self.cluster.stop_move(&mut self.keyspace, &mut self.sessions, &self.config, at, stage, message);
        if let Some(asker) = asker.filter(|&asker| self.sessions.waits_for_link(asker)) {
            let fault = Fault::made(format!("ERR {message}"));
            self.unblock_with(asker.session, |reply| reply.error(&fault));
        }
    }
}
