//! Gives the host the commands that recreate a large key, a few at a time, so that `cachelet import` can send a value
//! that is too large for one RESTORE. They are the commands that slot migration sends: see [`KeyCursor`].

use super::migrate::write_command;
use crate::keyspace::{KeyCursor, Keyspace};
use crate::resp::Fault;

/// The position in the commands of one key, which must not change until they have all been written.
#[derive(Default)]
pub struct Rebuild(Option<Box<KeyCursor>>);

impl Rebuild {
    /// Appends about `limit` more bytes of commands to an empty buffer. Appending nothing means that the key is complete,
    /// missing or too small to be split. The next call then starts a new key, as it does after an error.
    pub fn write(
        &mut self,
        keyspace: &Keyspace,
        db: usize,
        key: &[u8],
        limit: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), Fault> {
        let cursor = self.0.take();
        let Some(entry) = (super::IS_SUPPORTED && db < keyspace.databases()).then(|| keyspace.find(db, key)).flatten()
        else {
            return Ok(());
        };
        let Some(mut cursor) = cursor.or_else(|| KeyCursor::begin(entry).map(Box::new)) else { return Ok(()) };
        while out.len() < limit {
            let Some(commands) = cursor.next(entry).map_err(|error| error.for_key(key))? else { break };
            for words in commands {
                write_command(out, &words.iter().map(|word| &**word).collect::<Vec<_>>());
            }
        }
        self.0 = (!out.is_empty()).then_some(cursor);
        Ok(())
    }
}
