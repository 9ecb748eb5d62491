//! The effects that a slot migration has yet to forward. A long transfer can collect more of them than fit in memory, so all
//! but a few chunks wait in the store. They count as orphans, which a sweep deletes once the backlog no longer holds it off.
//!
//! ```text
//! chunk:  (key length | key | command length | command in RESP)…
//! ```

use crate::keyspace::StoredValues;
use crate::memory::{leaving, push_sparing};
use crate::structures::parts::{Address, Hold, Node, StoredError, put_number, take_number};
use crate::structures::stream::StreamId;

/// The size of a chunk, in leaves.
const CHUNK_LEAVES: usize = 4;

/// Further chunks move to the store.
const RESIDENT_CHUNKS: usize = 4;

/// More than the two lengths of a record take.
const HEADER_BYTES: usize = 20;

/// Takes a key and a command on it.
type Visit<'v> = &'v mut dyn FnMut(&[u8], &[u8]);

enum Chunk {
    Resident(Vec<u8>),
    Stored(Address, Hold),
}

impl Chunk {
    fn len(&self) -> usize {
        match self {
            Chunk::Resident(bytes) => bytes.len(),
            Chunk::Stored(address, _) => address.length as usize,
        }
    }

    fn heap_bytes(&self) -> usize {
        match self {
            Chunk::Resident(bytes) => bytes.capacity(),
            Chunk::Stored(..) => 0,
        }
    }
}

/// A queue of commands, each with its key. A chunk stays until the batch that has it is confirmed.
#[derive(Default)]
pub(super) struct Backlog {
    chunks: Vec<Chunk>,
    /// The number of chunks that are in the last batch.
    sent: usize,
    unsent_bytes: u64,
    resident_bytes: usize,
}

fn chunk_bytes(stored: &StoredValues) -> usize {
    CHUNK_LEAVES * stored.part_sizes().leaf_bytes()
}

fn take_word<'b>(bytes: &mut &'b [u8]) -> Option<&'b [u8]> {
    let length = take_number(bytes)?;
    let (word, rest) = bytes.split_at_checked(usize::try_from(length).ok()?)?;
    *bytes = rest;
    Some(word)
}

fn visit_records(mut bytes: &[u8], visit: Visit) -> Result<(), StoredError> {
    while !bytes.is_empty() {
        let key = take_word(&mut bytes).ok_or(StoredError::Corrupt)?;
        visit(key, take_word(&mut bytes).ok_or(StoredError::Corrupt)?);
    }
    Ok(())
}

impl Backlog {
    /// The size of the chunks that no batch has.
    pub(super) fn unsent_bytes(&self) -> u64 {
        self.unsent_bytes
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.resident_bytes + self.chunks.capacity() * size_of::<Chunk>()
    }

    /// Adds a command. Returns `None` if there is no memory for it.
    pub(super) fn push(&mut self, key: &[u8], command: &[u8], stored: &StoredValues) -> Option<()> {
        let size = HEADER_BYTES + key.len() + command.len();
        let has_room =
            |chunk: &Chunk| matches!(chunk, Chunk::Resident(bytes) if bytes.capacity() - bytes.len() >= size);
        if !self.chunks[self.sent..].last().is_some_and(has_room) {
            let capacity = size.max(chunk_bytes(stored));
            let mut bytes = Vec::new();
            leaving(capacity, || bytes.try_reserve_exact(capacity).ok())?;
            push_sparing(&mut self.chunks, Chunk::Resident(bytes))?;
            self.resident_bytes += self.chunks.last()?.heap_bytes();
        }
        let Chunk::Resident(bytes) = self.chunks.last_mut()? else { return None };
        let before = bytes.len();
        for word in [key, command] {
            put_number(bytes, word.len() as u64);
            bytes.extend_from_slice(word);
        }
        self.unsent_bytes += (bytes.len() - before) as u64;
        Some(())
    }

    /// Moves the newest complete chunks to the store while too many are resident. After an error, the rest stay resident.
    pub(super) fn move_out(&mut self, stored: &mut StoredValues) -> Result<(), StoredError> {
        let Some(store) = stored.part_store().cloned() else { return Ok(()) };
        let chunk_bytes = chunk_bytes(stored);
        let is_open = self.chunks.last().is_some_and(|chunk| chunk.len() < chunk_bytes);
        for chunk in self.chunks[self.sent..].iter_mut().rev().skip(is_open.into()) {
            let Chunk::Resident(bytes) = chunk else { break };
            if self.resident_bytes <= RESIDENT_CHUNKS * chunk_bytes {
                break;
            }
            self.resident_bytes -= bytes.capacity();
            let node = Node::Plain(std::mem::take(bytes).into());
            let id = stored.next_id();
            let written = store.write(id, &[(StreamId::MIN, &node)]).inspect_err(|_| stored.delete_now(id));
            if let Node::Plain(contents) = node {
                *bytes = contents.into();
            }
            let length = written.inspect_err(|_| self.resident_bytes += bytes.capacity())?;
            stored.update(|ledger| ledger.orphaned += u64::from(length));
            self.unsent_bytes = self.unsent_bytes - chunk.len() as u64 + u64::from(length);
            *chunk = Chunk::Stored(Address { id, length, height: 0 }, store.hold());
        }
        Ok(())
    }

    /// The size of the next chunk to send, if there is one.
    pub(super) fn next_len(&self) -> Option<usize> {
        self.chunks.get(self.sent).map(Chunk::len)
    }

    /// Visits the commands of that chunk, which then counts as sent.
    pub(super) fn send_next(&mut self, stored: &StoredValues, visit: Visit) -> Result<(), StoredError> {
        let Some(chunk) = self.chunks.get(self.sent) else { return Ok(()) };
        match chunk {
            Chunk::Resident(bytes) => visit_records(bytes, visit)?,
            Chunk::Stored(address, _hold) => {
                match &stored.part_store().ok_or(StoredError::Corrupt)?.read(*address)?[..] {
                    [(_, Node::Plain(bytes))] => visit_records(bytes, visit)?,
                    _ => return Err(StoredError::Corrupt),
                }
            }
        }
        self.unsent_bytes -= chunk.len() as u64;
        self.sent += 1;
        Ok(())
    }

    /// Drops the chunks of the last batch if it has arrived. Otherwise they are sent again.
    pub(super) fn end_batch(&mut self, has_arrived: bool) {
        let sent = ..std::mem::take(&mut self.sent);
        if has_arrived {
            self.resident_bytes -= self.chunks.drain(sent).map(|chunk| chunk.heap_bytes()).sum::<usize>();
        } else {
            self.unsent_bytes += self.chunks[sent].iter().map(|chunk| chunk.len() as u64).sum::<u64>();
        }
    }
}
