//! Writes replies directly into a session's output buffer. Handlers use RESP3's types, and a RESP2 session gets the
//! closest equivalent, such as a flat array for a map and a bulk string for a double.
//!
//! A reply may be larger than the free memory. Bytes that do not fit are counted instead of written, and [`lost`]
//! reports that. The engine then frees memory and runs the command again, or replies with an error. Handlers therefore
//! need no checks, except that a write must call [`Reply::check`] or [`Reply::reserve`] before it changes data.

use super::Fault;
use crate::bytes::number::{I64_TEXT, format_i64, integral, push_f64, push_i64};
use crate::bytes::{append, append_array, append_inlined};
use crate::memory::{Probe, UNCHECKED, leaving};
use std::cell::Cell;

thread_local! {
    /// The number of reply bytes that were dropped for lack of memory.
    static LOST: Cell<usize> = const { Cell::new(0) };
}

/// Whether any bytes were dropped for lack of memory since the last call. Resets the count.
#[inline]
pub fn lost() -> bool {
    LOST.take() > 0
}

/// Like [`lost`], without resetting the count.
pub fn is_lost() -> bool {
    lost_bytes() > 0
}

/// The number of bytes dropped since the last call of [`lost`].
pub fn lost_bytes() -> usize {
    LOST.get()
}

/// The bytes that a bulk string of `length` bytes takes in a reply.
pub fn bulk_size(length: usize) -> usize {
    length.saturating_add(6 + length.checked_ilog10().unwrap_or(0) as usize)
}

/// The most bytes that a one-digit status code takes in a reply.
pub const CODE_SIZE: usize = ":-1\r\n".len();

/// The preferred minimum growth of an output buffer when there is not enough memory to double it.
const GROWTH_STEP: usize = 64 << 10;

/// The spare capacity that a long output keeps for the short replies that follow.
pub const REPLY_SLACK: usize = 4 << 10;

/// Reserves `more` bytes, provided that a contiguous block of `spared` bytes stays free.
fn make_room(out: &mut Vec<u8>, more: usize, spared: usize) -> bool {
    let whole = out.len().saturating_add(more);
    let grow = || {
        // Without some slack, the next few bytes would make a long output move.
        let slack = if more > GROWTH_STEP { REPLY_SLACK } else { 0 };
        let done = out.try_reserve(more.saturating_add(slack)).is_ok()
            || out.try_reserve_exact(more.max(GROWTH_STEP).saturating_add(slack)).is_ok()
            || out.try_reserve_exact(more).is_ok();
        done.then_some(())
    };
    let mut held = Probe::default();
    (spared == 0 || held.take(spared))
        && (leaving(whole, grow).is_some() || {
            // The command did not hold the trial allocation, so its next attempt does not need it twice.
            crate::memory::exclude_from_miss(spared);
            false
        })
}

/// Moves the contents of `more` to the end of `out`. If they do not fit, they are dropped and [`lost`] reports it.
pub fn join(out: &mut Vec<u8>, more: &mut Vec<u8>) {
    if out.is_empty() {
        std::mem::swap(out, more);
    } else {
        Reply::new(out, false).raw(more);
        more.clear();
    }
}

/// Writes replies into an output buffer.
pub struct Reply<'a> {
    out: &'a mut Vec<u8>,
    resp3: bool,
    /// Nobody reads the reply, so a write goes ahead even if it is lost.
    is_unread: bool,
    /// The bytes that must stay free once the output is longer than `long_from`.
    spared: usize,
    long_from: usize,
    is_for_write: bool,
    /// The output length for which a write's reply had to use the `spared` bytes, or 0.
    excessive_length: usize,
    /// The output is not grown beyond this length. Further bytes count as lost.
    max_length: usize,
}

/// Keeps a long reply from taking the memory that its command needs for allocations that cannot fail.
pub struct ReplyBounds {
    /// Bytes that must stay free.
    pub spared: usize,
    /// The length up to which the output may grow regardless.
    pub admitted: usize,
    /// Whether the command is a write. It may have changed data already, so its reply continues, and only
    /// [`Reply::check`] fails.
    pub is_for_write: bool,
}

/// The position of a header whose length is filled in later. See [`Reply::defer`].
#[must_use = "a deferred length has to be filled in"]
pub struct Mark(usize);

impl<'a> Reply<'a> {
    /// A writer that appends to `out`.
    #[inline]
    pub fn new(out: &'a mut Vec<u8>, resp3: bool) -> Self {
        Reply {
            out,
            resp3,
            is_unread: false,
            spared: 0,
            long_from: 0,
            is_for_write: false,
            excessive_length: 0,
            max_length: usize::MAX,
        }
    }

    /// Applies the bounds of a command's reply.
    #[inline]
    pub fn within(self, ReplyBounds { spared, admitted, is_for_write }: ReplyBounds) -> Self {
        Reply { spared, long_from: self.out.len().max(admitted) + REPLY_SLACK, is_for_write, ..self }
    }

    /// Stops growing the output at this length.
    #[inline]
    pub fn up_to(self, max_length: usize) -> Self {
        Reply { max_length, ..self }
    }

    /// Marks the reply to a replayed command, which nobody reads.
    #[inline]
    pub fn unread_if(self, is_unread: bool) -> Self {
        Reply { is_unread, ..self }
    }

    /// Whether nobody reads the reply.
    #[inline]
    pub fn is_unread(&self) -> bool {
        self.is_unread
    }

    /// Whether so much has been dropped that no retry could fit the reply.
    #[inline]
    pub fn is_hopeless(&self) -> bool {
        lost_bytes() > self.max_length
    }

    /// Fails if the reply so far is incomplete. A write that returns data calls this before it removes that data.
    #[inline]
    pub fn check(&self) -> Result<(), Fault> {
        if (is_lost() || self.excessive_length > 0) && !self.is_unread {
            LOST.set(lost_bytes().max(self.excessive_length.saturating_sub(self.out.len())).max(1));
            return Err(Fault::REPLY_LOST);
        }
        Ok(())
    }

    /// Reserves `bytes` more, for a write that changes data while it replies.
    pub fn reserve(&mut self, bytes: usize) -> Result<(), Fault> {
        // A deferred header needs space for any number.
        let bytes = bytes.saturating_add(2 * I64_TEXT);
        if !self.is_unread {
            self.has_room(bytes);
        }
        self.check()
    }

    /// Frees the capacity that [`Reply::reserve`] added.
    pub fn release(&mut self) {
        self.out.shrink_to(self.out.len() + 256);
    }

    /// Lets `write` append to the output. It returns the number of bytes that it had to leave out.
    #[cfg(feature = "json")]
    pub fn write_with(&mut self, write: impl FnOnce(&mut Vec<u8>) -> usize) {
        let (length, capacity) = (self.out.len(), self.out.capacity());
        let mut missing = write(self.out);
        let spared = if self.is_for_write { 0 } else { self.spared_at(self.out.len()) };
        if spared > 0 && self.out.capacity() > capacity && !Probe::default().take(spared) {
            missing = missing.saturating_add(self.out.len() - length).max(1);
            self.out.truncate(length);
            self.out.shrink_to(capacity);
        }
        LOST.set(lost_bytes().saturating_add(missing));
    }

    /// Whether the session uses RESP3.
    #[inline]
    pub fn resp3(&self) -> bool {
        self.resp3
    }

    /// Bytes in the output so far, for [`Reply::rewind`].
    #[inline]
    pub fn written(&self) -> usize {
        self.out.len()
    }

    /// Discards everything after the first `length` bytes.
    #[inline]
    pub fn rewind(&mut self, length: usize) {
        self.out.truncate(length);
    }

    /// Whether `more` bytes fit, after growing the buffer if necessary.
    #[inline(always)]
    fn has_room(&mut self, more: usize) -> bool {
        self.has_room_for(more, || more)
    }

    /// [`Reply::has_room`] where `more` is only a bound on the size that `exact` computes.
    #[inline(always)]
    fn has_room_for(&mut self, more: usize, exact: impl FnOnce() -> usize) -> bool {
        self.out.capacity() - self.out.len() >= more || self.grow(more, exact())
    }

    /// The bytes that must stay free if the output grows to this length.
    fn spared_at(&self, length: usize) -> usize {
        if length > self.long_from && self.spared > UNCHECKED { self.spared } else { 0 }
    }

    /// Reserves `more` bytes, of which about `exact` will be written. After a failure, it only counts them.
    #[cold]
    #[inline(never)]
    fn grow(&mut self, more: usize, exact: usize) -> bool {
        let length = self.out.len().saturating_add(more);
        let spared = self.spared_at(length);
        if !is_lost() && length <= self.max_length {
            if make_room(self.out, more, spared) {
                return true;
            }
            if spared > 0 && self.is_for_write && make_room(self.out, more, 0) {
                self.excessive_length = length;
                return true;
            }
        }
        LOST.set(lost_bytes().saturating_add(exact.max(1)));
        false
    }

    /// Appends bytes that are already RESP.
    #[inline]
    pub fn raw(&mut self, bytes: &[u8]) {
        if self.has_room(bytes.len()) {
            append(self.out, bytes);
        }
    }

    /// [`Reply::raw`] for a short array.
    #[inline(always)]
    fn put<const N: usize>(&mut self, bytes: &[u8; N]) {
        if self.has_room(N) {
            append_array(self.out, bytes);
        }
    }

    #[inline]
    fn header(&mut self, kind: u8, number: i64) {
        self.header_inlined(kind, number);
    }

    /// [`Reply::header`], inlined for [`Reply::bulk`].
    #[cfg_attr(feature = "fast-paths", inline(always))]
    fn header_inlined(&mut self, kind: u8, number: i64) {
        match number {
            0..10 => self.put(&[kind, b'0' + number as u8, b'\r', b'\n']),
            10..100 => {
                // Divides by 10 with a multiplication and a shift.
                let tens = (number as u32 * 205) >> 11;
                let ones = number as u32 - tens * 10;
                self.put(&[kind, b'0' + tens as u8, b'0' + ones as u8, b'\r', b'\n']);
            }
            _ => self.long_header(kind, number),
        }
    }

    #[inline(never)]
    fn long_header(&mut self, kind: u8, number: i64) {
        if self.has_room_for(I64_TEXT + 3, || 5 + number.unsigned_abs().checked_ilog10().unwrap_or(0) as usize) {
            self.out.push(kind);
            push_i64(self.out, number);
            append(self.out, b"\r\n");
        }
    }

    /// `+OK`.
    #[inline]
    pub fn ok(&mut self) {
        self.put(b"+OK\r\n");
    }

    /// A simple string. `text` must not contain CR or LF.
    pub fn simple(&mut self, text: &str) {
        self.line(b'+', text.as_bytes());
    }

    fn line(&mut self, kind: u8, text: &[u8]) {
        if self.has_room(text.len() + 3) {
            self.out.push(kind);
            self.out.extend_from_slice(text);
            self.out.extend_from_slice(b"\r\n");
        }
    }

    /// An error. CR and LF in the message become spaces, so that client input cannot inject another reply.
    pub fn error(&mut self, fault: &Fault) {
        let start = self.out.len() + 1;
        let was_lost = is_lost();
        self.line(b'-', &fault.bytes());
        // An error that quotes a long argument may not fit.
        if !was_lost && lost() {
            self.line(b'-', &Fault::REPLY_LOST.bytes());
        }
        let end = self.out.len().saturating_sub(2);
        let text = self.out.get_mut(start..end).unwrap_or_default();
        text.iter_mut().filter(|byte| matches!(byte, b'\r' | b'\n')).for_each(|byte| *byte = b' ');
    }

    /// An integer.
    #[inline]
    pub fn int(&mut self, number: i64) {
        self.header(b':', number);
    }

    /// A count as an integer.
    #[inline]
    pub fn count(&mut self, number: usize) {
        self.header(b':', number as i64);
    }

    /// The integer 1 or 0 in both protocols. Redis commands use this instead of RESP3's boolean.
    #[inline]
    pub fn flag(&mut self, yes: bool) {
        self.put(&[b':', b'0' + yes as u8, b'\r', b'\n']);
    }

    /// RESP3's boolean; 1 or 0 in RESP2.
    pub fn boolean(&mut self, yes: bool) {
        match (self.resp3, yes) {
            (true, true) => self.raw(b"#t\r\n"),
            (true, false) => self.raw(b"#f\r\n"),
            _ => self.flag(yes),
        }
    }

    /// A bulk string.
    #[inline(never)]
    pub fn bulk(&mut self, bytes: &[u8]) {
        if self.has_room_for(bytes.len() + 24, || bulk_size(bytes.len())) {
            self.header_inlined(b'$', bytes.len() as i64);
            append_inlined(self.out, bytes);
            append_array(self.out, b"\r\n");
        }
    }

    /// An integer as a bulk string.
    #[inline]
    pub fn bulk_int(&mut self, number: i64) {
        let mut buffer = [0; I64_TEXT];
        self.bulk(format_i64(number, &mut buffer));
    }

    /// A verbatim string (`txt`, `mkd`) in RESP3, a bulk string in RESP2.
    pub fn verbatim(&mut self, format: &str, text: &[u8]) {
        if self.resp3 {
            self.header(b'=', text.len() as i64 + 4);
            self.raw(format.as_bytes());
            self.line(b':', text);
        } else {
            self.bulk(text);
        }
    }

    /// A double: RESP3's own type, a bulk string in RESP2.
    pub fn double(&mut self, number: f64) {
        // Most scores are integers, which need no temporary buffer. Zero has a sign.
        if let Some(whole) = integral(number).filter(|&whole| cfg!(feature = "fast-paths") && whole != 0) {
            return if self.resp3 { self.header(b',', whole) } else { self.bulk_int(whole) };
        }
        let mut text = Vec::with_capacity(24);
        push_f64(&mut text, number);
        if self.resp3 {
            self.line(b',', &text);
        } else {
            self.bulk(&text);
        }
    }

    /// No value: `_` in RESP3, the null bulk string in RESP2.
    #[inline]
    pub fn null(&mut self) {
        self.raw(if self.resp3 { b"_\r\n" } else { b"$-1\r\n" });
    }

    /// No array: `_` in RESP3, the null array in RESP2.
    #[inline]
    pub fn null_array(&mut self) {
        self.raw(if self.resp3 { b"_\r\n" } else { b"*-1\r\n" });
    }

    /// Opens an array of `length` replies.
    #[inline]
    pub fn array(&mut self, length: usize) {
        self.header(b'*', length as i64);
    }

    /// Opens a map of `pairs` key and value replies; a flat array of twice as many in RESP2.
    pub fn map(&mut self, pairs: usize) {
        if self.resp3 {
            self.header(b'%', pairs as i64);
        } else {
            self.header(b'*', pairs as i64 * 2);
        }
    }

    /// Opens a set of `length` replies; an array in RESP2.
    pub fn set(&mut self, length: usize) {
        self.header(if self.resp3 { b'~' } else { b'*' }, length as i64);
    }

    /// Opens a push of `length` replies; an array in RESP2.
    pub fn push(&mut self, length: usize) {
        self.header(if self.resp3 { b'>' } else { b'*' }, length as i64);
    }

    /// Marks the current position for a header whose length is not known yet.
    pub fn defer(&mut self) -> Mark {
        Mark(self.out.len())
    }

    /// Puts an array header of `length` at the mark. Moves what was written since: O(bytes since the mark).
    pub fn fill_array(&mut self, mark: Mark, length: usize) {
        self.fill(mark, b'*', length as i64);
    }

    /// Puts a map header of `pairs` at the mark. Moves what was written since: O(bytes since the mark).
    pub fn fill_map(&mut self, mark: Mark, pairs: usize) {
        let (kind, number) = if self.resp3 { (b'%', pairs) } else { (b'*', pairs * 2) };
        self.fill(mark, kind, number as i64);
    }

    /// Puts a set header of `length` at the mark. Moves what was written since: O(bytes since the mark).
    pub fn fill_set(&mut self, mark: Mark, length: usize) {
        self.fill(mark, if self.resp3 { b'~' } else { b'*' }, length as i64);
    }

    /// Makes a bulk string of the bytes that were written since the mark. O(those bytes).
    pub fn fill_bulk(&mut self, mark: Mark) {
        let length = self.out.len() - mark.0;
        self.fill(mark, b'$', length as i64);
        self.put(b"\r\n");
    }

    fn fill(&mut self, mark: Mark, kind: u8, number: i64) {
        self.insert(mark, &mut |reply| reply.header(kind, number));
    }

    /// Inserts the output of `write` at the mark. Moves what was written since: O(bytes since the mark).
    pub fn insert(&mut self, mark: Mark, write: &mut dyn FnMut(&mut Reply)) {
        let end = self.out.len();
        write(self);
        let inserted = self.out.len() - end;
        self.out[mark.0..].rotate_right(inserted);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(resp3: bool, write: impl FnOnce(&mut Reply)) -> String {
        let mut out = b"x".to_vec();
        write(&mut Reply::new(&mut out, resp3));
        String::from_utf8(out[1..].to_vec()).unwrap()
    }

    #[test]
    fn every_type_in_both_protocols() {
        let all = |reply: &mut Reply| {
            reply.map(1);
            reply.set(2);
            reply.double(1.5);
            reply.boolean(true);
            reply.null();
            reply.null_array();
            reply.verbatim("txt", b"hi");
            reply.int(-12);
            reply.push(1);
        };
        assert_eq!(written(false, all), "*2\r\n*2\r\n$3\r\n1.5\r\n:1\r\n$-1\r\n*-1\r\n$2\r\nhi\r\n:-12\r\n*1\r\n");
        assert_eq!(written(true, all), "%1\r\n~2\r\n,1.5\r\n#t\r\n_\r\n_\r\n=6\r\ntxt:hi\r\n:-12\r\n>1\r\n");
    }

    #[test]
    fn a_deferred_header_is_inserted_at_its_mark() {
        let text = written(false, |reply| {
            let mark = reply.defer();
            reply.bulk(b"abc");
            reply.fill_array(mark, 12);
        });
        assert_eq!(text, "*12\r\n$3\r\nabc\r\n");
    }

    #[test]
    fn errors_cannot_carry_a_second_reply() {
        assert_eq!(written(false, |reply| reply.error(&Fault::made("ERR a\r\n+OK"))), "-ERR a  +OK\r\n");
    }
}
