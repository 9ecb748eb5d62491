//! Lets a replica follow a cluster master of Redis 8 or Valkey, which add commands about hash slots to the replication
//! stream.
//!
//! TRIMSLOTS and CLUSTER FLUSHSLOT delete all keys of some slots, which is done in batches here. CLUSTER SETSLOT and
//! CLUSTER SYNCSLOTS are ignored.

use crate::bytes::crc16::SLOTS;
use crate::bytes::number::parse_i64;
use crate::bytes::{SlotSet, key_slot};
use crate::engine::Engine;
use crate::keyspace::SEGMENTS;
use crate::memory::is_room_for;
use crate::resp::{Args, Fault};

/// How many keys are deleted between two checks of memory.
const BATCH: usize = 1024;

/// The most bytes that recording a deletion takes, apart from copies of the key.
const DELETION_BYTES: usize = 192;

/// Reads the slot number at `at`.
fn slot(args: Args, at: usize) -> Result<u16, Fault> {
    let slot = args.get(at).and_then(parse_i64).and_then(|slot| u16::try_from(slot).ok());
    slot.filter(|&slot| slot < SLOTS).ok_or(Fault::Text("ERR Invalid or out of range slot"))
}

/// Reads the pairs of a first and a last slot between two argument positions.
fn ranges(args: Args, from: usize, to: usize) -> Result<SlotSet, Fault> {
    let mut slots = SlotSet::default();
    for at in (from..to).step_by(2) {
        (slot(args, at)?..=slot(args, at + 1)?).for_each(|slot| slots.set(slot, true));
    }
    Ok(slots)
}

/// Parses a command about slots, and returns the slots that it deletes, if any. Returns `None` for any other command.
pub(super) fn parse_slot_command(args: Args) -> Option<Result<Option<SlotSet>, Fault>> {
    let is_cluster = |subcommand| args.is(0, "cluster") && args.is(1, subcommand);
    let slots = if args.is(0, "trimslots") {
        // TRIMSLOTS RANGES count first last [first last ...]
        ranges(args, 3, args.len())
    } else if is_cluster("flushslot") {
        slot(args, 2).map(|slot| SlotSet::from_iter([(slot, slot)]))
    } else if is_cluster("setslot") || is_cluster("syncslots") {
        // These describe a migration in progress. Its outcome arrives on the cluster bus.
        return Some(Ok(None));
    } else {
        return None;
    };
    Some(slots.map(Some))
}

impl Engine {
    pub(super) fn delete_slots(&mut self, slots: &SlotSet) -> Result<(), Fault> {
        self.load_chunks_of_slots(slots)?;
        for segment in (0..SEGMENTS).filter(|&segment| slots.has_some(segment, SEGMENTS)) {
            loop {
                self.load_to_delete(segment, slots)?;
                let entries = self.keyspace.database(0).segment(segment);
                let batch = entries.filter(|entry| slots.has(key_slot(entry.key()))).take(BATCH);
                let (count, bytes) = batch.fold((0, 0), |(count, bytes), entry| (count + 1, bytes + entry.key().len()));
                if count == 0 {
                    break;
                }
                let need = 3 * bytes + count * DELETION_BYTES;
                if !self.persist.is_room_in_log(bytes + 16 * count) || !is_room_for(need) && !self.make_piece(need) {
                    return Err(Fault::NO_MEMORY);
                }
                self.keyspace.delete_without_events(segment, slots, count);
                self.settle_changes();
            }
        }
        Ok(())
    }
}
