//! Serializes a collection, for a host that stores it or passes it to another shard.
//!
//! ```text
//! | version | flags | count | sample ratio | start | end | overhead | slot bitmap, if HAS_SLOTS | CPU | NET |
//! a metric: | all | selected | sampled | the sketch's total | number of entries | entries |
//! an entry: | id | slot | length | sum | the first min(length, 512) bytes of the name |
//! ```
//!
//! Each number is a little-endian u64.

use super::collection::{CPU, Collection, NET, Options, Totals};
use super::sketch::{Key, MAX_NAME_BYTES};
use crate::bytes::SlotSet;
use crate::bytes::crc16::SLOTS;
use crate::memory::room_for;

const VERSION: u64 = 1;

const HAS_CPU: u64 = 1;
const HAS_NET: u64 = 2;
const HAS_SLOTS: u64 = 4;
const IS_TIMED: u64 = 8;

#[inline(never)]
fn put(out: &mut Vec<u8>, numbers: &[u64]) {
    numbers.iter().for_each(|number| out.extend_from_slice(&number.to_le_bytes()));
}

#[inline(never)]
fn take(bytes: &mut &[u8], numbers: &mut [u64]) -> Option<()> {
    for number in numbers {
        let (first, rest) = bytes.split_first_chunk()?;
        (*number, *bytes) = (u64::from_le_bytes(*first), rest);
    }
    Some(())
}

impl Collection {
    /// Returns `None` if there is no memory for the result.
    pub(super) fn encode(&self) -> Option<Vec<u8>> {
        // No part is larger here than in memory.
        let mut out = room_for(self.heap_bytes())?;
        let Options { metrics, count, sample_ratio, ref slots, start, end, is_timed } = self.options;
        let flag = |is: bool, flag: u64| is as u64 * flag;
        let flags = flag(metrics[CPU], HAS_CPU)
            | flag(metrics[NET], HAS_NET)
            | flag(slots.is_some(), HAS_SLOTS)
            | flag(is_timed, IS_TIMED);
        put(&mut out, &[VERSION, flags, count as u64, sample_ratio, start as u64, end as u64, self.overhead]);
        if let Some(slots) = slots {
            out.extend_from_slice(&*slots.0);
        }
        for (totals, sketch) in self.totals.iter().zip(&self.sketches) {
            let (total, entries) = sketch.as_ref().map_or((0, 0), |sketch| (sketch.total, sketch.entries().count()));
            put(&mut out, &[totals.all, totals.selected, totals.sampled, total, entries as u64]);
            let Some(sketch) = sketch else { continue };
            for entry in sketch.entries() {
                put(&mut out, &[entry.key.id, entry.key.slot as u64, entry.key.length as u64, entry.sum]);
                out.extend_from_slice(&entry.key.name);
            }
        }
        Some(out)
    }

    /// Reads a collection into `own`, which gets its options if it is empty. Returns `None` if it is invalid, or if there is
    /// no memory for it.
    ///
    /// With `moved`, it comes from another shard, and only the keys of those slots are taken. A key keeps the larger of
    /// its two sums, so that a migration can be repeated or reversed.
    pub(super) fn decode_into(
        own: &mut Option<Box<Self>>,
        mut bytes: &[u8],
        moved: Option<&SlotSet>,
        seed: u64,
    ) -> Option<()> {
        let mut header = [0; 7];
        take(&mut bytes, &mut header)?;
        let [VERSION, flags, count @ 1..=super::MAX_COUNT, sample_ratio @ 1..=u64::MAX, start, end, overhead] = header
        else {
            return None;
        };
        let mut options = Options {
            metrics: [flags & HAS_CPU != 0, flags & HAS_NET != 0],
            count: count as usize,
            sample_ratio,
            slots: None,
            start: start as i64,
            end: end as i64,
            is_timed: flags & IS_TIMED != 0,
        };
        if flags & HAS_SLOTS != 0 {
            let (bitmap, rest) = bytes.split_first_chunk()?;
            (options.slots, bytes) = (Some(SlotSet(Box::new(*bitmap))), rest);
        }
        let own = match own {
            Some(own) => own,
            None => own.insert(Collection::new(options, seed)?),
        };
        for metric in [CPU, NET] {
            let mut numbers = [0; 5];
            take(&mut bytes, &mut numbers)?;
            let [all, selected, sampled, total, entries] = numbers;
            for _ in 0..entries {
                let mut numbers = [0; 4];
                take(&mut bytes, &mut numbers)?;
                let [id, slot, length, sum] = numbers;
                let (name, rest) = bytes.split_at_checked((length as usize).min(MAX_NAME_BYTES))?;
                bytes = rest;
                let key = Key { id, slot: slot as u16 % SLOTS, length: length as usize, name };
                let is_wanted = moved.is_none_or(|slots| slots.has(key.slot));
                if let Some(sketch) = own.sketches[metric].as_mut().filter(|_| is_wanted) {
                    sketch.add(key, sum.saturating_sub(sketch.sum_of(id)));
                }
            }
            if moved.is_none() {
                own.overhead = overhead;
                own.totals[metric] = Totals { all, selected, sampled };
                own.sketches[metric].iter_mut().for_each(|sketch| sketch.total = total);
            }
        }
        Some(())
    }
}
