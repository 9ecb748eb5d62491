//! Encodes effects (the commands that replay each write) as the replication stream: RESP commands, with a SELECT when
//! the database changes, and MULTI and EXEC around a unit (an atomic group of effects) that has several commands.

use crate::keyspace::{EffectReader, Words};
use crate::memory::{buffer_growth, grow_buffer};
use crate::resp::{Reply, lost, lost_bytes};

const MULTI: &[u8] = b"*1\r\n$5\r\nMULTI\r\n";
const EXEC: &[u8] = b"*1\r\n$4\r\nEXEC\r\n";

/// An allowance for the bytes that SELECT, MULTI, EXEC and the array header add to a command.
const FRAMING_BYTES: usize = 96;

/// Buffers the part of the stream that has been written but not sent yet.
#[derive(Default)]
pub(in crate::engine) struct StreamWriter {
    bytes: Vec<u8>,
    /// The start of the open unit in `bytes`, and its number of commands.
    open: Option<(usize, usize)>,
    /// The database that the stream has selected. `None` after a snapshot.
    db: Option<usize>,
    /// Bytes are missing for lack of memory, so no replica may receive these or later ones.
    pub(super) is_incomplete: bool,
}

/// Appends a command as RESP.
pub(super) fn command<'a>(out: &mut Vec<u8>, words: impl ExactSizeIterator<Item = &'a [u8]>) {
    let mut reply = Reply::new(out, false);
    reply.array(words.len());
    words.for_each(|word| reply.bulk(word));
}

impl StreamWriter {
    /// The number of unsent bytes, including those of an open unit.
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Reserves space for `bytes` of effects and their framing. Returns false if memory is short.
    pub(super) fn reserve(&mut self, bytes: usize) -> bool {
        grow_buffer(&mut self.bytes, bytes.saturating_add(FRAMING_BYTES))
    }

    /// Frees the space that [`StreamWriter::reserve`] has reserved.
    pub(super) fn release_room(&mut self) {
        self.bytes.shrink_to_fit();
    }

    /// The allocation that [`StreamWriter::reserve`] would make, or 0.
    pub(super) fn growth(&self, bytes: usize) -> usize {
        buffer_growth(&self.bytes, bytes.saturating_add(FRAMING_BYTES))
    }

    pub(super) fn capacity(&self) -> usize {
        self.bytes.capacity()
    }

    /// Forces a SELECT before the next effect.
    pub(super) fn forget_database(&mut self) {
        self.db = None;
    }

    /// The database that the stream has selected.
    pub(super) fn database(&self) -> Option<usize> {
        self.db
    }

    /// Writes a command that needs no SELECT. It becomes part of the open unit, if there is one.
    pub(super) fn write_command(&mut self, words: &[&[u8]]) {
        self.count();
        self.append(|out| command(out, words.iter().copied()));
    }

    /// Runs `write`, which appends through a [`Reply`], and records whether that left anything out.
    fn append(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let before = lost_bytes();
        write(&mut self.bytes);
        self.is_incomplete |= lost_bytes() != before;
        if before == 0 {
            // The client's reply has lost nothing, so the shared count of lost bytes is reset.
            lost();
        }
    }

    /// Counts a command of the open unit. At the second one, inserts MULTI at the start of the unit.
    fn count(&mut self) {
        if let Some((start, count)) = &mut self.open {
            *count += 1;
            if *count == 2 {
                let start = *start;
                self.append(|out| Reply::new(out, false).raw(MULTI));
                if !self.is_incomplete {
                    self.bytes[start..].rotate_right(MULTI.len());
                }
            }
        }
    }

    /// Bytes of the units that are complete.
    pub(super) fn complete_len(&self) -> usize {
        self.open.map_or(self.bytes.len(), |(start, _)| start)
    }

    /// Passes all complete units to `take`, and removes them from the buffer.
    pub(super) fn take_complete(&mut self, take: impl FnOnce(&[u8])) {
        let end = self.complete_len();
        if end == 0 {
            return;
        }
        take(&self.bytes[..end]);
        self.bytes.drain(..end);
        if let Some((start, _)) = &mut self.open {
            *start = 0;
        }
        if self.bytes.is_empty() && self.bytes.capacity() > crate::memory::RESERVE {
            self.bytes = Vec::new();
        }
    }
}

impl EffectReader for StreamWriter {
    fn begin(&mut self, _first: u64, _time: i64) {
        self.open.get_or_insert((self.bytes.len(), 0));
    }

    fn effect(&mut self, db: usize, words: Words) {
        self.count();
        if self.db.replace(db) != Some(db) {
            self.append(|out| command(out, [b"SELECT", db.to_string().as_bytes()].into_iter()));
        }
        let count = words.len();
        self.append(|out| command(out, (0..count).map(|at| words.at(at))));
    }

    fn end(&mut self) {
        if self.open.take().is_some_and(|(_, count)| count > 1) {
            self.append(|out| Reply::new(out, false).raw(EXEC));
        }
    }
}

impl crate::memory::Relocate for StreamWriter {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(writer: &mut StreamWriter) -> String {
        let mut text = String::new();
        writer.take_complete(|bytes| text = String::from_utf8_lossy(bytes).into_owned());
        text.split("\r\n").filter(|word| !word.starts_with(['*', '$'])).collect::<Vec<_>>().join(" ")
    }

    fn effect(writer: &mut StreamWriter, db: usize, words: &str) {
        let argv: Vec<Box<[u8]>> = words.split(' ').map(|word| word.as_bytes().into()).collect();
        writer.effect(db, Words::Made(&argv));
    }

    #[test]
    fn units_are_sent_complete_with_multi_only_around_several_commands() {
        let mut writer = StreamWriter::default();
        writer.begin(1, 0);
        effect(&mut writer, 0, "SET a 1");
        writer.end();
        writer.begin(2, 0);
        effect(&mut writer, 2, "SET b 1");
        assert_eq!(text(&mut writer), "SELECT 0 SET a 1 ");
        effect(&mut writer, 2, "SET c 1");
        writer.write_command(&[b"PUBLISH", b"d", b"e"]);
        assert_eq!(text(&mut writer), "");
        writer.end();
        assert_eq!(text(&mut writer), "MULTI SELECT 2 SET b 1 SET c 1 PUBLISH d e EXEC ");
        writer.write_command(&[b"PING"]);
        assert_eq!(text(&mut writer), "PING ");
    }

    #[test]
    fn bytes_that_do_not_fit_make_the_stream_incomplete() {
        let mut writer = StreamWriter::default();
        writer.write_command(&[b"PING"]);
        assert!(!writer.is_incomplete);
        writer.append(|out| assert!(Reply::new(out, false).reserve(usize::MAX).is_err()));
        assert!(writer.is_incomplete);
        assert!(!lost(), "the client's reply is not affected");
    }

    #[test]
    fn reserve_prevents_later_allocation() {
        let mut writer = StreamWriter::default();
        assert!(writer.reserve(100_000));
        let room = writer.bytes.capacity();
        writer.begin(1, 0);
        for _ in 0..2 {
            effect(&mut writer, 12, &format!("SET a {}", "x".repeat(49_900)));
        }
        writer.end();
        assert_eq!(writer.bytes.capacity(), room, "nothing more was allocated");
        assert!(!writer.reserve(isize::MAX as usize));
    }
}
