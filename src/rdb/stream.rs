//! Streams.
//!
//! ```text
//! count | (id, listpack)×          nodes; the id as a string of sixteen bytes, high first
//! length | last ms | last seq
//! first ms | first seq | deleted ms | deleted seq | added                   from the second edition on
//! count | group×
//! group:    name | last ms | last seq | entries read, from the second edition on
//!           count | (id 16 bytes, time i64 LE, count)×                      what is pending
//!           count | consumer×
//! consumer: name | seen i64 LE | active i64 LE, in the third edition | count | (id 16 bytes)×
//! ```

use super::damage::{Damage, Kind};
use super::encode::{Encoded, Encoder, Part};
use super::read::{Read, Reader};
use super::types;
use crate::bytes::number::I64_TEXT;
use crate::keyspace::Value;
use crate::structures::listpack::{Item, Listpack};
use crate::structures::stream::{ConsumerId, Group, Stream, StreamId, HUGE_NODE};

/// The stages of encoding. Those from `GROUP` on repeat for each consumer group.
const NODE_COUNT: u8 = 0;
const NODES: u8 = 1;
const GROUP: u8 = 2;
const DELIVERIES: u8 = 3;
const CONSUMER: u8 = 4;
const CONSUMER_IDS: u8 = 5;

impl Encoder<'_> {
    /// Writes the second edition, which Redis 7.0 reads. It omits when consumers were last active.
    pub(super) fn stream(&mut self, stream: &Stream) -> Encoded {
        let log = &stream.log;
        self.stage(NODE_COUNT, &[Part::Length(log.node_count() as u64)])?;
        if self.progress.stage == NODES {
            for (id, pack) in log.nodes_from(self.progress.id) {
                self.progress.id = id;
                self.unit(&[Part::Text(Item::Bytes(&id.to_key())), Part::Pack(pack)])?;
            }
            let (last, first, deleted, groups) = (log.last, log.first(), log.max_deleted, stream.groups.len() as u64);
            let counters =
                [log.len(), last.ms, last.seq, first.ms, first.seq, deleted.ms, deleted.seq, log.added, groups];
            self.end_stage(&counters.map(Part::Length), GROUP);
        }
        for group in stream.groups.iter().skip(self.progress.group) {
            self.group(group)?;
            (self.progress.stage, self.progress.index) = (GROUP, 0);
            self.progress.group += 1;
        }
        Ok(())
    }

    fn group(&mut self, group: &Group) -> Encoded {
        let numbers = [group.last.ms, group.last.seq, group.entries_read.unwrap_or(-1) as u64, group.pending() as u64];
        let [ms, seq, read, pending] = numbers.map(Part::Length);
        self.stage(GROUP, &[Part::Text(Item::Bytes(group.name())), ms, seq, read, pending])?;
        if self.progress.stage == DELIVERIES {
            for (id, delivery) in group.pending_from(self.progress.id) {
                self.progress.id = id;
                let (time, count) = (delivery.time.to_le_bytes(), delivery.count as u64);
                self.unit(&[Part::Raw(&id.to_key()), Part::Raw(&time), Part::Length(count)])?;
            }
            self.end_stage(&[Part::Length(group.consumers().len() as u64)], CONSUMER);
        }
        for consumer in group.consumers().skip(self.progress.index) {
            let (name, seen) = (Item::Bytes(consumer.name()), consumer.seen.to_le_bytes());
            self.stage(CONSUMER, &[Part::Text(name), Part::Raw(&seen), Part::Length(consumer.pending() as u64)])?;
            debug_assert_eq!(self.progress.stage, CONSUMER_IDS);
            for id in consumer.pending_from(self.progress.id) {
                self.progress.id = id;
                self.unit(&[Part::Raw(&id.to_key())])?;
            }
            self.end_stage(&[], CONSUMER);
            self.progress.index += 1;
        }
        Ok(())
    }
}

/// A stream that is being decoded. Each step reads one item of the innermost list that has items left.
#[derive(Default)]
pub(super) struct StreamDecoder {
    kind: u8,
    /// The offsets of the stream and of the current group, for errors.
    start: u64,
    group_start: u64,
    stream: Stream,
    /// Items left in each list, or `None` before its count has been read.
    nodes: Option<u64>,
    groups: Option<u64>,
    consumers: Option<u64>,
    deliveries: u64,
    consumer_ids: u64,
    /// The current group and consumer.
    group: Option<Box<[u8]>>,
    consumer: Option<ConsumerId>,
    /// Deliveries of the current group that no consumer has claimed.
    unassigned: u64,
}

fn read_id(reader: &mut Reader) -> Read<StreamId> {
    Ok(StreamId::new(reader.length()?, reader.length()?))
}

fn read_time(reader: &mut Reader) -> Read<i64> {
    Ok(i64::from_le_bytes(reader.fixed()?))
}

impl StreamDecoder {
    pub(super) fn new(kind: u8, start: u64) -> Self {
        StreamDecoder { kind, start, ..StreamDecoder::default() }
    }

    /// Reads one item, and returns the stream after the last one.
    pub(super) fn step(&mut self, reader: &mut Reader) -> Read<Option<Value>> {
        let is_valid = match (self.nodes, self.groups) {
            (None, _) => {
                self.nodes = Some(reader.length()?);
                true
            }
            (Some(left @ 1..), _) => {
                let is_valid = self.node(reader)?;
                self.nodes = Some(left - 1);
                is_valid
            }
            (_, None) => self.counters(reader)?,
            (_, Some(0)) if self.group.is_none() => {
                return Ok(Some(Value::Stream(Box::new(std::mem::take(&mut self.stream)))));
            }
            (_, Some(left)) => {
                let is_valid =
                    if self.group.is_none() { self.begin_group(reader, left)? } else { self.in_group(reader)? };
                return if is_valid {
                    Ok(None)
                } else {
                    Err(Damage::new(self.group_start, Kind::Nested("consumer group")))
                };
            }
        };
        if is_valid {
            Ok(None)
        } else {
            Err(Damage::new(self.start, Kind::Nested("stream")))
        }
    }

    fn node(&mut self, reader: &mut Reader) -> Read<bool> {
        reader.index_bytes = self.stream.log.node_count();
        let Ok(key) = <[u8; 16]>::try_from(reader.string()?.bytes(&mut [0; I64_TEXT])) else { return Ok(false) };
        let (at, text, mut buffer) = (reader.position(), reader.element()?, [0; I64_TEXT]);
        let bytes = text.bytes(&mut buffer);
        let pack =
            if bytes.len() > HUGE_NODE { Listpack::laced_from_bytes(bytes) } else { Listpack::from_bytes(bytes) };
        let Some(pack) = pack else { return reader.damage_at(at, Kind::Nested("listpack")) };
        Ok(self.stream.log.push_node(StreamId::from_key(key), pack))
    }

    fn counters(&mut self, reader: &mut Reader) -> Read<bool> {
        let (len, last) = (reader.length()?, read_id(reader)?);
        let (mut max_deleted, mut added) = (StreamId::MIN, len);
        if self.kind != types::STREAM_LISTPACKS {
            // The first entry's ID follows from the nodes.
            read_id(reader)?;
            (max_deleted, added) = (read_id(reader)?, reader.length()?);
        }
        self.groups = Some(reader.length()?);
        Ok(len == self.stream.log.len() && self.stream.log.restore_counters(last, max_deleted, added))
    }

    fn begin_group(&mut self, reader: &mut Reader, groups_left: u64) -> Read<bool> {
        self.group_start = reader.offset();
        reader.index_bytes = 2 * size_of::<Group>() * self.stream.groups.len();
        let (name, last) = (reader.element()?.into_boxed(), read_id(reader)?);
        let entries_read = match self.kind {
            types::STREAM_LISTPACKS => self.stream.log.position(last),
            _ => Some(reader.length()? as i64).filter(|read| *read != -1),
        };
        let deliveries = reader.length()?;
        reader.reserve(name.len())?;
        (self.deliveries, self.unassigned) = (deliveries, deliveries);
        (self.groups, self.consumers) = (Some(groups_left - 1), None);
        Ok(self.stream.groups.add(self.group.insert(name), last, entries_read).is_some())
    }

    fn in_group(&mut self, reader: &mut Reader) -> Read<bool> {
        let Some(group) = self.group.as_ref().and_then(|name| self.stream.groups.get_mut(name)) else {
            return Ok(false);
        };
        reader.index_bytes = group.pending() + 128 * group.consumers().len();
        if self.deliveries > 0 {
            let (id, time, count) = (StreamId::from_key(reader.fixed()?), read_time(reader)?, reader.length()?);
            reader.reserve(0)?;
            self.deliveries -= 1;
            return Ok(group.add_unassigned(id, time, count as i64));
        }
        if let Some(consumer) = self.consumer.filter(|_| self.consumer_ids > 0) {
            let id = StreamId::from_key(reader.fixed()?);
            reader.reserve(0)?;
            (self.consumer_ids, self.unassigned) = (self.consumer_ids - 1, self.unassigned.wrapping_sub(1));
            return Ok(group.assign(id, consumer));
        }
        match self.consumers {
            None => self.consumers = Some(reader.length()?),
            Some(0) => {
                self.group = None;
                return Ok(self.unassigned == 0);
            }
            Some(left) => {
                let (name, seen) = (reader.element()?, read_time(reader)?);
                // Older editions record only when a consumer was last seen.
                let active = if self.kind == types::STREAM_LISTPACKS_3 { read_time(reader)? } else { seen };
                (self.consumer_ids, self.consumers) = (reader.length()?, Some(left - 1));
                self.consumer = group.add_consumer(name.bytes(&mut [0; I64_TEXT]), seen);
                let Some(consumer) = self.consumer else { return Ok(false) };
                group.consumer_mut(consumer).active = active;
            }
        }
        Ok(true)
    }
}

#[cfg(test)]
#[path = "stream_tests.rs"]
pub(super) mod tests;
