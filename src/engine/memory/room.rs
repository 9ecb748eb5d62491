//! Checks before a command runs that there is memory (room) to store its arguments, and evicts or compacts if
//! necessary.
//!
//! Data structures abort if an allocation fails, so this estimates what the arguments take once they are stored and
//! logged. The estimate is a [`Need`]: a list of contiguous allocations (pieces) and a total of small blocks. It
//! derives from the command's declaration, the sizes of its arguments and the values that it may grow. Handlers check
//! for any other memory themselves: see [`mod@crate::commands`].

use super::piece::UNWIELDY;
use super::supply::Eviction;
use crate::bytes::number::I64_TEXT;
use crate::commands::spec::{flags, marks, Spec};
use crate::commands::strings::{use_of_old_value, OldValue};
use crate::commands::Size;
use crate::engine::table::{Command, Run};
use crate::engine::{EffectStream, Engine, Memory, Replication, Session, SessionId, Sessions};
use crate::keyspace::{Database, Effect, EncodingLimits, Entry, Keyspace, ValueRef};
use crate::memory::{after_probe, is_margin_waived, promise, promised, Need, Usage, NAME_COPIES, RESERVE, UNCHECKED};
use crate::persist::Persistence;
use crate::resp::{Args, Fault, ReplyBounds};

/// The size from which a request is checked even if memory is plentiful, and an argument counts as its own allocation.
pub(super) const LARGE: usize = 16 << 10;

/// From this many arguments on, the memory for the events and other change records of a command's keys is checked.
const WIDE: usize = 32;

/// Bytes that a stored argument takes beyond its own, in an index and in the allocator.
const ELEMENT: usize = 32;

/// Bytes per argument in each temporary list that a handler builds from its arguments.
const LISTED: usize = 16;

/// The number of such lists that a large command may make if it stores nothing.
const LISTS: usize = 3;

/// Keys are evicted for a transaction's queue of up to this fraction of the memory limit. A large value and the few
/// commands after it, such as EXPIRE, may take more.
const QUEUE_SHARE: usize = 8;
const FEW_COMMANDS: usize = 8;

/// With a log or replicas, a value may take this fraction of the memory limit.
const LOGGED_SHARE: usize = 6;

/// A compact encoding, such as a listpack, counts as short up to this many bytes.
const SHORT: usize = 1 << 20;

/// Whether a request is checked even if it stores nothing.
#[inline]
pub(super) fn is_large(args: Args) -> bool {
    args.size() > LARGE || args.len() > WIDE
}

/// How a command's reply shares the memory that was admitted for the command.
#[inline(always)]
pub(in crate::engine) fn reply_bounds(command: Command, args: Args) -> ReplyBounds {
    let is_for_write = command.spec.has(flags::WRITE);
    let listed = if args.size() > LARGE { LISTED * args.len() } else { 0 };
    // A read has made its lists by the time it replies.
    let made = if is_for_write || command.needs.keeps { 0 } else { LISTS * listed };
    // A number for each argument fits in the estimate for the lists. Asking for it separately could fail after eviction.
    ReplyBounds { spared: promised().saturating_sub(made), admitted: listed / 2, is_for_write }
}

/// Whether the settings keep compact encodings short.
fn are_short(limits: &EncodingLimits) -> bool {
    let listpacks = [limits.hash, limits.set, limits.sorted_set];
    listpacks.iter().all(|each| each.entries.saturating_mul(each.value) <= SHORT)
        && limits.intset <= SHORT / 8
        && limits.list < 0
        && limits.sparse <= SHORT
        && (1..=SHORT).contains(&limits.stream.bytes)
}

/// Whether a command stores each large argument in an allocation of its own, rather than in a compact encoding.
fn stores_separately(spec: &Spec) -> bool {
    matches!(spec.group, "string" | "list" | "hash" | "set" | "sorted-set" | "geo")
}

/// Whether a command keeps memory that is not data, such as a subscription, a user or a cached script.
fn registers(command: Command) -> bool {
    command.needs.keeps && !command.spec.has(flags::WRITE) && !command.spec.runs_script()
}

/// Whether a command adds function libraries.
fn loads_library(command: Command) -> bool {
    command.spec.group == "scripting" && command.spec.has(flags::DENYOOM)
}

/// Whether a command's arguments are names and options, which its handler copies and quotes without checks.
fn takes_text(Command { spec, run, needs, .. }: Command) -> bool {
    let is_administrative = matches!(spec.group, "server" | "connection" | "cluster" | "sentinel")
        || spec.group == "scripting" && !needs.keeps;
    matches!(run, Run::Engine(_)) && is_administrative && !spec.is_marked(marks::HARMLESS) && !spec.has(flags::READONLY)
}

/// Whether a command names a key whose copies need a check, which no handler makes.
fn has_long_key(spec: &Spec, args: Args) -> bool {
    let mut is_long = false;
    spec.visit_keys(args, &mut |index, _| is_long |= args.get(index).is_some_and(|key| key.len() > LARGE));
    is_long
}

/// The key that a large, unconditional write overwrites with its longest value.
fn replaced_key<'a>(spec: &Spec, args: Args<'a>) -> Option<&'a [u8]> {
    if args.size() <= LARGE {
        return None;
    }
    let (mut key, mut longest) = (spec.is_marked(marks::SETS_STRING).then(|| args.at(1)), LARGE);
    if spec.is_marked(marks::OWN_EFFECT) {
        spec.visit_keys(args, &mut |index, usage| {
            let length = args.get(index + 1).map_or(0, <[u8]>::len);
            if usage == "OW.update" && length > longest {
                (key, longest) = (args.get(index), length);
            }
        });
    }
    key
}

/// The lengths of a command's arguments as they are stored. A hash keeps a field and its value in one allocation, and
/// its commands end with those pairs.
fn stored_lengths<'a>(spec: &Spec, args: Args<'a>) -> impl Iterator<Item = usize> + 'a {
    let width = if spec.group == "hash" { 2 } else { 1 };
    let joined = move |last: usize| (last + 1 - width..=last).map(|at| args.at(at).len()).sum();
    (1..args.len()).rev().step_by(width).map(joined)
}

/// Whether a command is a large stream entry and little else. A long key or idempotency ID would take more copies.
fn is_large_entry(spec: &Spec, args: Args) -> bool {
    let is_short = |at: usize| args.get(at).is_none_or(|word| word.len() <= LARGE / 16);
    let has_short_ids = |at: usize| match args.at(at) {
        word if word.eq_ignore_ascii_case(b"IDMP") => is_short(at + 1) && is_short(at + 2),
        word => !word.eq_ignore_ascii_case(b"IDMPAUTO"),
    };
    spec.is_marked(marks::ADDS_ENTRY)
        && args.size() > SHORT + LARGE
        && is_short(1)
        && (2..args.len()).all(has_short_ids)
}

/// Whether a command sets hash fields with a TTL, and every second argument from the end is a value or an option.
fn ends_with_timed_fields(spec: &Spec, args: Args) -> bool {
    let keyword = || args.iter_from(2).position(|word| word.eq_ignore_ascii_case(b"FIELDS"));
    spec.is_marked(marks::TIMED_PAIRS)
        && spec.group == "hash"
        && args.at(1).len() <= LARGE / 4
        && keyword().is_some_and(|at| at % 2 == args.len() % 2)
}

/// Divides a write's arguments into those that may be copied for its effects, and those that go straight to the log.
fn logged_sizes(spec: &Spec, args: Args, limit: usize) -> [Size; 2] {
    let size = Size::of_args(args);
    // Room for a copy that is never made would evict many keys. Beyond the supported size it is still counted, so that
    // such a write is refused instead of displacing the whole database.
    let is_exact = size.longest > limit / UNWIELDY && size.bytes <= limit / LOGGED_SHARE;
    if spec.is_marked(marks::SETS_STRING) || is_exact && spec.is_marked(marks::OWN_EFFECT) {
        return [Size::default(), size];
    }
    if !(is_exact && (is_large_entry(spec, args) || ends_with_timed_fields(spec, args))) {
        return [size, Size::default()];
    }
    // The effects of these commands refer to the values.
    let mut sizes = [Size::default(); 2];
    (0..args.len()).for_each(|at| sizes[(args.len() - at) % 2].add(args.at(at).len()));
    sizes
}

/// The length of a key's string, or 0 for another type.
fn string_length(entry: &Entry) -> usize {
    match entry.value() {
        ValueRef::Str(string) => string.len(),
        _ => 0,
    }
}

/// The size of an allocation that holds a large argument and something short: a key's value, or a computed number.
fn with_companion(length: usize) -> usize {
    length + ELEMENT + (length / 8).min(LARGE / 2)
}

/// Adds the lists that the effects of a command with [`marks::TIMED_PAIRS`] take, and returns their additional words.
fn add_deadline_effects(need: &mut Need, spec: &Spec, args: Args) -> Size {
    let pairs = args.len() / 2;
    if spec.group == "hash" {
        // A second effect names the key and the fields again.
        need.piece(LISTED * pairs);
        return (1..args.len() - 1).rev().step_by(2).chain([1]).map(|at| args.at(at).len()).collect();
    }
    // Each key has a SET of its own.
    Effect::add_list(need, pairs);
    let mut words = Size::default();
    ["SET".len(), "PXAT".len(), I64_TEXT].into_iter().for_each(|length| words.add_many(pairs, length));
    words
}

impl super::Memory {
    /// Records whether the settings allow long compact encodings. Values that were created that way outlive the setting.
    pub(in crate::engine) fn note_encoding_limits(&mut self, limits: &EncodingLimits) {
        self.has_long_forms |= !are_short(limits);
    }

    /// Adds the memory for storing a command's arguments.
    fn add_arguments(&self, need: &mut Need, spec: &Spec, args: Args) {
        let size = args.size();
        need.piece(LISTED * args.len());
        if spec.is_marked(marks::BUILDS) {
            // Only the key is stored as it is.
            need.piece(with_companion(args.get(1).map_or(0, <[u8]>::len)));
        } else if size <= LARGE || self.has_long_forms {
            // A compact encoding is copied as it grows, and again when it becomes a table.
            need.piece(size.saturating_mul(2)).piece(size.saturating_mul(2)).blocks(ELEMENT * args.len(), 0);
        } else if stores_separately(spec) {
            let (mut small, mut largest) = (ELEMENT * args.len() + 3 * LARGE, 0);
            for length in stored_lengths(spec, args) {
                match length > LARGE {
                    true => _ = need.piece(with_companion(length)),
                    false => (small, largest) = (small + length, largest.max(length)),
                }
            }
            need.blocks(small, largest);
        } else {
            // The arguments are packed together, or pass through a script, and are copied once more on the way.
            let packed = with_companion(size) + LISTED * args.len();
            // A stream's node is allocated in steps of up to an eighth of its size.
            let packed = packed + if spec.group == "stream" { packed / 8 } else { 0 };
            need.piece(packed).piece(if is_large_entry(spec, args) { 2 * LARGE } else { packed });
        }
    }

    /// Adds the largest allocation that a value may make when it grows by an element. O(1).
    fn add_growth(&self, need: &mut Need, entry: &Entry, node_limit: usize) {
        let value = entry.value();
        let bytes = match value {
            // A large string checks for itself. A short one lies in its entry, which moves.
            ValueRef::Str(_) => entry.block_bytes(),
            ValueRef::List(list) if value.encoding() == "quicklist" && !self.has_long_forms => {
                64 * list.nodes().len() + 2 * LARGE
            }
            ValueRef::List(list) => {
                let packs = list.nodes().map(|node| match node {
                    crate::structures::list::NodeRef::Pack(pack) => pack.byte_len(),
                    crate::structures::list::NodeRef::Plain(_) => 0,
                });
                64 * list.nodes().len() + 3 * packs.max().unwrap_or(0)
            }
            ValueRef::Stream(stream) => {
                let stream = stream.if_built();
                need.piece(stream.idempotency.as_ref().map_or(0, |state| state.largest_growth()));
                // A node that holds one large entry is full, and does not grow. A limit of 0 is none.
                let node = stream.log.last_node_bytes();
                let node = if node > node_limit.max(LARGE) && node_limit > 0 { 0 } else { node };
                stream.log.node_count() + 2 * node + LARGE
            }
            // Every allocation of a document can fail safely.
            #[cfg(feature = "json")]
            ValueRef::Json(_) => 0,
            // The index doubles.
            _ if matches!(value.encoding(), "hashtable" | "skiplist") => 4 * value.len(),
            _ => 2 * entry.footprint(1) + 2 * ELEMENT * value.len(),
        };
        need.piece(bytes);
    }
}

/// Adds the events and other records for the keys of a command, and the removal of those that have expired.
fn add_records(keyspace: &Keyspace, sessions: &Sessions, need: &mut Need, id: SessionId, spec: &Spec, args: Args) {
    let (space, db) = (keyspace, sessions.get(id).map_or(0, |session| session.db));
    if space.changes.records_fields() && spec.group == "hash" && spec.has(flags::WRITE) {
        // Up to two events list the fields, and each is published as one message.
        // A command that stores values ends with pairs, whose values are not listed.
        let width = if spec.has(flags::DENYOOM) && !spec.is_marked(marks::KEEPS) { 2 } else { 1 };
        let fields = (1..=args.len() - width).rev().step_by(width).map(|at| args.at(at).len());
        let count = args.len().div_ceil(width);
        let listed = fields.sum::<usize>() + args.at(1).len() + ELEMENT * count;
        need.blocks(2 * listed, 0).piece(LISTED * count).piece(LISTED * count).piece(2 * listed);
    }
    let may_be_due = space.database(db).expiring() > 0;
    let mut records = space.changes.records_for(spec.has(flags::WRITE), spec.has(flags::DENYOOM));
    if !may_be_due && records.is_empty_per_key() {
        return;
    }
    spec.visit_keys(args, &mut |index, _| {
        let key = args.get(index).unwrap_or_default();
        records.add_key(key, may_be_due.then(|| space.find(db, key)).flatten(), space.now());
    });
    records.add_to(need);
}

impl Memory {
    fn add_growth_of_keys(
        &self,
        keyspace: &mut Keyspace,
        sessions: &Sessions,
        need: &mut Need,
        id: SessionId,
        command: Command,
        args: Args,
    ) {
        let db = sessions.get(id).map_or(0, |session| session.db);
        let node_limit = keyspace.limits.stream.bytes;
        let (memory, mut keys) = (self, keyspace.keys(db));
        let spec = command.spec;
        spec.visit_keys(args, &mut |index, usage| {
            // A script's commands are checked one by one.
            if !usage.starts_with("RW") || spec.runs_script() {
                return;
            }
            match args.get(index).and_then(|key| keys.peek(key)) {
                // A command for keys of any type changes only the entry.
                Some(entry) if spec.group == "generic" => _ = need.piece(entry.block_bytes()),
                Some(entry) => memory.add_growth(need, entry, node_limit),
                None => {}
            }
        });
    }
}

/// How many times a request's bytes are in memory while it is stored.
pub(super) fn copies_of_request(effects: &EffectStream, persist: &Persistence, replication: &Replication) -> usize {
    let readers = usize::from(persist.log.is_on()) + usize::from(replication.writes());
    2 + readers + usize::from(effects.has_readers(persist, replication))
}

impl Memory {
    /// The memory for adding a command to a transaction that has `queued` bytes, and the eviction that this justifies.
    /// Executing a request takes `copies` copies of it. Returns `None` if memory is not metered.
    pub(super) fn need_to_queue(
        &self,
        session: Option<&Session>,
        command: Command,
        args: Args,
        queued: usize,
        copies: usize,
    ) -> Option<(Need, Usage, Eviction<'static>)> {
        let usage = self.usage()?;
        // A short transaction that only reads or deletes must work when memory is full.
        let is_harmless = !command.needs.keeps && queued + args.size() <= LARGE;
        let mut need = Need::storing(if is_harmless { 0 } else { args.size() });
        need.released = queued + args.size();
        // The list of commands doubles.
        let queue = session.and_then(|session| session.transaction.as_ref());
        let (list, held, count) =
            queue.map_or((0, 0, 0), |queue| (queue.growth(), queue.heap_bytes(), queue.queue.len()));
        need.piece(args.size()).piece(LISTED * args.len()).piece(list);
        let may_run = (queued + args.size()).saturating_mul(copies) < usage.limit;
        // The length of a transaction is unknown until it ends, so this bounds the eviction for one that is too long.
        let may_run = may_run && (held < usage.limit / QUEUE_SHARE || count < FEW_COMMANDS);
        Some((need, usage, if may_run { Eviction::Any } else { Eviction::None }))
    }

    /// The memory for the arguments of all commands of a transaction, so that it does not stop halfway, and the sizes of
    /// the writes that are logged with and without a copy. Returns `None` if there is nothing to check.
    pub(super) fn need_to_execute(&self, session: Option<&Session>) -> Option<(Need, Usage, [Size; 2])> {
        // A transaction that is about to be discarded needs nothing.
        let session = session.filter(|session| !session.watch_broken);
        let queue = session.and_then(|session| session.transaction.as_ref()).filter(|queue| !queue.is_aborted);
        let (Some(usage), Some(queue)) = (self.usage(), queue) else { return None };
        let (mut stored, mut written) = (Size::default(), [Size::default(); 2]);
        let mut need = Need::default();
        need.released = queue.heap_bytes();
        // Each command is checked again when it runs. Only one at a time needs working memory, so the largest counts.
        let sizes = queue.queue.iter().map(|(command, args)| if command.needs.keeps { args.args().size() } else { 0 });
        let largest = sizes.enumerate().max_by_key(|&(_, size)| size).filter(|&(_, size)| size > LARGE);
        for (index, (command, args)) in queue.queue.iter().enumerate() {
            let is_largest = largest.is_some_and(|(at, _)| at == index);
            if is_largest {
                self.add_arguments(&mut need, command.spec, args.args());
                need.stored += args.args().size();
                // The commands before it allocate too.
                need.piece(4 * LARGE);
            }
            if is_largest && command.spec.has(flags::WRITE) {
                let [copied, uncopied] = logged_sizes(command.spec, args.args(), usage.limit);
                written = [written[0].plus(copied), uncopied];
            }
            for length in args.args().iter_from(0).map(<[u8]>::len) {
                if command.spec.has(flags::DENYOOM) && !is_largest {
                    stored.add(length);
                }
                if command.spec.has(flags::WRITE) && !is_largest {
                    written[0].add(length);
                }
            }
        }
        need.value(stored.bytes + ELEMENT * stored.count, stored.longest);
        Some((need, usage, written))
    }
}

/// Whether eviction would let a script store its large arguments, as it most likely will try to.
#[cold]
fn could_store(engine: &mut Engine, admitted: &Need, command: Command, args: Args) -> bool {
    let (mut need, eviction) = (admitted.clone(), Eviction::SparingKeys(command, args));
    let size = Size::of_args(args);
    need.blocks(size.bytes, size.longest);
    engine.supply().add_logged(&mut need, [Size::default(), size]);
    let need = engine.supply().with_buffers(&need);
    eviction.apply(&mut engine.keyspace, &[]);
    let fits = engine.could_provide(&need, eviction);
    engine.keyspace.spare(Vec::new());
    fits
}

impl Engine {
    /// Refuses a command for which there is no memory. `maxmemory` is not checked here.
    #[inline]
    pub(in crate::engine) fn check_room(&mut self, id: SessionId, command: Command, args: Args) -> Result<(), Fault> {
        self.load_for_session(id, command, args)?;
        match (command.needs.any || is_large(args)) && !self.is_room_for(id, command, args) {
            true => Err(Fault::NO_MEMORY),
            false => Ok(()),
        }
    }

    /// Whether there is memory for a command. Evicts and compacts for it if that helps.
    pub(in crate::engine) fn is_room_for(&mut self, id: SessionId, command: Command, args: Args) -> bool {
        if self.replication.writes() && command.spec.has(flags::WRITE) {
            self.make_room_for_replica_output(Eviction::for_write(command, args));
        }
        let Some(usage) = self.memory.usage() else { return true };
        // A connection's own settings replace earlier ones, and clients send them as they connect.
        if registers(command)
            && command.spec.group != "connection"
            && self.clients().is_share_used(usage, &self.eviction(), &self.scripts)
        {
            return false;
        }
        let mut need = Need::default();
        self.add_command(&mut need, id, command, args, usage.is_tight());
        if loads_library(command) && need.largest_element > usage.limit / 5 {
            // Eviction cannot free libraries or the room for their copies, so they would displace every key.
            return self.secure(&need, usage, Eviction::None);
        }
        if command.spec.is_marked(marks::BUILDS) && args.size() > LARGE && !has_long_key(command.spec, args) {
            // Only the handler can tell whether eviction would be enough.
            self.memory.is_measuring = !self.secure(&need, usage, Eviction::None);
            return true;
        }
        if args.size() > usage.limit / UNWIELDY
            && command.spec.runs_script()
            && !could_store(self, &need, command, args)
        {
            return self.secure(&need, usage, Eviction::None);
        }
        match (args.size() > LARGE).then(|| use_of_old_value(command.spec, args)).flatten() {
            None | Some(OldValue::Ignored) => {
                let eviction = match replaced_key(command.spec, args) {
                    Some(key) => Eviction::Replacing(self.sessions.get(id).map_or(0, |session| session.db), key),
                    None => Eviction::for_write(command, args),
                };
                self.secure(&need, usage, eviction)
            }
            Some(OldValue::Examined) => self.secure(&need, usage, Eviction::SparingKeys(command, args)),
            Some(OldValue::Returned) => {
                // Keys must not be evicted for the new value if the old one then has no room in the reply.
                let db = self.sessions.get(id).map_or(0, |session| session.db);
                let reply = self.keyspace.find(db, args.at(1)).map_or(0, string_length);
                // A retry asks for a little more than the reply.
                need.piece(reply + reply / 32).piece(RESERVE / 2);
                let fits = self.secure(&need, usage, Eviction::SparingKeys(command, args));
                // The handler checks for the new value again after its reply.
                promise(0);
                fits
            }
        }
    }

    /// Checks that there is memory to replay a logged command. The error is the number of bytes needed.
    ///
    /// The command was accepted once, so it need not leave memory for other clients.
    pub(in crate::engine) fn check_replay_memory(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
    ) -> Result<(), usize> {
        let may_end = |usage: Usage| usage.is_tight() || args.size() > LARGE;
        if !command.needs.keeps || !self.memory.usage().is_some_and(may_end) {
            return Ok(());
        }
        let mut need = Need::default();
        self.memory.add_arguments(&mut need, command.spec, args);
        self.memory.add_growth_of_keys(&mut self.keyspace, &self.sessions, &mut need, id, command, args);
        let table = match command.spec.is_marked(marks::OTHER_DATABASE) {
            true => Database::FIRST_KEY_BYTES,
            false => self.keyspace.database(self.sessions.get(id).map_or(0, |session| session.db)).unallocated_bytes(),
        };
        need.piece(RESERVE / 8).piece(table);
        // The buffers for reading the log may have taken the margin that writes leave free.
        need.stored = 0;
        // Like the original write, a small one can rely on the allocator's reserve.
        let fits = |Engine { memory, .. }: &Engine| {
            (need.probe(0, &mut |_| false) || memory.usage().is_some_and(|usage| !usage.exhausted) && need.fits())
                && memory.set_aside(&need)
        };
        let fits = fits(self) || self.provide(&need, Eviction::for_write(command, args)) && fits(self);
        promise(if fits { need.total() } else { 0 });
        fits.then_some(()).ok_or(need.total())
    }

    pub(super) fn secure(&mut self, need: &Need, usage: Usage, eviction: Eviction) -> bool {
        self.memory.watch_largest_element(usage);
        // Once the allocator has given up its reserve, nothing may grow until it is back.
        if usage.exhausted && need.stored > 0 {
            let is_back = self.provide(Need::default().piece(RESERVE + RESERVE / 4), eviction);
            if !is_back || self.memory.usage().is_some_and(|usage| usage.exhausted) {
                return false;
            }
        }
        let is_available = self.supply().has(need);
        // The effects of eviction can take some of what it has freed.
        let mut provide = |_| self.provide(need, eviction).then(|| self.supply().has(need));
        let fits = is_available || (0..3).map_while(&mut provide).any(|fits| fits);
        promise(if fits { need.total() } else { 0 });
        fits
    }

    fn add_command(&mut self, need: &mut Need, id: SessionId, command: Command, args: Args, is_tight: bool) {
        let (spec, keeps) = (command.spec, command.needs.keeps);
        // The handler checks for the copies of a message that only this engine's subscribers get.
        let is_passed_on = || self.cluster.is_enabled() || self.shared.is_enabled() || self.replication.writes();
        let publishes_only_here = spec.has(flags::PUBSUB) && spec.has(flags::MAY_REPLICATE) && !is_passed_on();
        if keeps {
            self.memory.add_arguments(need, spec, args);
            need.stored = args.size().max(1);
            let is_for_client = !spec.has(flags::WRITE) && !spec.has(flags::DENYOOM) && args.size() <= LARGE;
            need.halves_margin = is_for_client || self.keyspace.is_repeated();
            if is_tight {
                self.memory.add_growth_of_keys(&mut self.keyspace, &self.sessions, need, id, command, args);
            }
        } else if spec.flags & (flags::BLOCKING | flags::PUBSUB) != 0 && !publishes_only_here {
            need.piece(args.size()).piece(args.size()).blocks(2 * ELEMENT * args.len(), 0);
        }
        if args.size() > LARGE && takes_text(command) {
            need.text(with_companion(args.size()));
        }
        if loads_library(command) {
            need.largest_element = (self.keyspace.library_bytes() + args.size()).saturating_mul(NAME_COPIES);
        }
        if registers(command) || spec.has(flags::BLOCKING) {
            self.clients().add_registrations(need, id, spec, args.len());
        }
        if !keeps && args.size() > LARGE {
            (0..LISTS).for_each(|_| _ = need.piece(LISTED * args.len()));
            // Its errors quote the names of keys and groups in full.
            need.piece(if spec.group == "stream" { args.size() + 2 * ELEMENT } else { 0 });
        }
        if args.size() > LARGE {
            let db = self.sessions.get(id).map_or(0, |session| session.db);
            spec.visit_keys(args, &mut |index, _| {
                if let Some(key) = args.get(index).filter(|key| key.len() > LARGE) {
                    // A read can find that a key or its fields have expired.
                    let may_change = spec.has(flags::WRITE) || self.keyspace.find(db, key).is_some();
                    self.keyspace.changes.add_key_copies(need, key.len(), may_change);
                    need.largest_element = need.largest_element.max(key.len().saturating_mul(NAME_COPIES));
                    // A waiting command is filed under each key, and listed again when that is written.
                    (0..if spec.has(flags::BLOCKING) { 3 } else { 0 }).for_each(|_| _ = need.piece(key.len()));
                }
            });
        }
        if is_large(args) && !spec.runs_script() && (is_tight || args.size() > LARGE) {
            add_records(&self.keyspace, &self.sessions, need, id, spec, args);
        }
        if spec.has(flags::WRITE) && (is_tight || args.size() > LARGE) {
            let [mut copied, uncopied] = match spec.is_marked(marks::BUILDS) {
                // The handler checks for an effect that differs from the command.
                true => [Size::default(), Size::of_args(args)],
                false => logged_sizes(spec, args, self.memory.usage().map_or(0, |usage| usage.limit)),
            };
            if spec.is_marked(marks::TIMED_PAIRS) && self.effects.has_readers(&self.persist, &self.replication) {
                copied = copied.plus(add_deadline_effects(need, spec, args));
            }
            self.supply().add_logged(need, [copied, uncopied]);
        }
    }

    /// Makes room for the need that a failed command has reported, together with the memory reserved at its admission,
    /// which eviction may have used up. `replies` is the size of the earlier replies in its output. Returns whether the
    /// command should run again.
    pub(super) fn provide_for_retry(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
        mut need: Need,
        replies: usize,
    ) -> bool {
        let Some(usage) = self.memory.usage() else { return false };
        let mut admitted = Need::default();
        self.add_command(&mut admitted, id, command, args, true);
        let mut eviction = Eviction::SparingKeys(command, args);
        if !command.spec.has(flags::WRITE) || need.stored == 0 {
            eviction = self.memory.eviction_for_temporary(
                self.scripts.running_bytes(),
                need.total().saturating_add(replies),
                eviction,
            );
        }
        if !command.spec.is_marked(marks::BUILDS) {
            // A handler that lacked working memory has not reached the check that adds these.
            need = self.supply().with_margins(&need);
        }
        if self.keyspace.is_repeated() || is_margin_waived() {
            (admitted.stored, need.stored, need.spare) = (0, 0, 0);
        }
        // The handler's need includes the stored value, and may include the effects.
        need.is_mostly_provided = !command.spec.is_marked(marks::BUILDS) && need.total() < admitted.total() / 2;
        need.add_step(&admitted);
        if !self.provide(&need, eviction) {
            return false;
        }
        // The log may grow into the place of a larger piece, which then needs another one.
        if need.effect_bytes > UNCHECKED && after_probe(|| self.supply().grow_buffers(need.effect_bytes)) {
            self.compact_for(&need);
        }
        self.secure(&admitted, usage, eviction)
    }
}
