//! The engine's side of the in-process client's two shortcuts: it counts the GETs that the host served from its read
//! cache, and runs commands that the host identifies by index, without a lookup or the admission checks that do not
//! apply.
//!
//! The host may serve a cached value (a "copy") while three things are unchanged: the key's version
//! ([`Keyspace::version`]), everything that could make the engine refuse the GET, such as ACLs and pauses
//! ([`Sessions::epoch`]), and the current second, within which a repeated read does not change the key's access time.
//! The host must check the expiration time itself. [`Engine::copies_for`] in `command/admission.rs` reports whether a session
//! may use the cache.
//!
//! [`Sessions::epoch`]: crate::engine::Sessions::epoch
//! [`Keyspace::version`]: crate::keyspace::Keyspace::version

use crate::engine::{Engine, Metrics, SessionId, Sessions, Table};
use crate::keyspace::Keyspace;
use crate::resp::Args;

impl Metrics {
    /// Counts `reads` GETs that the host served for a session from its read cache.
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
    /// Like [`Engine::call`], for a command whose index in the table is known. `args` must still include the name.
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
