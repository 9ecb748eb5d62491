//! Turns a stream into commands of bounded size. `structures::export` describes such cursors.
//!
//! A stream also needs its consumer groups. Their pending entries (deliveries) are recreated with XCLAIM, which needs
//! the entry to exist, so deleted entries get temporary placeholders.

mod records;

use super::{Entry, Fields, Group, Log, Order, Stream, StreamId};
use crate::structures::export::{ARGUMENT, Commands, PIECE, Word, Words, copy, number, text, word};
use crate::structures::parts::StoredError;
use records::RecordCursor;

/// Placeholders are trimmed after each window of this many deliveries of the stream's largest group.
const WINDOW: usize = 4096;

/// The next command, if the stage has one.
type NextCommand<'v> = Result<Option<Words<'v>>, StoredError>;

#[derive(Clone, Copy)]
enum Stage {
    /// The idempotency state.
    Records(RecordCursor),
    /// The entries, with placeholders among them.
    Entries,
    /// The same commands for each consumer group.
    Groups(Pass),
    /// This alternates with [`Pass::Deliveries`], so that the target never holds all placeholders along with all deliveries.
    Window,
    /// Removes the placeholders before the first entry.
    Trim,
    Counters,
    Done,
}

/// A pass over the consumer groups.
#[derive(Clone, Copy)]
enum Pass {
    Create,
    Consumers,
    Released,
    Deliveries,
    /// Deletes the placeholders between entries.
    Placeholders,
    LastIds,
}

/// How much of a stream has been exported.
#[derive(Clone, Copy)]
pub struct ExportCursor {
    stage: Stage,
    /// The indexes of the current group, and of its next consumer.
    group: usize,
    consumer: usize,
    /// The next ID of the stage or group, or `None` after the greatest possible one.
    id: Option<StreamId>,
    /// The IDs whose deliveries are being sent. The end is exclusive, and the last window has none.
    window: (StreamId, Option<StreamId>),
}

fn id_word(id: StreamId) -> Word<'static> {
    format!("{}-{}", id.ms, id.seq).into_bytes().into()
}

/// Without `fields`, the entry is a placeholder.
fn xadd<'v>(key: &'v [u8], id: StreamId, fields: Option<Fields<'v>>) -> Words<'v> {
    let mut words = vec![text("XADD"), key.into(), id_word(id)];
    match fields {
        Some(fields) => words.extend(fields.flat_map(|(name, value)| [word(name), word(value)])),
        None => words.extend([text(""), text("")]),
    }
    words
}

/// The XADD commands for the entries from an ID on, as long as they pass a test.
fn xadds<'v>(
    key: &'v [u8],
    log: &'v Log,
    from: StreamId,
    is_wanted: &mut dyn FnMut(&Entry) -> bool,
) -> Result<Vec<Words<'v>>, StoredError> {
    if !log.has_parts() {
        let entries = log.range(from, StreamId::MAX).take_while(|entry| is_wanted(entry));
        return Ok(entries.map(|entry| xadd(key, entry.id, Some(entry.fields))).collect());
    }
    let mut commands = Vec::new();
    log.visit_while(from..=StreamId::MAX, Order::OldestFirst, &mut |entry| {
        let goes_on = is_wanted(&entry);
        if goes_on {
            commands.push(xadd(key, entry.id, Some(entry.fields)).into_iter().map(copy).collect());
        }
        goes_on
    })?;
    commands.into_iter().collect()
}

/// The XTRIM that leaves nothing before the first entry.
fn trim<'v>(key: &'v [u8], log: &Log) -> Words<'v> {
    let [option, limit] =
        if log.is_empty() { [text("MAXLEN"), text("0")] } else { [text("MINID"), id_word(log.first())] };
    vec![text("XTRIM"), key.into(), option, limit]
}

fn set_counters<'v>(key: &'v [u8], log: &Log) -> Words<'v> {
    let mut words = vec![text("XSETID"), key.into(), id_word(log.last)];
    words.extend([text("ENTRIESADDED"), number(log.added), text("MAXDELETEDID"), id_word(log.max_deleted)]);
    words
}

impl ExportCursor {
    /// The cursor before the first command, or `None` if no command other than RESTORE creates this stream.
    pub fn begin(stream: &Stream) -> Option<Self> {
        let stage = match stream.idempotency {
            Some(_) => Stage::Records(RecordCursor::default()),
            None if stream.log.is_empty() && stream.groups.is_empty() => return None,
            None => Stage::Entries,
        };
        Some(ExportCursor { stage, group: 0, consumer: 0, id: Some(StreamId::MIN), window: (StreamId::MIN, None) })
    }

    /// About how many elements the export of a stream covers. A delivery may also need a placeholder.
    pub fn count_elements(stream: &Stream) -> usize {
        stream.log.len() as usize + 2 * stream.groups.iter().map(Group::pending).sum::<usize>()
    }

    /// Adds the next commands, unless the stream is complete.
    pub fn next<'v>(&mut self, key: &'v [u8], stream: &'v Stream, out: &mut Commands<'v>) -> Result<(), StoredError> {
        while !matches!(self.stage, Stage::Done) {
            let Some(words) = self.step(key, stream, out)? else { continue };
            out.push(words);
            if matches!(self.stage, Stage::Entries) {
                self.add_following_entries(key, stream, out)?;
            }
            break;
        }
        Ok(())
    }

    fn enter(&mut self, stage: Stage) {
        self.stage = stage;
        self.enter_group(0);
    }

    fn enter_group(&mut self, index: usize) {
        self.group = index;
        self.consumer = 0;
        self.id = Some(StreamId::MIN);
    }

    /// Moves past an entry or a delivery, and counts it.
    fn pass(&mut self, id: StreamId, out: &mut Commands) {
        self.id = id.next();
        out.elements += 1;
    }

    /// Returns the next command, or moves on to the next stage or group.
    fn step<'v>(&mut self, key: &'v [u8], stream: &'v Stream, out: &mut Commands) -> NextCommand<'v> {
        Ok(match &mut self.stage {
            Stage::Records(records) => {
                let words = stream.idempotency.as_ref().and_then(|state| records.next(key, state));
                if words.is_none() {
                    self.enter(Stage::Entries);
                }
                words
            }
            Stage::Entries => {
                let words = self.next_entry(key, stream, out)?;
                if words.is_none() {
                    self.enter(Stage::Groups(Pass::Create));
                }
                words
            }
            &mut Stage::Groups(pass) => {
                let Some(group) = stream.groups.iter().nth(self.group) else {
                    self.enter(self.stage_after(pass));
                    return Ok(None);
                };
                let words = self.next_for_group(pass, key, &stream.log, group, out)?;
                if words.is_none() || matches!(pass, Pass::Create | Pass::LastIds) {
                    self.enter_group(self.group + 1);
                }
                words
            }
            Stage::Window => {
                self.enter(Stage::Groups(Pass::Deliveries));
                self.next_window(key, stream)
            }
            Stage::Trim => {
                self.enter(Stage::Groups(Pass::Placeholders));
                Some(trim(key, &stream.log))
            }
            Stage::Counters => {
                self.enter(Stage::Groups(Pass::LastIds));
                Some(set_counters(key, &stream.log))
            }
            Stage::Done => None,
        })
    }

    fn stage_after(&self, pass: Pass) -> Stage {
        match pass {
            Pass::Create => Stage::Groups(Pass::Consumers),
            Pass::Consumers => Stage::Groups(Pass::Released),
            Pass::Released => Stage::Window,
            Pass::Deliveries if self.window.1.is_some() => Stage::Window,
            Pass::Deliveries => Stage::Trim,
            Pass::Placeholders => Stage::Counters,
            Pass::LastIds => Stage::Done,
        }
    }

    /// The XADD for the next entry or placeholder.
    fn next_entry<'v>(&mut self, key: &'v [u8], stream: &'v Stream, out: &mut Commands) -> NextCommand<'v> {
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
        self.pass(id, out);
        Ok(commands.pop().or_else(|| Some(xadd(key, id, None))))
    }

    /// Adds the following entries, up to the next placeholder. Searching for each one separately is slow.
    fn add_following_entries<'v>(
        &mut self,
        key: &'v [u8],
        stream: &'v Stream,
        out: &mut Commands<'v>,
    ) -> Result<(), StoredError> {
        let Some(from) = self.id else { return Ok(()) };
        let mut size = 0;
        let commands = xadds(key, &stream.log, from, &mut |entry| {
            let lengths = entry.fields.clone().map(|(name, value)| name.len() + value.len());
            let (count, bytes) = lengths.fold((0, key.len()), |(count, bytes), length| (count + 1, bytes + length));
            size += bytes + (2 * count + 1) * ARGUMENT;
            if size > PIECE || self.next_pending(stream).is_some_and(|id| id < entry.id) {
                return false;
            }
            self.pass(entry.id, out);
            out.bytes += bytes;
            true
        })?;
        out.list.extend(commands);
        Ok(())
    }

    /// The first ID from the cursor on that is pending in any group.
    fn next_pending(&self, stream: &Stream) -> Option<StreamId> {
        stream.groups.iter().filter_map(|group| Some(group.pending_from(self.id?).next()?.0)).min()
    }

    /// Chooses the next window of deliveries, and returns the XTRIM for the placeholders of the previous one.
    fn next_window<'v>(&mut self, key: &'v [u8], stream: &Stream) -> Option<Words<'v>> {
        let finished = self.window.1;
        let start = finished.unwrap_or(StreamId::MIN);
        let largest = stream.groups.iter().max_by_key(|group| group.pending());
        let end = largest.and_then(|group| Some(group.pending_from(start).nth(WINDOW)?.0));
        self.window = (start, end.filter(|&end| stream.log.is_empty() || end <= stream.log.first()));
        finished.map(|limit| vec![text("XTRIM"), key.into(), text("MINID"), id_word(limit)])
    }

    /// The next command for a consumer group, or `None` if it has no more in this pass.
    fn next_for_group<'v>(
        &mut self,
        pass: Pass,
        key: &'v [u8],
        log: &Log,
        group: &'v Group,
        out: &mut Commands,
    ) -> NextCommand<'v> {
        let xgroup = |action| vec![text("XGROUP"), text(action), key.into(), group.name().into()];
        Ok(match pass {
            Pass::Create => {
                let mut words = xgroup("CREATE");
                words.extend([text("0"), text("MKSTREAM")]);
                Some(words)
            }
            Pass::Consumers => group.consumer_at(self.consumer).map(|consumer| {
                self.consumer += 1;
                let mut words = xgroup("CREATECONSUMER");
                words.push(consumer.name().into());
                words
            }),
            Pass::Released => self.release_next(key, group, out),
            Pass::Deliveries => self.claim_next(key, group, out),
            Pass::Placeholders => self.delete_placeholder(key, log, group, out)?,
            Pass::LastIds => {
                let mut words = xgroup("SETID");
                let read = number(group.entries_read.unwrap_or(-1).max(-1));
                words.extend([id_word(group.last), text("ENTRIESREAD"), read]);
                Some(words)
            }
        })
    }

    /// The XNACK for a group's next released entry.
    fn release_next<'v>(&mut self, key: &'v [u8], group: &'v Group, out: &mut Commands) -> Option<Words<'v>> {
        let (position, id, delivery) = group.released_from(self.id?).next()?;
        self.pass(position, out);
        let mut words = vec![text("XNACK"), key.into(), group.name().into(), text("FAIL")];
        words.extend([text("IDS"), text("1"), id_word(id), text("RETRYCOUNT"), number(delivery.count), text("FORCE")]);
        Some(words)
    }

    /// The XCLAIM for a group's next delivery in the window.
    fn claim_next<'v>(&mut self, key: &'v [u8], group: &'v Group, out: &mut Commands) -> Option<Words<'v>> {
        let (start, end) = self.window;
        let pending = group.pending_from(self.id?.max(start));
        let mut in_window = pending.take_while(|&(id, _)| end.is_none_or(|end| id < end));
        let (id, delivery) = in_window.find(|(_, one)| one.consumer().is_some())?;
        self.pass(id, out);
        let consumer = group.owner(delivery).into();
        let mut words = vec![text("XCLAIM"), key.into(), group.name().into(), consumer, text("0"), id_word(id)];
        words.extend([text("TIME"), number(delivery.time), text("RETRYCOUNT"), number(delivery.count)]);
        words.extend([text("FORCE"), text("JUSTID")]);
        Some(words)
    }

    /// The XDEL for a group's next placeholder that has not been trimmed.
    fn delete_placeholder<'v>(
        &mut self,
        key: &'v [u8],
        log: &Log,
        group: &Group,
        out: &mut Commands,
    ) -> NextCommand<'v> {
        let Some(from) = self.id.filter(|_| !log.is_empty()) else { return Ok(None) };
        for (id, _) in group.pending_from(from.max(log.first())) {
            if !log.contains(id, false)? {
                self.pass(id, out);
                return Ok(Some(vec![text("XDEL"), key.into(), id_word(id)]));
            }
        }
        Ok(None)
    }
}
