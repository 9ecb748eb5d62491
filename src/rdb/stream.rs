//! Encodes and decodes streams. The format has five revisions, v1 to v5: the types `STREAM_LISTPACKS` to
//! `STREAM_LISTPACKS_5`.
//!
//! ```text
//! count | (id, listpack)×          nodes; the id is a string of sixteen bytes, big-endian
//! length | last ms | last seq
//! first ms | first seq | deleted ms | deleted seq | added                   since v2
//! count | group×
//! duration | size | count | producer× | added | duplicates                  since v4
//! group:    name | last ms | last seq | entries read, since v2
//!           count | (id 16 bytes, time i64 LE, count)×                      pending entries
//!           count | consumer×
//!           count | (id 16 bytes)×                                          released by XNACK, since v5
//! consumer: name | seen i64 LE | active i64 LE, since v3 | count | (id 16 bytes)×
//! producer: name | count | (idempotency ID, ms, seq)×
//! ```
//!
//! In a snapshot or a stored root, a node can be the reference to a part. Its ID then has a seventeenth byte.

use super::damage::{Damage, Kind};
use super::encode::{Encoded, Encoder, Part};
use super::read::{Read, Reader};
use super::types;
use super::write::PART;
use crate::bytes::number::I64_TEXT;
use crate::keyspace::Value;
use crate::structures::listpack::{Item, Listpack};
use crate::structures::parts::{self, Node, PartStore, PieceRef};
use crate::structures::stream::{
    ConsumerId, Group, HUGE_NODE, Idempotency, Log, Order, Record, Retention, Stream, StreamId,
};

/// The stages of encoding. Those from `GROUP` to `RELEASED` repeat for each consumer group.
const NODE_COUNT: u8 = 0;
const NODES: u8 = 1;
const GROUP: u8 = 2;
const DELIVERIES: u8 = 3;
const CONSUMER: u8 = 4;
const CONSUMER_IDS: u8 = 5;
const RELEASED: u8 = 6;
const PRODUCER: u8 = 7;

/// The oldest type that can hold a stream. O(groups).
pub(super) fn kind_of(stream: &Stream, keeps_active_times: bool) -> u8 {
    let has_active_time = |group: &Group| group.consumers().any(|consumer| consumer.active != consumer.seen);
    if stream.is_extended && stream.groups.iter().any(|group| group.released() > 0) {
        types::STREAM_LISTPACKS_5
    } else if stream.idempotency.as_ref().is_some_and(|idempotency| !idempotency.is_default()) {
        types::STREAM_LISTPACKS_4
    } else if keeps_active_times && stream.groups.iter().any(has_active_time) {
        types::STREAM_LISTPACKS_3
    } else {
        types::STREAM_LISTPACKS_2
    }
}

impl Encoder<'_> {
    /// Writes the type that [`kind_of`] names. v2 omits when consumers were last active.
    pub(super) fn stream(&mut self, stream: &Stream) -> parts::Read<Encoded> {
        if let Err(paused) = self.stream_nodes(&stream.log)? {
            return Ok(Err(paused));
        }
        Ok(self.after_nodes(stream))
    }

    /// Trimming by ID can leave a node with only deleted entries, which Redis 8.8 refuses to load, so those are omitted.
    fn stream_nodes(&mut self, log: &Log) -> parts::Read<Encoded> {
        let is_live = |(_, node): &PieceRef| node.count(parts::Kind::Stream) > 0;
        let reads_parts = log.has_parts() && !self.writer.keeps_parts;
        let mut encoded = Ok(());
        if self.progress.stage == NODE_COUNT {
            let count = if reads_parts {
                log.count_nodes(true)?
            } else {
                log.pieces_from(StreamId::MIN).filter(is_live).count() as u64
            };
            encoded = self.stage(NODE_COUNT, &[Part::Length(count)]);
        }
        if self.progress.stage != NODES {
            return Ok(encoded);
        }
        if !reads_parts {
            return Ok(log.pieces_from(self.progress.id).filter(is_live).try_for_each(|piece| self.stream_node(piece)));
        }
        let write = |encoder: &mut Encoder, piece: PieceRef| encoder.stream_node(piece);
        if let Err(paused) = self.resume_long_node(write) {
            return Ok(Err(paused));
        }
        let from = self.progress.id;
        log.visit_nodes(from..=StreamId::MAX, Order::OldestFirst, &mut |piece| {
            if piece.0 >= from && is_live(&piece) {
                encoded = self.node_of_part(piece, write);
            }
            encoded.is_ok()
        })?;
        Ok(encoded)
    }

    fn stream_node(&mut self, (base, node): PieceRef) -> Encoded {
        self.progress.id = base;
        match node {
            Node::Pack(pack) => self.unit(&[Part::Text(Item::Bytes(&base.to_key())), Part::Pack(pack)])?,
            Node::Part(part) => {
                let key = [&base.to_key()[..], &[PART as u8]].concat();
                self.unit(&[Part::Text(Item::Bytes(&key)), Part::Text(Item::Bytes(&part.encode()))])?;
            }
            Node::Plain(_) => {}
        }
        self.progress.id = base.next().unwrap_or(base);
        Ok(())
    }

    fn after_nodes(&mut self, stream: &Stream) -> Encoded {
        let (log, kind) = (&stream.log, kind_of(stream, self.writer.keeps_active_times));
        if self.progress.stage == NODES {
            let (last, first, deleted, groups) = (log.last, log.first(), log.max_deleted, stream.groups.len() as u64);
            let counters =
                [log.len(), last.ms, last.seq, first.ms, first.seq, deleted.ms, deleted.seq, log.added, groups];
            self.end_stage(&counters.map(Part::Length), GROUP);
        }
        for group in stream.groups.iter().skip(self.progress.group) {
            self.group(group, kind)?;
            (self.progress.stage, self.progress.index) = (GROUP, 0);
            self.progress.group += 1;
        }
        if kind > types::STREAM_LISTPACKS_3 {
            self.idempotency(stream.idempotency.as_deref().unwrap_or(&Idempotency::new(Retention::DEFAULT)))?;
        }
        Ok(())
    }

    fn idempotency(&mut self, state: &Idempotency) -> Encoded {
        if self.progress.stage < PRODUCER {
            let Retention { duration, size } = state.retention();
            self.end_stage(&[duration.into(), size.into(), state.producer_count() as u64].map(Part::Length), PRODUCER);
        }
        for (position, producer) in state.producers_from(self.progress.id) {
            self.progress.id = position;
            let records = producer.records();
            self.stage(PRODUCER, &[Part::Text(Item::Bytes(producer.name())), Part::Length(records.len() as u64)])?;
            for (name, id) in records.range(self.progress.index..) {
                self.unit(&[Part::Text(Item::Bytes(name)), Part::Length(id.ms), Part::Length(id.seq)])?;
                self.progress.index += 1;
            }
            (self.progress.stage, self.progress.index) = (PRODUCER, 0);
        }
        self.end_stage(&[state.added, state.duplicates].map(Part::Length), PRODUCER);
        Ok(())
    }

    fn group(&mut self, group: &Group, kind: u8) -> Encoded {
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
            let active = consumer.active.to_le_bytes();
            let active = Part::Raw(if kind == types::STREAM_LISTPACKS_2 { &[] } else { &active });
            self.stage(
                CONSUMER,
                &[Part::Text(name), Part::Raw(&seen), active, Part::Length(consumer.pending() as u64)],
            )?;
            debug_assert_eq!(self.progress.stage, CONSUMER_IDS);
            for id in consumer.pending_from(self.progress.id) {
                self.progress.id = id;
                self.unit(&[Part::Raw(&id.to_key())])?;
            }
            self.end_stage(&[], CONSUMER);
            self.progress.index += 1;
        }
        if kind == types::STREAM_LISTPACKS_5 {
            if self.progress.stage != RELEASED {
                self.end_stage(&[Part::Length(group.released() as u64)], RELEASED);
            }
            for (position, id, _) in group.released_from(self.progress.id) {
                self.progress.id = position;
                self.unit(&[Part::Raw(&id.to_key())])?;
            }
            self.end_stage(&[], GROUP);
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
    pub(super) stream: Stream,
    /// Items left in each list, or `None` before its count has been read.
    nodes: Option<u64>,
    groups: Option<u64>,
    consumers: Option<u64>,
    deliveries: u64,
    consumer_ids: u64,
    producers: Option<u64>,
    records: u64,
    producer: Box<[u8]>,
    has_queue: bool,
    /// The current group and consumer. The released IDs are read like those of a consumer that is `None`.
    group: Option<Box<[u8]>>,
    consumer: Option<ConsumerId>,
    /// The count of the current group's released IDs has yet to be read.
    has_released: bool,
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
    pub(super) fn step(&mut self, reader: &mut Reader, store: Option<&PartStore>) -> Read<Option<Value>> {
        let is_valid = match (self.nodes, self.groups) {
            (None, _) => {
                self.nodes = Some(reader.length()?);
                true
            }
            (Some(left @ 1..), _) => {
                let is_valid = self.node(reader, store)?;
                self.nodes = Some(left - 1);
                is_valid
            }
            (_, None) => self.counters(reader)?,
            (_, Some(0)) if self.group.is_none() => {
                if self.kind < types::STREAM_LISTPACKS_4 {
                    return Ok(Some(Value::Stream(Box::new(std::mem::take(&mut self.stream)))));
                }
                self.idempotency(reader)?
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
        if is_valid { Ok(None) } else { Err(Damage::new(self.start, Kind::Nested("stream"))) }
    }

    /// Reads an item of the idempotency state. After the last one, decoding continues as for v3.
    fn idempotency(&mut self, reader: &mut Reader) -> Read<bool> {
        let (Some(state), Some(producers)) = (&mut self.stream.idempotency, self.producers) else {
            let (duration, size) = (reader.length()?, reader.length()?);
            self.producers = Some(reader.length()?);
            let retention = Retention { duration: duration as u32, size: size as u32 };
            self.stream.idempotency = Some(Box::new(Idempotency::new(retention)));
            let max = Retention::MAX;
            return Ok((1..=max.duration.into()).contains(&duration) && (1..=max.size.into()).contains(&size));
        };
        if self.records > 0 {
            let (name, id) = (reader.element()?.into_boxed(), read_id(reader)?);
            // A producer's queue is allocated once, with its first record.
            let queue = if self.has_queue { 0 } else { self.records.min(state.retention().size.into()) as usize };
            reader.index_bytes = state.producer_count();
            reader.reserve(self.producer.len() + name.len() + 256 + queue * size_of::<Record>())?;
            (self.records, self.has_queue) = (self.records - 1, true);
            let is_valid = !name.is_empty() && !self.producer.is_empty() && id != StreamId::MIN;
            let is_new = state.get_live(&self.producer, &name, i64::MIN).is_none();
            state.insert(&self.producer, &name, id);
            if queue > 1 {
                state.reserve(&self.producer, queue - 1);
            }
            return Ok(is_valid && is_new);
        }
        if producers > 0 {
            (self.producer, self.records) = (reader.element()?.into_boxed(), reader.length()?);
            (self.producers, self.has_queue) = (Some(producers - 1), false);
            return Ok(true);
        }
        (state.added, state.duplicates) = (reader.length()?, reader.length()?);
        self.stream.idempotency.take_if(|state| state.is_default() && state.added == 0);
        self.stream.is_extended |= self.stream.idempotency.is_some();
        self.kind = types::STREAM_LISTPACKS_3;
        Ok(true)
    }

    fn node(&mut self, reader: &mut Reader, store: Option<&PartStore>) -> Read<bool> {
        reader.index_bytes = self.stream.log.node_count();
        let (name, mut digits) = (reader.string()?, [0; I64_TEXT]);
        let Some((&key, suffix)) = name.bytes(&mut digits).split_first_chunk() else { return Ok(false) };
        if !suffix.is_empty() {
            let Some(store) = store.filter(|_| suffix == [PART as u8]) else { return Ok(false) };
            let part = super::decode::read_part(reader, store, &[parts::Kind::Stream])?;
            return Ok(self.stream.log.push_part(StreamId::from_key(key), part));
        }
        let (at, text, mut buffer) = (reader.position(), reader.string()?, [0; I64_TEXT]);
        let bytes = text.bytes(&mut buffer);
        reader.reserve(Listpack::max_heap_bytes(bytes.len()))?;
        let pack = if bytes.len() > HUGE_NODE {
            Listpack::from_bytes_with_backlens(bytes)
        } else {
            Listpack::from_bytes(bytes)
        };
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
        if self.consumer_ids > 0 {
            let id = StreamId::from_key(reader.fixed()?);
            reader.reserve(0)?;
            (self.consumer_ids, self.unassigned) = (self.consumer_ids - 1, self.unassigned.wrapping_sub(1));
            return Ok(group.assign(id, self.consumer));
        }
        match self.consumers {
            None => {
                (self.consumers, self.has_released) = (Some(reader.length()?), self.kind == types::STREAM_LISTPACKS_5)
            }
            Some(0) if self.has_released => {
                (self.consumer_ids, self.consumer, self.has_released) = (reader.length()?, None, false);
                self.stream.is_extended |= self.consumer_ids > 0;
            }
            Some(0) => {
                self.group = None;
                return Ok(self.unassigned == 0);
            }
            Some(left) => {
                let (name, seen) = (reader.element()?, read_time(reader)?);
                // Revisions before v3 record only when a consumer was last seen.
                let active = if self.kind >= types::STREAM_LISTPACKS_3 { read_time(reader)? } else { seen };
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
