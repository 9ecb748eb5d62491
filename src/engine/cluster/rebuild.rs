//! Gives the host the commands that recreate a large key, a few at a time, so that `cachelet import` can send a value
//! that is too large for one RESTORE. They are the commands that slot migration sends: see `key_commands.rs`.

use super::key_commands::KeyCursor;
use super::migrate::write_command;
use crate::keyspace::Keyspace;

/// The position in the commands of one key, which must not change until they have all been written.
#[derive(Default)]
pub struct Rebuild(Option<Box<KeyCursor>>);

impl Rebuild {
    /// Appends about `limit` more bytes of commands to an empty buffer. Appending nothing means that the key is complete,
    /// missing or too small to be split. The next call then starts a new key.
    pub fn write(&mut self, keyspace: &Keyspace, db: usize, key: &[u8], limit: usize, out: &mut Vec<u8>) {
        let cursor = self.0.take();
        let Some(entry) = (super::IS_SUPPORTED && db < keyspace.databases()).then(|| keyspace.find(db, key)).flatten()
        else {
            return;
        };
        let Some(mut cursor) = cursor.or_else(|| KeyCursor::begin(entry).map(Box::new)) else { return };
        while let Some(commands) = (out.len() < limit).then(|| cursor.next(entry)).flatten() {
            for words in commands {
                write_command(out, &words.iter().map(|word| &**word).collect::<Vec<_>>());
            }
        }
        self.0 = (!out.is_empty()).then_some(cursor);
    }
}
