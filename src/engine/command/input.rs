//! Parses a session's input into commands and runs them. An in-process client passes its commands to [`Engine::call`]
//! instead, already parsed.
//!
//! Input is buffered while a request is incomplete, the session is blocked or paused, or its client is slow to read
//! replies. A session with much buffered input takes turns with the others. A request that does not fit in memory is
//! skipped with an OOM error if possible, and otherwise closes the session.

use super::buffers::has_room_for_reply;
use super::output::STALL_BYTES;
use crate::engine::clients::paused_input::{Spilled, spill_input};
use crate::engine::cluster::HELD;
use crate::engine::{Engine, Session, SessionId};
use crate::memory::{RESERVE, can_allocate_block, leaving, reserve_urgently};
use crate::resp::{Args, Fault, Parsed, Reply, Span, join};

const WRITES_PAUSED: Fault =
    Fault::Text("TRYAGAIN Writes are paused by CLIENT PAUSE, a failover, a shutdown or a snapshot");

/// Bytes of buffered input that one session may process before the others get their turn.
const TURN_BYTES: usize = 256 << 10;

/// A buffer grows to the full size of an argument once this fraction of it has arrived. A buffer that kept doubling
/// would become too large to move, and leave no contiguous space for the next size.
const ARRIVED_SHARE: usize = 16;

/// Room for the options that may follow a large argument, which would otherwise move the whole buffer.
const OPTIONS_BYTES: usize = 4 << 10;

/// Prefetches the keys of the requests at the start of `input`. Returns the length of those requests.
#[cfg(feature = "fast-paths")]
fn prefetch(keyspace: &mut crate::keyspace::Keyspace, db: usize, input: &[u8]) -> usize {
    let mut keys = [&[][..]; crate::keyspace::PREFETCH_BATCH];
    let (found, scanned) = crate::resp::upcoming_keys(input, &mut keys);
    if found > 1 {
        keyspace.prefetch(db, &keys[..found]);
    }
    scanned
}

impl Engine {
    /// Runs a client's input, and buffers the part that cannot run yet.
    #[inline(always)]
    pub(in crate::engine) fn accept(&mut self, id: SessionId, input: &[u8]) {
        self.make_room_for_input();
        let Some(session) = self.sessions.get(id) else { return };
        if session.pending.is_empty() && session.overflow.is_empty() && !session.holds_input() && !session.stalled {
            let taken = self.process(id, input, usize::MAX);
            if taken < input.len() {
                self.keep(id, &input[taken..]);
            }
        } else if self.keep(id, input) {
            self.go_on(id);
        }
    }

    /// Appends input to the session's buffer. Returns false if the caller has nothing to process: the session was
    /// closed for exceeding a limit, the input was spilled (handed to the host to hold), or the request was discarded
    /// for lack of memory.
    pub(in crate::engine) fn keep(&mut self, id: SessionId, rest: &[u8]) -> bool {
        let limit = self.sessions.limits.input;
        let Some(session) = self.sessions.get_mut(id) else { return false };
        if rest.is_empty() || session.closing || session.killed {
            return true;
        }
        let (whole, needed) = session.parser.as_ref().map_or((0, 0), |parser| parser.progress());
        let length = session.unprocessed() + rest.len();
        if length - whole.min(length) > limit {
            self.close_for_input(id);
            return false;
        }
        let held = session.pending.len();
        // The buffer doubles, but not beyond the known size of the request.
        let coming = if needed > 0 { needed.saturating_sub(session.unprocessed()) } else { held };
        let coming = coming + if needed > RESERVE { OPTIONS_BYTES } else { 0 };
        let more = rest.len().max(if coming / ARRIVED_SHARE <= held { coming } else { held });
        let skips_steps = more > RESERVE.max(rest.len()) && more / 4 > held;
        let least = if skips_steps { more } else { rest.len() };
        let may_spill = !session.overflow.is_empty() || cfg!(feature = "server") && self.pauses.is_active();
        let spilled =
            if may_spill { spill_input(&self.memory, &mut self.sessions, &self.pauses, id, rest) } else { Spilled::No };
        match spilled {
            Spilled::No => {}
            Spilled::Yes => return false,
            Spilled::Full => {
                self.close_for_input(id);
                return false;
            }
        }
        let grow = |engine: &mut Self| {
            let pending = engine.sessions.get_mut(id).map(|session| &mut session.pending);
            pending.is_some_and(|pending| {
                pending.capacity() - held >= rest.len()
                    || leaving(held + more, || pending.try_reserve_exact(more).ok()).is_some()
                    || leaving(held + least, || pending.try_reserve_exact(least).ok()).is_some()
            })
        };
        let size = length.max(needed);
        // A short request may use the allocator's reserve, so that reads and deletions work when memory is full.
        let grow_urgently = |engine: &mut Self| {
            // The requests of many clients must not use it up.
            let own = engine.sessions.get(id).map_or(0, |session| session.pending.capacity());
            let is_crowded = engine.sessions.buffer_bytes().saturating_sub(own) > crate::memory::UNCHECKED;
            if is_crowded && engine.memory.is_reserve_low(held + rest.len()) {
                return false;
            }
            let pending = engine.sessions.get_mut(id).map(|session| &mut session.pending);
            pending.is_some_and(|pending| held + rest.len() <= RESERVE / 2 && reserve_urgently(pending, rest.len()))
        };
        if !(grow(self) || self.make_piece_for_request(held + more, size) && grow(self) || grow_urgently(self)) {
            return self.discard_request(id, rest);
        }
        let Some(session) = self.sessions.get_mut(id) else { return false };
        session.pending.extend_from_slice(rest);
        if session.unprocessed() > 64 << 10 {
            self.bound_sessions();
        }
        self.sessions.note_buffers(id);
        self.check_client_memory(id);
        self.sessions.get(id).is_some_and(|session| !session.killed)
    }

    /// Closes a session whose input cannot be buffered.
    pub(super) fn close_for_input(&mut self, id: SessionId) {
        self.metrics.stats.input_limit_closed += 1;
        self.kill(id);
    }

    /// Discards a request that does not fit in memory, including the part that has yet to arrive, and replies with an
    /// OOM error. Closes the session instead if other input would be lost too. Always returns false.
    #[cold]
    pub(super) fn discard_request(&mut self, id: SessionId, rest: &[u8]) -> bool {
        let Some(session) = self.sessions.get_mut(id) else { return false };
        // A link gets no error reply. It is closed, and the other server has to send everything again.
        let waits = session.link.is_some() || session.holds_input() || session.stalled;
        let held = session.unprocessed();
        if !waits && session.parser.as_mut().is_some_and(|parser| parser.refuse(held)) {
            (session.pending, session.processed) = (Vec::new(), 0);
            let taken = self.process(id, rest, usize::MAX);
            self.keep(id, &rest[taken..]);
        } else if let Some(parsed) =
            session.parser.as_mut().filter(|_| !waits).and_then(|parser| parser.refuse_after_parsed())
        {
            // At most an incomplete length line remains in the buffer.
            session.pending = session.pending[session.processed + parsed..].to_vec();
            session.processed = 0;
            let (line, rest) = rest.split_at(rest.len().min(64));
            session.pending.extend_from_slice(line);
            self.go_on(id);
            self.accept(id, rest);
        } else {
            self.close_for_input(id);
        }
        self.sessions.note_buffers(id);
        false
    }

    /// Continues with a session's buffered and spilled input.
    pub(in crate::engine) fn go_on(&mut self, id: SessionId) {
        self.process_pending(id);
        if self.sessions.get(id).is_some_and(|session| !session.overflow.is_empty()) {
            self.resume_spilled_input(id);
        }
        self.sessions.watch_idle(id);
    }

    fn process_pending(&mut self, id: SessionId) {
        let Some(session) = self.sessions.get_mut(id) else { return };
        if session.pending.is_empty() || session.holds_input() || session.stalled {
            return;
        }
        let mut pending = std::mem::take(&mut session.pending);
        let start = std::mem::take(&mut session.processed);
        let processed = self.holding(|engine| {
            engine.memory.running.held.input += pending.capacity();
            engine.process(id, &pending[start..], TURN_BYTES)
        });
        let done = start + processed;
        let max_idle = self.memory.max_idle_buffer(&self.sessions);
        if let Some(session) = self.sessions.get_mut(id) {
            if done == pending.len() {
                // A small buffer is kept for the next request.
                if pending.capacity() <= max_idle {
                    pending.clear();
                    session.pending = pending;
                }
            } else {
                // The remaining input is moved to the front only when it is the smaller part. Otherwise, a client that
                // reads its replies in small pieces would cause all of its input to be moved for each piece.
                if done > pending.len() / 2 {
                    pending.drain(..done);
                    pending.shrink_to((2 * pending.len()).max(64 << 10));
                } else {
                    session.processed = done;
                }
                session.pending = pending;
            }
        }
        self.sessions.note_buffers(id);
    }

    /// Runs the complete requests at the start of `bytes`, and yields once they reach `max_bytes`. Returns the number
    /// of bytes consumed.
    fn process(&mut self, id: SessionId, bytes: &[u8], max_bytes: usize) -> usize {
        let Some(processed) = self.holding(|engine| engine.run_requests(id, bytes, max_bytes)) else {
            return bytes.len();
        };
        if self.sessions.get(id).is_some_and(|session| session.unsent() > 0 || session.closing || session.killed) {
            self.sessions.list(id);
            self.check_output_limit(id);
        }
        self.check_client_memory(id);
        self.check_lost(id);
        processed
    }

    /// The part of that during which the session's output is on loan. Returns `None` if the session cannot take input.
    fn run_requests(&mut self, id: SessionId, bytes: &[u8], max_bytes: usize) -> Option<usize> {
        let limits = self.keyspace.limits.bulk;
        let session = self.sessions.get_mut(id)?;
        let mut parser = session.parser.take()?;
        let mut out = session.take_output();
        let (mut at, mut made_room_for) = (0, 0);
        parser.may_run_short = true;
        #[cfg(feature = "fast-paths")]
        let mut prefetched = 0;
        self.metrics.carry(true);
        self.sessions.note_buffers(id);
        while let Some(session) = self.sessions.get_mut(id) {
            if session.holds_input() {
                break;
            }
            // A replica never stalls, because its input acknowledges the output that it was sent.
            if (out.len() > STALL_BYTES || !has_room_for_reply(&mut out))
                && session.follower.is_none()
                && self.sessions.stall(&self.memory, id, out.len())
            {
                break;
            }
            if at == bytes.len() && at > 0 {
                break;
            }
            let Some(session) = self.sessions.get_mut(id) else { break };
            if at >= max_bytes {
                self.sessions.yield_turn(id);
                break;
            }
            let trusted = session.authenticated || self.acl.needs_no_password();
            #[cfg(feature = "fast-paths")]
            if at >= prefetched && self.keyspace.gains_from_prefetch(session.db) {
                prefetched = at + prefetch(&mut self.keyspace, session.db, &bytes[at..]);
            }
            match parser.next(&bytes[at..], limits, trusted) {
                Ok(Parsed::Incomplete) => match parser.take_shortage() {
                    0 => break,
                    bytes
                        if std::mem::replace(&mut made_room_for, bytes) != bytes
                            && self.make_piece_for_request(bytes, parser.progress().0) => {}
                    _ => at += parser.refuse_after_parsed().unwrap_or(0),
                },
                Ok(Parsed::Nothing(taken)) => {
                    at += taken;
                    if parser.has_refused() {
                        self.refuse_unread(id, &mut out);
                    }
                }
                Ok(Parsed::Request(taken)) => {
                    let args = parser.args(&bytes[at..]);
                    if taken > RESERVE && out.is_empty() {
                        // The output buffer cannot move while the command runs, and could fragment the space that its
                        // value needs.
                        out = Vec::new();
                    }
                    if !has_room_for_reply(&mut out) {
                        self.grow_output(&mut out);
                    }
                    self.memory.running.held.output = out.capacity() + args.len() * size_of::<Span>();
                    if !self.run(id, args, &mut out) {
                        break;
                    }
                    at += taken;
                    // Pushes that arrived while the command ran follow its reply.
                    if let Some(session) = self.sessions.get_mut(id).filter(|session| !session.out.is_empty()) {
                        join(&mut out, &mut session.out);
                    }
                }
                Err(text) => {
                    session.closing = true;
                    self.metrics.count_error("ERR".into());
                    Reply::new(&mut out, false).error(&Fault::made(text));
                    at = bytes.len();
                    break;
                }
            }
        }
        #[cfg(feature = "fast-paths")]
        self.keyspace.end_prefetch();
        self.metrics.carry(false);
        let max_idle = self.memory.max_idle_buffer(&self.sessions);
        let session = self.sessions.get_mut(id)?;
        if session.killed {
            out.clear();
        }
        session.out = out;
        parser.trim(max_idle);
        session.parser = Some(parser);
        Some(at)
    }

    /// Replies with an OOM error to a request that did not fit in memory, and makes an open transaction fail.
    #[cold]
    pub fn refuse_unread(&mut self, id: SessionId, out: &mut Vec<u8>) {
        if let Some(transaction) = self.sessions.get_mut(id).and_then(|session| session.transaction.as_mut()) {
            transaction.is_aborted = true;
        }
        self.refuse(id, &Fault::NO_MEMORY, out);
    }

    /// Runs one command for a session and appends its reply to `out`. This is the entry point for in-process clients,
    /// so no RESP is parsed.
    #[inline]
    pub fn call(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) {
        if args.len() > 0 && self.sessions.get(id).is_some_and(|session| !session.holds_input()) {
            if !self.run(id, args, out) {
                self.refuse_postponed(id, args, out);
            }
            if let Some(session) = self.sessions.get_mut(id)
                && (session.unsent() > 0 || session.killed || session.closing)
            {
                self.sessions.list(id);
            }
        }
        self.finish();
    }

    /// Ends a batch of commands: runs the buffered input of unblocked sessions, sends BCAST invalidations and feeds the
    /// replicas.
    #[inline]
    pub(in crate::engine) fn finish(&mut self) {
        while let Some(id) = self.sessions.next_resumable() {
            self.go_on(id);
        }
        if self.tracking.is_active() {
            self.broadcast_changes();
        }
        self.feed_followers();
    }

    /// Fails a postponed command whose caller needs an immediate reply, with an error that names the cause.
    #[cold]
    fn refuse_postponed(&mut self, id: SessionId, args: Args, out: &mut Vec<u8>) {
        let command = self.table.find_checked(&mut self.metrics, args).ok();
        let Some(session) = self.sessions.get(id) else { return };
        let is_paused = |command| {
            self.pauses.applies_to(session, command, self.scripts.request_flags(&self.sessions, id, command, args))
        };
        let (fault, ends_transaction) = if self.loading.serves_early() {
            (Fault::LOADING, false)
        } else if session.internal && self.pauses.is_active() && command.is_some_and(is_paused) {
            (WRITES_PAUSED, session.transaction.is_some())
        } else if session.paused && self.cluster.holds_slots() && !self.scripts.is_running() {
            (HELD, args.is(0, "exec"))
        } else {
            return;
        };
        let session = self.sessions.caller(id);
        session.paused = false;
        if ends_transaction {
            session.transaction = None;
            self.unwatch_all(id);
        }
        if let Some(command) = command {
            self.metrics.count_rejected(command);
        }
        self.refuse(id, &fault, out);
    }

    /// Refuses the requests of the sessions that hold the most unprocessed input, while all together hold too much. Closes those
    /// that hold more than one request. It visits all sessions, so it is called only when one of them holds a lot.
    #[cold]
    pub(super) fn bound_sessions(&mut self) {
        let input = self.sessions.limits.all_input;
        // `discard_request` can call this function again. Lifting the limit prevents a recursion for each session.
        self.sessions.limits.all_input = usize::MAX;
        while let Some(id) = self.sessions.largest(input, Session::unprocessed) {
            self.discard_request(id, &[]);
        }
        self.sessions.limits.all_input = input;
    }

    /// Processes spilled input for as long as the session can run it.
    #[cold]
    pub(super) fn resume_spilled_input(&mut self, id: SessionId) {
        let Some(mut waiting) = self.sessions.get_mut(id).map(|session| std::mem::take(&mut session.overflow)) else {
            return;
        };
        while let Some(session) = self.sessions.get_mut(id) {
            let Some(bytes) = waiting.next_len().filter(|_| !session.holds_input() && !session.stalled) else {
                return session.overflow.append(waiting);
            };
            let has_reserve = |engine: &Self| engine.memory.usage().is_some_and(|usage| !usage.exhausted);
            if !(can_allocate_block(bytes) || self.make_piece(bytes) || has_reserve(self)) {
                return self.close_for_input(id);
            }
            self.accept(id, &waiting.pop());
        }
    }
}
