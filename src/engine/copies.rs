//! For a host that answers reads out of copies of what it read before: when it may, and what it owes the engine for it.
//!
//! A copy is good for a session while three things stand still: the version of the key ([`Keyspace::version`]), what
//! stands between the session and its commands ([`Sessions::epoch`]), and the second, in which a read after the first one
//! changes nothing about the key. Its expiry the host must know.
//!
//! [`Sessions::epoch`]: super::Sessions::epoch
//! [`Keyspace::version`]: crate::keyspace::Keyspace::version

use super::{Engine, Metrics, SessionId, Sessions, Table};
use crate::keyspace::Keyspace;
use crate::resp::Args;

impl Metrics {
    /// Counts `reads` GETs of a session that the host answered from copies.
    pub fn count_copied(
        &mut self,
        keyspace: &mut Keyspace,
        sessions: &mut Sessions,
        table: &Table,
        id: SessionId,
        reads: u32,
    ) {
        let Some(get) = table.find_name(b"get") else { return };
        let Some(session) = sessions.get_mut(id) else { return };
        session.commands += reads as u64;
        session.last_command = get.spec.name;
        keyspace.stats.hits += reads as u64;
        self.count_calls(get, reads as u64);
    }
}

impl Engine {
    /// [`Engine::call`] of a command whose index in the table is known; its name stands among `args` all the same.
    #[inline]
    pub fn call_known(&mut self, id: SessionId, index: usize, args: Args, out: &mut Vec<u8>) {
        match (self.table.get(index), self.sessions.get(id)) {
            (Some(command), Some(session)) if self.is_exempt(session, &command, args) && !session.holds_input() => {
                self.run_plain(id, command, args, out);
                self.finish();
            }
            _ => self.call(id, args, out),
        }
    }
}
