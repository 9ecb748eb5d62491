//! Ends a slot migration and replies to the client that requested it.

use super::Stage;
use crate::engine::cluster::IS_HERE;
use crate::engine::{Engine, SessionId};
use crate::resp::Fault;

impl Engine {
    /// Ends a move, and fails the command that requested it if that is still waiting.
    pub(in crate::engine::cluster) fn end_move(&mut self, at: usize, stage: Stage, message: &str) {
        let asker = self.cluster.stop_move(&mut self.keyspace, &mut self.sessions, &self.config, at, stage, message);
        if let Some(asker) = asker.filter(|&asker| self.sessions.waits_for_link(asker)) {
            let fault = Fault::made(format!("ERR {message}"));
            self.unblock_with(asker.session, |reply| reply.error(&fault));
        }
    }

    /// The other side of a move is gone.
    pub(in crate::engine) fn lose_move(&mut self, id: SessionId) {
        let Some(at) = self.cluster.moves.iter().position(|one| IS_HERE && one.link == Some(id)) else {
            return;
        };
        let one = &mut self.cluster.moves[at];
        one.link = None;
        match one.stage {
            Stage::Committing => one.updated = self.keyspace.now(),
            Stage::Connecting => self.end_move(at, Stage::Failed, "The target cannot be reached"),
            _ => self.end_move(at, Stage::Failed, "The connection to the other node was lost"),
        }
    }
}
