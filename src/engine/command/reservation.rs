//! Finds the memory that `memory/room.rs` has estimated for a command, before the command runs.
//!
//! A large write that lacks memory is validated first, by a dry run of its handler. Until then it has only temporary needs.

use super::table::{Command, Run};
use crate::commands::spec::{Spec, flags, marks};
use crate::commands::strings::{OldValue, use_of_old_value};
use crate::commands::{Context, Pass, Size};
use crate::engine::memory::Cause;
use crate::engine::memory::Supply;
use crate::engine::memory::{LARGE, LISTED, add_largest_write, is_large, loads_library, registers};
use crate::engine::residency::Eviction;
use crate::engine::residency::refusal;
use crate::engine::{Engine, SessionId};
use crate::keyspace::{Class, Database, Entry, ValueRef};
use crate::memory::{Need, RESERVE, UNCHECKED, Usage, after_probe, is_margin_waived, missed, promise, take_validated};
use crate::resp::{Args, Fault, Reply, Span, lost};

/// The length of a key's string, or 0 for another type.
fn string_length(entry: &Entry) -> usize {
    match entry.value() {
        ValueRef::Str(string) => string.len(),
        _ => 0,
    }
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

impl Engine {
    /// Refuses a command for which there is no memory. `maxmemory` is not checked here.
    #[inline]
    pub(in crate::engine) fn check_room(&mut self, id: SessionId, command: Command, args: Args) -> Result<(), Fault> {
        self.load_chunks_for_admission(id, command, args)?;
        if command.needs.any || is_large(args) {
            self.admit(id, command, args, 0).inspect_err(|_| self.memory.running.end_command())?;
        }
        Ok(())
    }

    /// Loads the data of a command that is about to run, and checks again that there is memory for it.
    #[inline(never)]
    pub(super) fn load_and_admit(
        &mut self,
        (id, db): (SessionId, usize),
        command: Command,
        args: Args,
    ) -> Result<(), Fault> {
        let loaded = self.load_for_command(db, command, args)?;
        if let Some(bytes) = loaded.filter(|_| command.needs.any) {
            self.admit_after_loading(id, command, args, bytes)?;
        }
        self.memory.note_start();
        Ok(())
    }

    fn admit_after_loading(&mut self, id: SessionId, command: Command, args: Args, loaded: usize) -> Result<(), Fault> {
        let admitted =
            if self.keyspace.replays { Err(Fault::NO_MEMORY) } else { self.admit(id, command, args, loaded) };
        let Err(fault) = admitted else { return Ok(()) };
        // A command that was accepted before need not leave memory for other clients.
        let effects = args.size() + 16 * args.len();
        let fits = self.keyspace.is_repeated()
            && self.persist.is_room_in_log(effects)
            && self.replication.is_room_in_stream(effects)
            && self.check_replay_memory(id, command, args).is_ok();
        fits.then_some(()).ok_or(fault)
    }

    /// Finds the memory for a command, by eviction and compaction if necessary. Its stored values take `loaded` bytes.
    pub(in crate::engine) fn admit(
        &mut self,
        id: SessionId,
        command: Command,
        args: Args,
        loaded: usize,
    ) -> Result<(), Fault> {
        let spec = command.spec;
        let mut eviction = Eviction::sparing(command, args);
        self.memory.running.findings.is_measuring = false;
        if self.replication.writes() && spec.has(flags::WRITE) {
            self.make_room_for_replica_output(eviction);
        }
        let Some(usage) = self.memory.usage() else { return Ok(()) };
        // A connection's own settings replace earlier ones, and clients send them as they connect.
        if registers(command) && spec.group != "connection" && self.is_client_share_used(usage) {
            return Err(Fault::NO_MEMORY);
        }
        let db = self.database_of(id);
        let mut need = Need::default();
        need.loaded = loaded;
        self.add_command(&mut need, id, command, args, usage.is_tight());
        if loads_library(command) && need.largest_element > usage.limit / 5 {
            // Eviction cannot free libraries or the room for their copies, so they would use up the working space.
            return self.secure(&need, Eviction::NONE);
        }
        let old_value = (args.size() > LARGE).then(|| use_of_old_value(spec, args)).flatten();
        let returns_old_value = matches!(old_value, Some(OldValue::Returned));
        if returns_old_value {
            // Keys must not be evicted for the new value if the old one then has no room in the reply.
            let reply = self.keyspace.find_in_memory(db, args.at(1)).map_or(0, string_length);
            // A retry asks for a little more than the reply.
            need.piece(reply + reply / 32).piece(RESERVE / 2);
        }
        if !self.reserve(&need, usage) {
            // Memory that a small write lacks was taken by earlier data, so as in Redis it is freed before validation.
            let mut is_valid = spec.has(flags::WRITE) && (args.size() <= LARGE || self.keyspace.is_repeated());
            if !is_valid && spec.is_marked(marks::VALIDATES | marks::BUILDS) {
                self.secure_for_validation(id, command, args)?;
                is_valid = spec.is_marked(marks::VALIDATES) && self.is_valid(db, command, args);
                if !is_valid {
                    // The handler will refuse the command, find that it changes nothing, or state its whole need.
                    self.memory.running.findings.is_measuring = true;
                    return Ok(());
                }
            }
            let adds_data = is_valid && command.needs.keeps;
            if adds_data && !self.grows_oversized(db, spec, args, 0) {
                eviction = eviction.adding(spec.stored_size(args));
                eviction.includes_written = matches!(old_value, None | Some(OldValue::Ignored));
                eviction.replaced = replaced_key(spec, args).filter(|_| eviction.includes_written).map(|key| (db, key));
            } else if adds_data && spec.has(flags::DENYOOM) {
                return self.secure(&need, Eviction::NONE).map_err(|_| refusal("memoryLimit"));
            }
            self.secure(&need, eviction)?;
        }
        if returns_old_value {
            // The handler checks for the new value again after its reply.
            promise(0);
        }
        Ok(())
    }

    /// Finds the memory that a handler uses before it stores anything.
    fn secure_for_validation(&mut self, id: SessionId, command: Command, args: Args) -> Result<(), Fault> {
        // A dry run builds only the lists of the real run, and a command such as MSET has none. Keys that are evicted
        // for a list stay evicted if the write is then refused.
        let mut real_run = Need::default();
        command.spec.add_stored(&mut real_run, args, self.memory.has_long_forms);
        let max_listed = real_run.large_pieces().sum::<usize>().max(UNCHECKED);
        let mut need = Need::default();
        need.piece((LISTED * args.len()).min(max_listed));
        self.add_names(&mut need, id, command.spec, args, true);
        self.secure(&need, Eviction::sparing(command, args))
    }

    /// Whether a command is known to store its arguments if it runs now. This changes no data.
    fn is_valid(&mut self, db: usize, command: Command, args: Args) -> bool {
        let Run::Data(handler) = command.run else { return false };
        let spec = command.spec;
        let mut can_run = spec.is_marked(marks::VALIDATES | marks::BUILDS) && self.memory.unloaded == 0;
        if can_run && (!spec.is_marked(marks::SETS_STRING) || crate::commands::strings::reads_old_value(spec, args)) {
            spec.visit_keys(args, &mut |index, usage| {
                let entry = args.get(index).and_then(|key| self.keyspace.find_in_memory(db, key));
                can_run &= usage.starts_with("OW") || !entry.is_some_and(Entry::is_unloaded);
            });
        }
        if !can_run {
            return false;
        }
        missed();
        let Engine { memory, keyspace, persist, replication, effects, .. } = self;
        let room = &mut Supply {
            memory,
            persist,
            replication,
            effects,
            is_repeated: false,
            request_bytes: 0,
            is_measuring: true,
        };
        let handled = keyspace.beside_use(|space| {
            let mut out = Vec::new();
            let reply = Reply::new(&mut out, false);
            let databases = space.databases();
            let mut context = Context {
                keys: space.keys(db),
                reply,
                room,
                name: spec.name,
                databases,
                in_script: false,
                pass: Pass::Measure,
            };
            let handled = handler(&mut context, args);
            space.end_use(false, false);
            handled
        });
        debug_assert_eq!(keyspace.changes.dirty, 0, "a dry run of {} changes nothing", spec.name);
        let is_valid = !lost() && handled.is_err_and(|fault| fault.is_out_of_memory()) && take_validated();
        missed();
        // The real run reports its misses again.
        keyspace.changes.events.retain(|event| event.class != Class::KEY_MISS);
        self.settle_changes();
        is_valid
    }

    /// The size of a queued command if it is a valid write, and otherwise 0.
    fn validated_size(&mut self, id: SessionId, command: Command, args: Args) -> usize {
        // A dry run may convert a value without a check, and a transaction has any number of them.
        let is_valid = self.restore_reserve(Eviction::sparing(command, args))
            && self.secure_for_validation(id, command, args).is_ok()
            && self.is_valid(self.database_of(id), command, args);
        usize::from(is_valid) * command.spec.stored_size(args)
    }

    /// Finds the memory for adding a command to a session's transaction.
    pub(super) fn admit_to_queue(&mut self, id: SessionId, command: Command, args: Args) -> Result<(), Fault> {
        let queue = self.sessions.get(id).and_then(|session| session.transaction.as_ref());
        let Some((queue, usage)) = queue.zip(self.memory.usage()) else { return Ok(()) };
        let is_first_large = queue.size() <= LARGE;
        let is_short = queue.size() + args.size() <= LARGE;
        // A short transaction that only reads or deletes must work when memory is full.
        let mut need = Need::storing(if is_short && !command.needs.keeps { 0 } else { args.size() });
        need.existing = need.stored;
        need.released = queue.size() + args.size();
        need.piece(args.size()).piece(LISTED * args.len()).piece(queue.growth());
        if self.reserve(&need, usage) {
            return if need.is_lasting() { Ok(()) } else { self.make_room_for_state() };
        }
        // One large value may displace its size now. A longer queue may yet turn out too long to run.
        let added = if is_first_large && !is_short { self.runnable_size(id, command, args) } else { 0 };
        let added = if is_short { need.stored } else { added };
        self.secure(&need, Eviction::TEMPORARY.adding(added))
    }

    /// Like [`Engine::validated_size`], but also 0 if no eviction that the rule allows would let EXEC run the write.
    fn runnable_size(&mut self, id: SessionId, command: Command, args: Args) -> usize {
        let added @ 1.. = self.validated_size(id, command, args) else { return 0 };
        // This must be a lower bound of EXEC's need. By then, the queue has only a copy of the request, without framing.
        let mut need = Need::default();
        add_largest_write(&mut need, command.spec, args, false);
        self.supply().add_logged(&mut need, command.spec.logged_sizes(args));
        let queued = Size::of_args(args).with(size_of::<Span>());
        let least = queued + self.supply().least_working_space(&need);
        let cause = Cause::Write(added);
        if least <= self.levels_for(cause).max_working_space(cause) { added } else { 0 }
    }

    /// Finds the memory for all commands of a transaction, so that it does not stop halfway.
    pub(super) fn admit_transaction(&mut self, id: SessionId) -> Result<(), Fault> {
        let Some((mut need, usage, written)) = self.memory.need_to_execute(self.sessions.get(id)) else {
            return Ok(());
        };
        self.supply().add_logged(&mut need, written);
        // Paged keys may have filled memory, and even a command such as EXPIRE must leave the margin of a write.
        need.stored = need.stored.max(self.keyspace.has_pages().into());
        self.check_queued_growth(id)?;
        if self.reserve(&need, usage) {
            return Ok(());
        }
        let mut added = need.stored;
        let mut has_unvalidated = false;
        if let Some(transaction) = self.sessions.caller(id).transaction.take_if(|queue| queue.size() > LARGE) {
            added = 0;
            for (command, args) in &transaction.queue {
                let size = self.validated_size(id, *command, args.args());
                has_unvalidated |= size == 0 && args.size() > LARGE;
                added += size;
            }
            self.sessions.caller(id).transaction = Some(transaction);
            self.sessions.note_buffers(id);
        }
        self.secure(&need, Eviction::TEMPORARY.adding(added)).or_else(|fault| {
            // An earlier command may make a write valid, which then evicts in its turn.
            let all = self.supply().with_buffers(&need);
            (has_unvalidated && self.could_provide(&all, Cause::Write(need.stored))).then_some(()).ok_or(fault)
        })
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
        command.spec.add_stored(&mut need, args, self.memory.has_long_forms);
        self.add_growth_of_keys(&mut need, id, command.spec, args);
        let table = match command.spec.is_marked(marks::OTHER_DATABASE) {
            true => Database::FIRST_KEY_BYTES,
            false => self.keyspace.database(self.database_of(id)).unallocated_bytes(),
        };
        need.piece(RESERVE / 8).piece(table);
        // The buffers for reading the log may have taken the margin that writes leave free.
        need.stored = 0;
        // Like the original write, a small one can rely on the allocator's reserve.
        let fits = |Engine { memory, .. }: &Engine| {
            (need.probe(0, &mut |_| false) || memory.usage().is_some_and(|usage| !usage.exhausted) && need.fits())
                && memory.set_aside(&need)
        };
        let fits =
            fits(self) || self.provide(&need, Eviction::sparing(command, args).adding(args.size())) && fits(self);
        promise(if fits { need.total() } else { 0 });
        fits.then_some(()).ok_or(need.total())
    }

    /// Promises a need to the running command if it fits now, and returns whether it does.
    fn reserve(&mut self, need: &Need, usage: Usage) -> bool {
        self.memory.watch_largest_element(usage);
        // Once the allocator has given up its reserve, nothing may grow until it is back.
        let fits = !(usage.exhausted && need.is_lasting()) && self.supply().has(need);
        promise(if fits { need.total() } else { 0 });
        fits
    }

    /// The same, after freeing memory if necessary.
    fn secure(&mut self, need: &Need, eviction: Eviction) -> Result<(), Fault> {
        // The effects of eviction or of unloading can take some of the freed memory, or the allocator's reserve.
        let mut attempts = 0..3;
        loop {
            if need.is_lasting() {
                self.restore_reserve_for(need, eviction);
            }
            if self.memory.usage().is_none_or(|usage| self.reserve(need, usage)) {
                return Ok(());
            }
            if attempts.next().is_none() || !self.provide(need, eviction) {
                return Err(self.memory.refusal_of(need));
            }
        }
    }

    /// Makes room for the need of a command that has run short, together with the memory for its admission, and for
    /// `padding` if possible.
    pub(super) fn admit_again(
        &mut self,
        (id, command, args): (SessionId, Command, Args),
        mut need: Need,
        padding: usize,
        is_valid: bool,
    ) -> Result<(), Fault> {
        let spec = command.spec;
        let db = self.database_of(id);
        let mut admitted = Need::default();
        self.add_command(&mut admitted, id, command, args, true);
        let mut eviction = Eviction::sparing(command, args);
        let mut fault = Fault::NO_MEMORY;
        let adds_data = spec.has(flags::WRITE) && command.needs.keeps;
        // Other writes, such as XCLAIM, state an upper bound that is far above their growth.
        let stated = if spec.has(flags::DENYOOM) { need.added() } else { 0 };
        if adds_data {
            self.check_growth(db, spec, args, stated)?;
        }
        self.memory.running.findings.is_growth_checked = is_valid;
        if adds_data && self.grows_oversized(db, spec, args, stated) {
            // A consumer of a full stream still needs room for its reply.
            if spec.has(flags::DENYOOM) {
                eviction = Eviction::NONE;
                fault = refusal("memoryLimit");
            }
        } else if adds_data && is_valid {
            eviction =
                eviction.adding(need.added().max(if spec.is_marked(marks::VALIDATES) { args.size() } else { 0 }));
        }
        if !spec.is_marked(marks::BUILDS) {
            // A handler that lacked working memory has not reached the check that adds these.
            need = self.supply().with_margins(&need);
        }
        if self.keyspace.is_repeated() || is_margin_waived() {
            (admitted.stored, need.stored, need.spare) = (0, 0, 0);
        }
        // The handler's need includes the stored value, and may include the effects.
        need.add_step(&admitted);
        let is_padded = padding > 0 && self.provide(need.clone().piece(padding), eviction);
        if !is_padded && !self.provide(&need, eviction) {
            return Err(fault);
        }
        // The log may grow into the place of a larger piece, which then needs another one.
        if need.effect_bytes > UNCHECKED && after_probe(|| self.supply().grow_buffers(need.effect_bytes)) {
            self.compact_for(&need);
        }
        self.secure(&admitted, eviction).map_err(|_| fault)
    }
}
