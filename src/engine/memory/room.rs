//! Whether there is memory for a command, asked before it runs: what it allocates cannot fail, or the instance ends.
//!
//! What a command needs follows from its arguments, and from the keys it names where it copies, gathers or sorts what they
//! hold. It is estimated from above, so that near the end of memory something is refused that would have had room: it is asked for
//! in one piece, and only where memory could end at all, see [`crate::memory::Usage::is_tight`]. Replies are not part of it: they are lost
//! without harm ([`crate::resp::lost`]). Strings that grow ask by themselves.
//!
//! Once the allocator's reserve is gone what would keep memory is refused, whatever Redis says of it; what removes is not.

use super::Memory;
use crate::bytes::number::parse_i64;
use crate::commands::spec::{flags, Spec};
use crate::engine::table::{Command, Needs};
use crate::engine::{Engine, Session, SessionId};
use crate::keyspace::{EncodingLimits, Entry, Keyspace, ValueRef};
use crate::memory::{can_reserve, is_room_for, promise, Usage, RESERVE};
use crate::resp::{Args, Fault};
use crate::structures::list::NodeRef;
use crate::structures::listpack::Item;
use crate::structures::stream::StreamId;

/// Bytes of a request from which on it is asked beforehand whether there is memory for it.
pub(super) const LARGE: usize = 16 << 10;

/// Bytes that an element takes where it is gathered, compared or pending, beyond its own.
const ELEMENT: usize = 64;

/// The most bytes that claiming one stream entry takes: its effect, and a chunk that splits in each index of the group.
const CLAIM: usize = 12 << 10;

/// The default COUNT of XAUTOCLAIM.
const DEFAULT_CLAIMS: usize = 100;

/// Bytes up to which a compact form is short.
const SHORT: usize = 1 << 20;

/// Whether compact forms are short, by what is configured.
fn are_short(limits: &EncodingLimits) -> bool {
    let listpacks = [limits.hash, limits.set, limits.sorted_set];
    listpacks.iter().all(|each| each.entries.saturating_mul(each.value) <= SHORT)
        && limits.intset <= SHORT / 8
        && limits.list < 0
        && limits.sparse <= SHORT
        && (1..=SHORT).contains(&limits.stream.bytes)
}

/// Whether what a command keeps of a large argument is a copy of its own: no compact form takes it in.
fn keeps_apart(spec: &Spec) -> bool {
    matches!(spec.group, "string" | "list" | "hash" | "set" | "sorted-set")
}

/// What a value's structure may take at once when it grows by an element: small ones are copied and may become tables,
/// of large ones the indices double. O(1).
fn growth(entry: &Entry) -> usize {
    let value = entry.value();
    match value {
        ValueRef::List(list) if value.encoding() == "quicklist" => {
            // What moves from one list to another is at an end.
            let ends = [list.nodes().next(), list.nodes().next_back()].into_iter().flatten();
            let ends = ends.map(|node| match node {
                NodeRef::Pack(pack) => pack.byte_len(),
                NodeRef::Plain(element) => element.len(),
            });
            64 * list.nodes().len() + 4 * ends.max().unwrap_or(0)
        }
        ValueRef::Stream(stream) => {
            // It must be contiguous, although memory is probed in two pieces, and a replay asks for only a third.
            let records = stream.if_built().idempotency.as_ref().map_or(0, |state| 6 * state.largest_growth());
            stream.log.node_count() + 3 * stream.log.last_node_bytes() + records + LARGE
        }
        // Strings ask by themselves, but for one that lies in its entry, which moves.
        ValueRef::Str(_) => entry.block_bytes(),
        // Every allocation of a document can fail safely.
        #[cfg(feature = "json")]
        ValueRef::Json(_) => 0,
        _ if matches!(value.encoding(), "hashtable" | "skiplist") => 4 * value.len(),
        _ => 2 * entry.footprint(1) + ELEMENT * value.len(),
    }
}

impl Command {
    /// Lets a JSON write that another engine has accepted use the memory that the writes of clients must leave free.
    /// It withdraws the estimate that the write would be held to. The allocations of a document fail safely without one.
    pub(in crate::engine) fn waive_growth_check(self) {
        if cfg!(feature = "json") && self.spec.group == "json" {
            promise(0);
        }
    }
}

impl Memory {
    /// Records whether the settings allow long compact encodings. Values that were created that way outlive the setting.
    pub(in crate::engine) fn note_encoding_limits(&mut self, limits: &EncodingLimits) {
        self.has_long_forms |= !are_short(limits);
    }

    /// The memory for storing a command's arguments: a total for the small ones, and the size of each large one.
    #[inline]
    fn need_of_arguments(&self, command: Command, args: Args, queued: Option<usize>) -> (usize, Vec<usize>) {
        let (size, mut pieces) = (args.size() + queued.unwrap_or(0), Vec::new());
        if size > LARGE && queued.is_none() && !self.has_long_forms && keeps_apart(command.spec) {
            pieces.extend(args.iter_from(1).map(<[u8]>::len).filter(|&length| length > LARGE));
        }
        // A copy where it is kept, another while a value takes another form, and what grows doubles.
        (4 * (size - pieces.iter().sum::<usize>()) + ELEMENT * args.len(), pieces)
    }
}

impl Engine {
    /// Refuses a command for which there is no memory. Whether it may grow data at all is not asked here.
    #[inline]
    pub(in crate::engine) fn check_room(&mut self, id: SessionId, command: Command, args: Args) -> Result<(), Fault> {
        self.load_for_session(id, command, args)?;
        match command.needs.any && self.memory.usage().is_some() && !self.is_room_for(id, command, args, None) {
            true => Err(Fault::NO_MEMORY),
            false => Ok(()),
        }
    }

    /// Whether there is memory for a command; where it is queued, or runs what is, beside so many bytes in the queue. Makes room for it
    /// where that is possible.
    pub(super) fn is_room_for(&mut self, id: SessionId, command: Command, args: Args, queued: Option<usize>) -> bool {
        let Some(usage) = self.memory.usage() else { return true };
        let (keeps, writes) = (command.needs.keeps || queued.is_some(), command.spec.has(flags::WRITE));
        if usage.exhausted && keeps {
            return false;
        }
        let (size, tight) = (args.size() + queued.unwrap_or(0), usage.is_tight());
        let stores_arguments = keeps || command.spec.flags & (flags::BLOCKING | flags::PUBSUB) != 0;
        let (mut need, mut pieces) =
            if stores_arguments { self.memory.need_of_arguments(command, args, queued) } else { (0, Vec::new()) };
        if tight {
            need += need_of_keys(&mut self.keyspace, self.sessions.get(id), command, args);
        }
        // A large write must not make the buffers for its effects double, even if memory is plentiful.
        let effects = 16 * args.len() + if tight { 2 * size + need / 4 } else { size + size / 16 };
        let reserves = writes && (tight || size > LARGE);
        if reserves && !(self.persist.is_room_in_log(effects) && self.replication.is_room_in_stream(effects)) {
            return false;
        }
        need = if self.wants_effects() && need > 0 { need + 2 * size } else { need };
        let all = need + pieces.iter().sum::<usize>();
        if keeps && usage.is_close() && !self.leaves_enough(all) {
            return false;
        }
        promise(all);
        match pieces.is_empty() && !usage.exhausted && is_room_for(need) || need == 0 {
            true => true,
            false => self.has_pieces(&mut pieces, need),
        }
    }

    /// Checks that there is memory to replay a logged command. The error is the number of bytes needed.
    ///
    /// The command was accepted once, so this asks for less than [`Engine::is_room_for`]: it reserves nothing for
    /// other clients, and drops the safety factor from the estimate for the command's keys.
    pub(in crate::engine) fn check_replay_memory(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
    ) -> Result<(), usize> {
        let may_end = |usage: Usage| usage.is_tight() || args.size() > LARGE;
        if !command.needs.keeps && !command.needs.gathers || !self.memory.usage().is_some_and(may_end) {
            return Ok(());
        }
        let (mut need, mut pieces) = self.memory.need_of_arguments(command, args, None);
        need += need_of_keys(&mut self.keyspace, self.sessions.get(id), command, args) / 3 + RESERVE / 8;
        let all = need + pieces.iter().sum::<usize>();
        if pieces.is_empty() && can_reserve(need) || self.has_pieces(&mut pieces, need) {
            Ok(())
        } else {
            Err(all)
        }
    }
}

/// The memory for the entries that XREADGROUP can deliver from a stream, unless that exceeds `limit`. Their reply is
/// included, because it cannot be repeated. O(those entries).
fn need_to_deliver(entry: &Entry, args: Args, limit: usize) -> Option<usize> {
    let ValueRef::Stream(stream) = entry.value() else { return None };
    let (mut at, mut group, mut count) = (1, None, usize::MAX);
    while !args.is(at, "streams") {
        let value = args.get(at + 1)?;
        if args.is(at, "group") {
            group = stream.groups.get(value);
        } else if args.is(at, "count") {
            count = usize::try_from(parse_i64(value)?).ok().filter(|&count| count > 0).unwrap_or(usize::MAX);
        }
        at += 2 + usize::from(args.is(at, "group")) - usize::from(args.is(at, "noack"));
    }
    // Each delivery has an effect with the names of the key, the group and the consumer.
    let (group, delivery) = (group?, 8 * ELEMENT + args.size());
    let indexes = group.pending() + 4 * ELEMENT * group.consumers().len();
    let mut need = group.pending().min(count).checked_mul(delivery)?.checked_add(growth(entry) + indexes)?;
    for new in stream.log.range(group.last.next()?, StreamId::MAX).take(count) {
        if need > limit {
            return None;
        }
        let size = |item| if let Item::Bytes(bytes) = item { bytes.len() + 16 } else { 32 };
        need += delivery + 3 * new.fields.map(|(name, value)| size(name) + size(value)).sum::<usize>();
    }
    (need <= limit).then_some(need)
}

/// The memory for the entries that XCLAIM or XAUTOCLAIM can claim, or `None` for another command.
fn need_to_claim(entry: &Entry, name: &str, args: Args) -> Option<usize> {
    let ValueRef::Stream(stream) = entry.value() else { return None };
    let count = match name {
        "xclaim" => (5..args.len()).take_while(|&at| !args.at(at).first().is_some_and(u8::is_ascii_alphabetic)).count(),
        "xautoclaim" => match (6..args.len()).rfind(|&at| args.is(at, "count")) {
            Some(at) => usize::try_from(parse_i64(args.get(at + 1)?)?).ok()?,
            None => DEFAULT_CLAIMS,
        },
        _ => return None,
    };
    let group = stream.groups.get(args.get(2)?)?;
    let names: usize = args.iter_from(1).take(3).map(<[u8]>::len).sum();
    let indexes = group.pending() / 2 + 4 * ELEMENT * group.consumers().len();
    count.checked_mul(CLAIM + names)?.checked_add(indexes)
}

/// What a command may need for the sake of the keys that it names.
#[cold]
fn need_of_keys(keyspace: &mut Keyspace, session: Option<&Session>, command: Command, args: Args) -> usize {
    let db = session.map_or(0, |session| session.db);
    let Needs { keeps, gathers, .. } = command.needs;
    if !keeps && !gathers {
        return 0;
    }
    let mut keys = keyspace.keys(db);
    // SPOP says how many members it takes.
    let most = match (command.spec.name, args.get(2)) {
        ("spop", None) => 1,
        ("spop", Some(count)) => parse_i64(count).map_or(1, |count| count.max(0) as usize),
        _ => usize::MAX,
    };
    let mut need = 0;
    command.spec.visit_keys(args, &mut |index, kind| {
        let Some(entry) = args.get(index).and_then(|key| keys.peek(key)) else { return };
        need += match kind.starts_with("RO") {
            true => {
                // What is dumped doubles as it is written.
                let whole = 3 * entry.dump_bytes() + ELEMENT * entry.value().len();
                let is_delivery = cfg!(feature = "streams") && command.spec.name == "xreadgroup";
                is_delivery.then(|| need_to_deliver(entry, args, whole)).flatten().unwrap_or(whole)
            }
            false if gathers => {
                let whole = ELEMENT * entry.value().len().min(most);
                let claims = cfg!(feature = "streams").then(|| need_to_claim(entry, command.spec.name, args));
                claims.flatten().map_or(whole, |claims| claims.min(whole)) + growth(entry)
            }
            false => growth(entry),
        };
    });
    need
}
