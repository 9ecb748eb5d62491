//! Turns a key into the commands that recreate it on another node, for slot migration and `cachelet import`.
//!
//! A small key is one RESTORE. A large one is a DEL followed by ordinary commands of bounded size, such as RPUSH. The
//! target can therefore log and replicate each piece, and a partly imported key survives its restart.
//!
//! A stream also needs its consumer groups. Their pending entries (deliveries) are recreated with XCLAIM, which needs
//! the entry to exist, so deleted entries get temporary placeholders.

use super::record_commands::RecordCursor;
use crate::bytes::number::push_f64;
use crate::keyspace::{Entry, StrRef, ValueRef};
use crate::memory::{allocated, copy_sparing};
use crate::structures::dict::{Dict, Keyed, SEGMENT_ITEMS};
use crate::structures::hash::Hash;
use crate::structures::list::{End, List};
use crate::structures::listpack::Item;
use crate::structures::pair::Pair;
use crate::structures::parts::StoredError;
use crate::structures::set::Set;
use crate::structures::sorted_set::SortedSet;
use crate::structures::stream::{Entry as LogEntry, Fields, Group, Log, Order, Stream, StreamId};
use std::borrow::Cow;

/// Values that take more memory than this are split.
const LARGE_KEY: usize = 20 << 10;

/// A command ends once its elements have this many bytes.
const PIECE: usize = 16 << 10;

/// The bytes that an argument is counted as, in addition to its length.
const ARGUMENT: usize = 64;

/// Placeholders are trimmed after each window of this many deliveries of the stream's largest group.
const WINDOW: usize = 4096;

pub(super) type Words<'e> = Vec<Cow<'e, [u8]>>;

/// The next command, if the stage has one.
type NextCommand<'e> = Result<Option<Words<'e>>, StoredError>;

/// The one or two arguments for an element of a collection.
type Element<'e> = (Cow<'e, [u8]>, Option<Cow<'e, [u8]>>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The idempotency state of a stream.
    Records,
    Elements,
    FieldTtls,
    // The stages of a stream, after its entries.
    Groups,
    Consumers,
    Released,
    /// These two alternate, so that the target never holds all placeholders along with all deliveries.
    Window,
    Deliveries,
    Trim,
    Placeholders,
    Counters,
    GroupIds,
    Ttl,
    Done,
}

/// How much of a key has been sent. The key must not change in between.
#[derive(Clone, Copy)]
pub(super) struct KeyCursor {
    stage: Stage,
    /// The next element, as an index, a byte offset or a scan cursor.
    position: u64,
    /// The current consumer group, and the next stream ID. The ID is `None` after the greatest possible one.
    group: usize,
    id: Option<StreamId>,
    /// The IDs whose deliveries are being sent. The end is exclusive, and the last window has none.
    window: (StreamId, Option<StreamId>),
    records: RecordCursor,
    /// Estimates of the elements and bytes that remain.
    elements_left: usize,
    bytes_left: usize,
    #[cfg(feature = "json")]
    json: super::json_commands::JsonCursor,
}

fn word(item: Item<'_>) -> Cow<'_, [u8]> {
    match item {
        Item::Bytes(bytes) => bytes.into(),
        Item::Int(value) => number(value),
    }
}

fn number(value: impl ToString) -> Cow<'static, [u8]> {
    value.to_string().into_bytes().into()
}

fn id_word(id: StreamId) -> Cow<'static, [u8]> {
    format!("{}-{}", id.ms, id.seq).into_bytes().into()
}

fn text(word: &str) -> Cow<'_, [u8]> {
    word.as_bytes().into()
}

/// Without `fields`, the entry is a placeholder.
fn xadd<'e>(key: Cow<'e, [u8]>, id: StreamId, fields: Option<Fields<'e>>) -> Words<'e> {
    let mut words = vec![text("XADD"), key, id_word(id)];
    match fields {
        Some(fields) => words.extend(fields.flat_map(|(name, value)| [word(name), word(value)])),
        None => words.extend([text(""), text("")]),
    }
    words
}

/// Copies a word that was read from a part, which may leave the cache.
fn copy(word: Cow<[u8]>) -> Result<Cow<'static, [u8]>, StoredError> {
    match word {
        Cow::Borrowed(bytes) => copy_sparing(bytes).map(Cow::from).ok_or(StoredError::NoMemory(4 * bytes.len())),
        Cow::Owned(bytes) => Ok(bytes.into()),
    }
}

/// The XADD commands for the entries from an ID on, as long as they pass a test.
fn xadds<'e>(
    key: &'e [u8],
    log: &'e Log,
    from: StreamId,
    is_wanted: &mut dyn FnMut(&LogEntry) -> bool,
) -> Result<Vec<Words<'e>>, StoredError> {
    if !log.has_parts() {
        let entries = log.range(from, StreamId::MAX).take_while(|entry| is_wanted(entry));
        return Ok(entries.map(|entry| xadd(key.into(), entry.id, Some(entry.fields))).collect());
    }
    let mut commands = Vec::new();
    log.visit_while(from..=StreamId::MAX, Order::OldestFirst, &mut |entry| {
        let goes_on = is_wanted(&entry);
        if goes_on {
            commands.push(xadd(key.into(), entry.id, Some(entry.fields)).into_iter().map(copy).collect());
        }
        goes_on
    })?;
    commands.into_iter().collect()
}

/// Copies of the elements for one RPUSH, from an index on.
fn copy_elements(list: &List, index: usize) -> Result<Words<'static>, StoredError> {
    let mut elements = Vec::new();
    let mut size = 0;
    list.visit(index, End::Front, |item| {
        size += item.len() + ARGUMENT;
        elements.push(copy(word(item)));
        size < PIECE
    })?;
    elements.into_iter().collect()
}

/// Copies the scores and members of a set in parts for one command. They come in the order in which the target looks them up.
fn copy_members(set: &SortedSet, start: usize) -> Result<Vec<Element<'static>>, StoredError> {
    let mut members = Vec::new();
    let mut size = 0;
    let mut missed = None;
    set.visit_by_member(start, &mut |member, score| {
        let Some(name) = crate::memory::copy_sparing(member) else {
            missed = Some(member.len());
            return false;
        };
        let mut digits = Vec::new();
        push_f64(&mut digits, score);
        size += name.len() + digits.len() + ARGUMENT;
        members.push((digits.into(), Some(name.into())));
        size < PIECE
    })?;
    missed.map_or(Ok(members), |bytes| Err(StoredError::NoMemory(bytes)))
}

impl KeyCursor {
    /// The remaining work, as a number of small keys.
    pub(super) fn weight(&self) -> usize {
        self.elements_left.max(self.bytes_left >> 10)
    }

    /// Starts a large key, whose first command must directly follow a DEL. Returns `None` for a small key.
    pub(super) fn begin(entry: &Entry) -> Option<Self> {
        let in_parts = usize::try_from(entry.value().part_bytes()).unwrap_or(usize::MAX);
        let bytes_left = (entry.footprint(0) - allocated(entry.block_bytes())).saturating_add(in_parts);
        let is_blank = matches!(entry.value(), ValueRef::Stream(one) if one.log.is_empty() && one.groups.is_empty());
        let has_records = matches!(entry.value(), ValueRef::Stream(one) if one.idempotency.is_some());
        if bytes_left <= LARGE_KEY && in_parts == 0 || is_blank && !has_records {
            return None;
        }
        let elements_left = match entry.value() {
            ValueRef::Stream(stream) => {
                stream.log.len() as usize + 2 * stream.groups.iter().map(Group::pending).sum::<usize>()
            }
            value => value.len() * (1 + value.is_timed() as usize),
        };
        Some(KeyCursor {
            stage: if has_records { Stage::Records } else { Stage::Elements },
            records: RecordCursor::default(),
            position: 0,
            group: 0,
            id: Some(StreamId::MIN),
            window: (StreamId::MIN, None),
            elements_left,
            bytes_left,
            #[cfg(feature = "json")]
            json: super::json_commands::JsonCursor::START,
        })
    }

    fn enter(&mut self, stage: Stage) {
        (self.stage, self.position, self.group, self.id) = (stage, 0, 0, Some(StreamId::MIN));
    }

    /// The next commands, or `None` when the key is complete. After an error, the cursor has not moved.
    pub(super) fn next<'e>(&mut self, entry: &'e Entry) -> Result<Option<Vec<Words<'e>>>, StoredError> {
        let mut moved = *self;
        let Some(first) = moved.next_command(entry)? else { return Ok(None) };
        let mut commands = vec![first];
        if let (Stage::Elements, ValueRef::Stream(stream)) = (moved.stage, entry.value()) {
            commands.extend(moved.following_entries(entry.key(), stream)?);
        }
        *self = moved;
        Ok(Some(commands))
    }

    /// A stream's following entries, up to the next placeholder. Searching for each one separately is slow.
    fn following_entries<'e>(&mut self, key: &'e [u8], stream: &'e Stream) -> Result<Vec<Words<'e>>, StoredError> {
        let Some(from) = self.id else { return Ok(Vec::new()) };
        let mut size = 0;
        xadds(key, &stream.log, from, &mut |entry| {
            let lengths = entry.fields.clone().map(|(name, value)| name.len() + value.len());
            let (count, bytes) = lengths.fold((0, key.len()), |(count, bytes), length| (count + 1, bytes + length));
            size += bytes + (2 * count + 1) * ARGUMENT;
            if size > PIECE || self.next_pending(stream).is_some_and(|id| id < entry.id) {
                return false;
            }
            self.pass(entry.id);
            self.bytes_left = self.bytes_left.saturating_sub(bytes);
            true
        })
    }

    /// The XADD for a stream's next entry or placeholder.
    fn next_entry<'e>(&mut self, key: &'e [u8], stream: &'e Stream) -> NextCommand<'e> {
        let Some(from) = self.id else { return Ok(None) };
        let pending = self.next_pending(stream);
        let mut found = None;
        let mut commands = xadds(key, &stream.log, from, &mut |entry| {
            let is_next = found.is_none() && pending.is_none_or(|id| entry.id <= id);
            if is_next {
                found = Some(entry.id);
            }
            is_next
        })?;
        let Some(id) = found.or(pending) else { return Ok(None) };
        self.pass(id);
        Ok(commands.pop().or_else(|| Some(xadd(key.into(), id, None))))
    }

    /// The first ID from the cursor on that is pending in any group.
    fn next_pending(&self, stream: &Stream) -> Option<StreamId> {
        stream.groups.iter().filter_map(|group| Some(group.pending_from(self.id?).next()?.0)).min()
    }

    fn next_command<'e>(&mut self, entry: &'e Entry) -> NextCommand<'e> {
        let key = Cow::from(entry.key());
        loop {
            let words = match (self.stage, entry.value()) {
                (Stage::Done, _) => return Ok(None),
                (Stage::Ttl, _) => {
                    self.enter(Stage::Done);
                    entry.expire_at().map(|at| vec![text("PEXPIREAT"), key.clone(), number(at)])
                }
                (_, ValueRef::Stream(stream)) if cfg!(feature = "streams") => self.stream(entry.key(), stream)?,
                (_, ValueRef::List(list)) if list.has_parts() && self.position < list.len() as u64 => {
                    let mut elements = copy_elements(list, self.position as usize)?.into_iter().map(|one| (one, None));
                    self.fill(vec![text("RPUSH"), key.clone()], &mut elements)
                }
                (_, ValueRef::SortedSet(set)) if set.has_parts() && self.position < set.len() as u64 => self
                    .fill(vec![text("ZADD"), key.clone()], &mut copy_members(set, self.position as usize)?.into_iter()),
                #[cfg(feature = "json")]
                (_, ValueRef::Json(document)) => self.json.next(entry.key(), document.root()).or_else(|| {
                    self.enter(Stage::Ttl);
                    None
                }),
                (_, value) => self.elements(key.clone(), value),
            };
            if let Some(words) = words {
                self.bytes_left = self.bytes_left.saturating_sub(words.iter().map(|word| word.len()).sum());
                return Ok(Some(words));
            }
        }
    }

    fn elements<'e>(&mut self, key: Cow<'e, [u8]>, value: ValueRef<'e>) -> Option<Words<'e>> {
        let index = self.position as usize;
        match value {
            ValueRef::Str(StrRef::Bytes(bytes)) if index < bytes.len() => {
                // From the end, so that the target allocates the whole string once.
                let (start, end) = ((bytes.len() - index).saturating_sub(PIECE), bytes.len() - index);
                self.position += (end - start) as u64;
                Some(vec![text("SETRANGE"), key, number(start), bytes[start..end].into()])
            }
            ValueRef::List(list) if index < list.len() => self
                .fill(vec![text("RPUSH"), key], &mut list.iter_from(index, End::Front).map(|item| (word(item), None))),
            ValueRef::SortedSet(set) if index < set.len() => {
                let mut members = set.range(index, set.len(), false).map(|(member, score)| {
                    let mut digits = Vec::new();
                    push_f64(&mut digits, score);
                    (digits.into(), Some(word(member)))
                });
                self.fill(vec![text("ZADD"), key], &mut members)
            }
            ValueRef::Set(Set::Table(members)) => {
                let mut words = vec![text("SADD"), key];
                words.extend(self.scan(members, Stage::Ttl).into_iter().map(|member| member.key().into()));
                Some(words).filter(|words| words.len() > 2)
            }
            ValueRef::Set(set) if index < set.len() => {
                self.fill(vec![text("SADD"), key], &mut set.iter().skip(index).map(|member| (word(member), None)))
            }
            // TTLs follow all the fields, because a hash whose fields so far have expired would be deleted.
            ValueRef::Hash(hash) if self.stage == Stage::FieldTtls => self.field_ttl(key, hash),
            ValueRef::Hash(hash) => {
                let next = if hash.soonest().is_some() { Stage::FieldTtls } else { Stage::Ttl };
                let mut words = vec![text("HSET"), key];
                if let Some(fields) = hash.table() {
                    let fields = self.scan(fields, next).into_iter();
                    words.extend(fields.flat_map(|field| [field.key().into(), field.value().into()]));
                    return Some(words).filter(|words| words.len() > 2);
                }
                if index == hash.len() {
                    self.enter(next);
                    return None;
                }
                self.fill(
                    words,
                    &mut hash.all_entries().skip(index).map(|(name, value, _)| (word(name), Some(word(value)))),
                )
            }
            _ => {
                self.enter(Stage::Ttl);
                None
            }
        }
    }

    /// Adds elements of one or two arguments until the command is full.
    fn fill<'e>(&mut self, mut words: Words<'e>, elements: &mut dyn Iterator<Item = Element<'e>>) -> Option<Words<'e>> {
        let mut size = 0;
        while let Some((first, second)) = (size < PIECE).then(|| elements.next()).flatten() {
            size += first.len() + second.as_ref().map_or(0, |second| second.len()) + ARGUMENT;
            words.push(first);
            words.extend(second);
            self.position += 1;
            self.elements_left = self.elements_left.saturating_sub(1);
        }
        Some(words)
    }

    /// The next items of a hash table, up to the size of a command. Moves on to `next` after the last ones.
    fn scan<'e>(&mut self, dict: &'e Dict<Pair>, next: Stage) -> Vec<&'e Pair> {
        let mut count = SEGMENT_ITEMS;
        loop {
            let mut items = Vec::new();
            let cursor = dict.scan(self.position, count, &mut |item| items.push(item));
            let size: usize = items.iter().map(|item| item.key().len() + item.value().len()).sum();
            if size > 2 * PIECE && count > 1 {
                count = (items.len() / size.div_ceil(PIECE)).clamp(1, count / 2);
                continue;
            }
            self.position = cursor;
            self.elements_left = self.elements_left.saturating_sub(items.len());
            if cursor == 0 {
                self.enter(next);
            }
            return items;
        }
    }

    fn field_ttl<'e>(&mut self, key: Cow<'e, [u8]>, hash: &'e Hash) -> Option<Words<'e>> {
        let (at, fields): (i64, Words) = if let Some((position, fields)) = self.id.and_then(|id| hash.expiring_from(id))
        {
            self.pass(position);
            (position.ms as i64, fields.into_iter().map(Cow::from).collect())
        } else if let Some((name, _, at)) =
            hash.timed_listpack().and_then(|_| hash.all_entries().nth(self.position as usize))
        {
            self.position += 1;
            (at?, vec![word(name)])
        } else {
            self.enter(Stage::Ttl);
            return None;
        };
        let mut words = vec![text("HPEXPIREAT"), key, number(at), text("FIELDS"), number(fields.len())];
        words.extend(fields);
        Some(words)
    }

    /// XCLAIM needs an entry to exist, so pending entries that were deleted get placeholders until they are claimed.
    fn stream<'e>(&mut self, name: &'e [u8], stream: &'e Stream) -> NextCommand<'e> {
        let key = Cow::from(name);
        let log = &stream.log;
        Ok(match self.stage {
            Stage::Records => {
                let words = stream.idempotency.as_ref().and_then(|state| self.records.next(&key, state));
                if words.is_none() {
                    self.enter(Stage::Elements);
                }
                words
            }
            Stage::Elements => {
                let words = self.next_entry(name, stream)?;
                if words.is_none() {
                    self.enter(Stage::Groups);
                }
                words
            }
            Stage::Window => {
                self.enter(Stage::Deliveries);
                let finished = self.window.1;
                let start = finished.unwrap_or(StreamId::MIN);
                let largest = stream.groups.iter().max_by_key(|group| group.pending());
                let end = largest.and_then(|group| Some(group.pending_from(start).nth(WINDOW)?.0));
                self.window = (start, end.filter(|&end| log.is_empty() || end <= log.first()));
                finished.map(|limit| vec![text("XTRIM"), key, text("MINID"), id_word(limit)])
            }
            Stage::Trim => {
                self.enter(Stage::Placeholders);
                let [option, limit] =
                    if log.is_empty() { [text("MAXLEN"), text("0")] } else { [text("MINID"), id_word(log.first())] };
                Some(vec![text("XTRIM"), key, option, limit])
            }
            Stage::Counters => {
                self.enter(Stage::GroupIds);
                let (added, deleted) = (number(log.added), id_word(log.max_deleted));
                Some(vec![
                    text("XSETID"),
                    key,
                    id_word(log.last),
                    text("ENTRIESADDED"),
                    added,
                    text("MAXDELETEDID"),
                    deleted,
                ])
            }
            stage => {
                let Some(group) = stream.groups.iter().nth(self.group) else {
                    self.enter(match stage {
                        Stage::Groups => Stage::Consumers,
                        Stage::Consumers => Stage::Released,
                        Stage::Released => Stage::Window,
                        Stage::Deliveries if self.window.1.is_some() => Stage::Window,
                        Stage::Deliveries => Stage::Trim,
                        Stage::Placeholders => Stage::Counters,
                        _ => Stage::Ttl,
                    });
                    return Ok(None);
                };
                let words = match stage {
                    Stage::Placeholders => self.delete_placeholder(key, log, group)?,
                    _ => self.group(key, group),
                };
                if words.is_none() || matches!(stage, Stage::Groups | Stage::GroupIds) {
                    (self.group, self.position, self.id) = (self.group + 1, 0, Some(StreamId::MIN));
                }
                words
            }
        })
    }

    /// The XDEL for a group's next placeholder that has not been trimmed.
    fn delete_placeholder<'e>(&mut self, key: Cow<'e, [u8]>, log: &Log, group: &Group) -> NextCommand<'e> {
        let Some(from) = self.id.filter(|_| !log.is_empty()) else { return Ok(None) };
        for (id, _) in group.pending_from(from.max(log.first())) {
            if !log.contains(id, false)? {
                self.pass(id);
                return Ok(Some(vec![text("XDEL"), key, id_word(id)]));
            }
        }
        Ok(None)
    }

    /// The next command for a consumer group, or `None` if it has no more in this stage.
    fn group<'e>(&mut self, key: Cow<'e, [u8]>, group: &'e Group) -> Option<Words<'e>> {
        let name = Cow::from(group.name());
        Some(match self.stage {
            Stage::Groups => vec![text("XGROUP"), text("CREATE"), key, name, text("0"), text("MKSTREAM")],
            Stage::Consumers => {
                let consumer = group.consumer_at(self.position as usize)?;
                self.position += 1;
                vec![text("XGROUP"), text("CREATECONSUMER"), key, name, consumer.name().into()]
            }
            Stage::Deliveries => {
                let (start, end) = self.window;
                let pending = group.pending_from(self.id?.max(start));
                let mut in_window = pending.take_while(|&(id, _)| end.is_none_or(|end| id < end));
                let (id, delivery) = in_window.find(|(_, one)| one.consumer().is_some())?;
                self.pass(id);
                let consumer = group.owner(delivery).into();
                let mut words = vec![text("XCLAIM"), key, name, consumer, text("0"), id_word(id)];
                words.extend([text("TIME"), number(delivery.time), text("RETRYCOUNT"), number(delivery.count)]);
                words.extend([text("FORCE"), text("JUSTID")]);
                words
            }
            Stage::Released => {
                let (position, id, delivery) = group.released_from(self.id?).next()?;
                self.pass(position);
                let mut words = vec![text("XNACK"), key, name, text("FAIL"), text("IDS"), text("1"), id_word(id)];
                words.extend([text("RETRYCOUNT"), number(delivery.count), text("FORCE")]);
                words
            }
            _ => {
                let read = number(group.entries_read.unwrap_or(-1).max(-1));
                vec![text("XGROUP"), text("SETID"), key, name, id_word(group.last), text("ENTRIESREAD"), read]
            }
        })
    }

    fn pass(&mut self, id: StreamId) {
        (self.id, self.elements_left) = (id.next(), self.elements_left.saturating_sub(1));
    }
}
