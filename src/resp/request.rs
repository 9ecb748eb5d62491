//! An incremental parser for RESP and inline requests.
//!
//! The arguments of a RESP request are spans of the input, not copies. The parser keeps its progress in an incomplete
//! request, so parsing takes linear time even if a client sends one byte at a time. It never allocates memory based on
//! a length that the client announces.

use crate::memory::sparing;

/// The position of an argument in the request's bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(C)]
pub struct Span {
    /// Offset of the first byte.
    pub start: u32,
    /// Length in bytes.
    pub len: u32,
}

/// The arguments of one command; the first is its name.
#[derive(Clone, Copy)]
pub struct Args<'a> {
    bytes: &'a [u8],
    spans: &'a [Span],
}

impl<'a> Args<'a> {
    /// The arguments at `spans` in `bytes`. A span that is out of bounds reads as empty.
    #[inline]
    pub fn new(bytes: &'a [u8], spans: &'a [Span]) -> Self {
        Args { bytes, spans }
    }

    /// The number of arguments, including the command's name.
    #[inline]
    #[allow(clippy::len_without_is_empty)]
    pub fn len(&self) -> usize {
        self.spans.len()
    }

    /// The bytes from the start of the first argument to the end of the last, including the framing between them. O(1).
    #[inline]
    pub fn size(&self) -> usize {
        let end = |span: &Span| span.start as usize + span.len as usize;
        self.spans.last().map_or(0, end).saturating_sub(self.spans.first().map_or(0, |span| span.start as usize))
    }

    /// The argument at `index`, where 0 is the command's name. Panics if `index` is out of bounds, which the arity
    /// check prevents for required arguments.
    #[inline(never)]
    pub fn at(&self, index: usize) -> &'a [u8] {
        self.at_once(index)
    }

    /// [`Args::at`], inlined for hot paths.
    #[inline(always)]
    pub fn at_once(&self, index: usize) -> &'a [u8] {
        let span = self.spans[index];
        self.bytes.get(span.start as usize..span.start as usize + span.len as usize).unwrap_or_default()
    }

    /// The argument at `index`, if there is one.
    #[inline]
    pub fn get(&self, index: usize) -> Option<&'a [u8]> {
        (index < self.spans.len()).then(|| self.at(index))
    }

    /// All arguments from `from` on.
    pub fn iter_from(
        &self,
        from: usize,
    ) -> impl DoubleEndedIterator<Item = &'a [u8]> + ExactSizeIterator + Clone + use<'a> {
        let args = *self;
        (from.min(args.len())..args.len()).map(move |index| args.at(index))
    }

    /// The arguments from `from` on, as a command of their own.
    pub fn skip(&self, from: usize) -> Args<'a> {
        Args { bytes: self.bytes, spans: self.spans.get(from..).unwrap_or_default() }
    }

    /// Whether the argument at `index` exists and equals `token`, ignoring case.
    #[inline(never)]
    pub fn is(&self, index: usize, token: &str) -> bool {
        // Most comparisons fail, and comparing the lengths is the fastest way to find out.
        self.spans.get(index).is_some_and(|span| span.len as usize == token.len())
            && self.at(index).eq_ignore_ascii_case(token.as_bytes())
    }

    /// Appends the arguments as one RESP array of bulk strings.
    pub fn write_resp(&self, out: &mut Vec<u8>) {
        let mut reply = super::Reply::new(out, false);
        reply.array(self.len());
        for arg in self.iter_from(0) {
            reply.bulk(arg);
        }
    }
}

/// A protocol error. The message is sent to the client, and the connection is closed.
pub type ProtocolFault = String;

/// The result of [`Parser::next`].
#[derive(Debug, PartialEq, Eq)]
pub enum Parsed {
    /// More input is needed.
    Incomplete,
    /// A complete request of this many bytes. [`Parser::args`] returns its arguments.
    Request(usize),
    /// This many bytes without a command to run: an empty line, an empty array, or part of a refused request.
    Nothing(usize),
}

/// The maximum length of an inline request or of a length line, in bytes, as in Redis.
const MAX_LINE: usize = 64 * 1024;

/// The parser state for one session's input.
#[derive(Default)]
pub struct Parser {
    spans: Vec<Span>,
    /// The unquoted arguments of an inline request. The spans point into this buffer if `inline` is set.
    unquoted: Vec<u8>,
    inline: bool,
    /// The number of arguments still to come, or `None` between requests.
    missing: Option<usize>,
    /// The offset at which to resume, from the start of the request.
    at: usize,
    /// The number of bytes after `at` that are known to contain no line end, so that they are not searched twice.
    searched: usize,
    /// The size of the request up to the end of the current argument, or 0 if that argument's length is not known yet.
    needed: usize,
    /// While a refused request is being discarded, the remaining bytes of the current argument.
    refused: Option<usize>,
    /// Whether a refused request has been fully discarded since the last call of [`Parser::has_refused`].
    has_refused: bool,
    /// Whether the caller checks [`Parser::take_shortage`]. Otherwise running out of memory is fatal.
    pub may_run_short: bool,
    /// The size of the list of arguments that did not fit in memory, or 0.
    shortage: usize,
}

impl Parser {
    /// Parses one request at the start of `input`. If it is incomplete, call again with the same bytes followed by
    /// more. `trusted` is false before AUTH, when Redis allows only small requests.
    #[inline]
    pub fn next(&mut self, input: &[u8], max_bulk: usize, trusted: bool) -> Result<Parsed, ProtocolFault> {
        if self.refused.is_some() {
            return self.discard_refused(input, max_bulk);
        }
        if self.missing.is_none() {
            match input.first() {
                None => return Ok(Parsed::Incomplete),
                Some(b'*') => {}
                Some(_) => return self.next_inline(input),
            }
            let Some((count, next)) = self.number_line(input, 0, "too big mbulk count string")? else {
                return Ok(Parsed::Incomplete);
            };
            self.inline = false;
            self.spans.clear();
            match count {
                Some(count) if count <= i32::MAX as i64 => {
                    if count <= 0 {
                        self.at = 0;
                        return Ok(Parsed::Nothing(next));
                    }
                    if count > 10 && !trusted {
                        return Err("ERR Protocol error: unauthenticated multibulk length".into());
                    }
                    self.missing = Some(count as usize);
                }
                _ => return Err("ERR Protocol error: invalid multibulk length".into()),
            }
            self.at = next;
        }
        let mut missing = self.missing.unwrap_or_default();
        let mut at = self.at;
        while missing > 0 {
            #[cfg(feature = "fast-paths")]
            if let Some(span) = short_argument(input, at).filter(|span| span.len as usize <= max_bulk)
                && self.spans.len() < self.spans.capacity()
            {
                self.spans.push(span);
                (at, missing, self.searched) = ((span.start + span.len) as usize + 2, missing - 1, 0);
                continue;
            }
            let line = match input.get(at) {
                None => None,
                Some(b'$') => self.number_line(input, at, "too big bulk count string")?,
                Some(&byte) => return Err(format!("ERR Protocol error: expected '$', got '{}'", byte as char)),
            };
            let Some((length, start)) = line else {
                self.needed = 0;
                return Ok(self.pause(at, missing));
            };
            let length = match length {
                Some(length) if length >= 0 && length as u64 <= max_bulk as u64 => length as usize,
                _ => return Err("ERR Protocol error: invalid bulk length".into()),
            };
            if length > 16384 && !trusted {
                return Err("ERR Protocol error: unauthenticated bulk length".into());
            }
            let end = start + length;
            if input.len() < end + 2 {
                self.needed = end + 2;
                return Ok(self.pause(at, missing));
            }
            if self.spans.len() == self.spans.capacity() && !self.grow_spans(missing) {
                return Ok(self.pause(at, missing));
            }
            self.spans.push(Span { start: start as u32, len: length as u32 });
            at = end + 2;
            missing -= 1;
        }
        (self.at, self.needed) = (0, 0);
        self.missing = None;
        Ok(Parsed::Request(at))
    }

    /// Returns the size of the request up to its last complete argument, and up to the end of the current argument. The
    /// latter is 0 if it is not known yet.
    pub fn progress(&self) -> (usize, usize) {
        (self.at, self.needed)
    }

    /// Refuses the current request because it does not fit in memory. The caller drops the `held` bytes that have
    /// arrived, and the parser discards the rest. Returns false unless the input ends within an argument of known
    /// length.
    pub fn refuse(&mut self, held: usize) -> bool {
        let can = self.missing.is_some() && self.needed > held;
        if can {
            self.refused = Some(self.needed - held);
            self.missing = self.missing.map(|missing| missing - 1);
            (self.spans, self.at, self.needed) = (Vec::new(), 0, 0);
        }
        can
    }

    /// Grows the list of arguments, of which `missing` are still to come.
    #[cold]
    fn grow_spans(&mut self, missing: usize) -> bool {
        let more = missing.min(self.spans.len());
        if !self.may_run_short || self.spans.len() < 1024 || sparing(|| self.spans.try_reserve_exact(more)).is_ok() {
            return true;
        }
        (self.shortage, self.needed) = ((self.spans.len() + more) * size_of::<Span>(), 0);
        false
    }

    /// The bytes that were lacking if the last request was reported as incomplete for lack of memory, or 0.
    pub fn take_shortage(&mut self) -> usize {
        std::mem::take(&mut self.shortage)
    }

    /// Refuses the current request between two arguments. Returns the number of its bytes that the caller must drop
    /// before it continues, or `None` if no request has begun.
    pub fn refuse_after_parsed(&mut self) -> Option<usize> {
        self.missing?;
        (self.refused, self.spans, self.searched, self.needed) = (Some(0), Vec::new(), 0, 0);
        Some(std::mem::take(&mut self.at))
    }

    /// Whether a refused request has been fully discarded, and now needs its error reply. Resets the flag.
    pub fn has_refused(&mut self) -> bool {
        std::mem::take(&mut self.has_refused)
    }

    /// Discards the available input of a refused request.
    #[cold]
    fn discard_refused(&mut self, input: &[u8], max_bulk: usize) -> Result<Parsed, ProtocolFault> {
        let mut at = 0;
        loop {
            let left = self.refused.unwrap_or_default();
            let step = left.min(input.len() - at);
            at += step;
            self.refused = Some(left - step);
            let missing = self.missing.unwrap_or_default();
            if left == step && missing == 0 {
                (self.refused, self.missing, self.at, self.needed, self.has_refused) = (None, None, 0, 0, true);
                return Ok(Parsed::Nothing(at));
            }
            let line = if left == step { self.number_line(input, at, "too big bulk count string")? } else { None };
            let Some((length, start)) = line else {
                return Ok(if at > 0 { Parsed::Nothing(at) } else { Parsed::Incomplete });
            };
            let Some(length) =
                length.and_then(|length| usize::try_from(length).ok()).filter(|&length| length <= max_bulk)
            else {
                return Err("ERR Protocol error: invalid bulk length".into());
            };
            self.refused = Some(start - at + length + 2);
            self.missing = Some(missing - 1);
        }
    }

    /// Saves the position at which to resume when more input arrives.
    #[cold]
    fn pause(&mut self, at: usize, missing: usize) -> Parsed {
        (self.at, self.missing) = (at, Some(missing));
        Parsed::Incomplete
    }

    /// Parses the length line whose type byte is at `at`. Returns `None` if the line is incomplete. Otherwise returns
    /// the number (`None` if it is invalid) and the position after the line.
    #[inline(always)]
    #[allow(clippy::type_complexity)]
    fn number_line(
        &mut self,
        input: &[u8],
        at: usize,
        too_big: &str,
    ) -> Result<Option<(Option<i64>, usize)>, ProtocolFault> {
        if let Some((number, next)) = short_number_line(input, at) {
            // The line may have arrived in two parts.
            self.searched = 0;
            return Ok(Some((Some(number as i64), next)));
        }
        self.number_line_slowly(input, at, too_big)
    }

    #[inline(never)]
    #[allow(clippy::type_complexity)]
    fn number_line_slowly(
        &mut self,
        input: &[u8],
        at: usize,
        too_big: &str,
    ) -> Result<Option<(Option<i64>, usize)>, ProtocolFault> {
        let from = at + 1 + self.searched;
        let Some(length) = input.get(from..).and_then(|rest| rest.iter().position(|&byte| byte == b'\r')) else {
            if input.len() - at > MAX_LINE {
                return Err(format!("ERR Protocol error: {too_big}"));
            }
            self.searched = input.len().saturating_sub(at + 1);
            return Ok(None);
        };
        let end = from + length;
        if input.len() < end + 2 {
            self.searched = end - (at + 1);
            return Ok(None);
        }
        self.searched = 0;
        Ok(Some((crate::bytes::number::parse_i64(&input[at + 1..end]), end + 2)))
    }

    fn next_inline(&mut self, input: &[u8]) -> Result<Parsed, ProtocolFault> {
        let Some(length) = input[self.searched..].iter().position(|&byte| byte == b'\n') else {
            if input.len() > MAX_LINE {
                return Err("ERR Protocol error: too big inline request".into());
            }
            self.searched = input.len();
            return Ok(Parsed::Incomplete);
        };
        let end = self.searched + length;
        self.searched = 0;
        let line = input[..end].strip_suffix(b"\r").unwrap_or(&input[..end]);
        self.spans.clear();
        self.unquoted.clear();
        self.inline = true;
        if !split_inline(line, &mut self.unquoted, &mut self.spans) {
            return Err("ERR Protocol error: unbalanced quotes in request".into());
        }
        Ok(if self.spans.is_empty() { Parsed::Nothing(end + 1) } else { Parsed::Request(end + 1) })
    }

    /// The arguments of the request that [`Parser::next`] just found at the start of `input`.
    #[inline]
    pub fn args<'a>(&'a self, input: &'a [u8]) -> Args<'a> {
        Args::new(if self.inline { &self.unquoted } else { input }, &self.spans)
    }

    /// Frees buffers that an unusually large request has grown, including any larger than `max_bytes`. Does nothing in
    /// the middle of a request.
    #[inline(always)]
    pub fn trim(&mut self, max_bytes: usize) {
        if self.missing.is_some() {
            return;
        }
        if self.spans.capacity() > 1024.min(max_bytes / size_of::<Span>()) {
            self.spans = Vec::new();
        }
        if self.unquoted.capacity() > 1024.min(max_bytes) {
            self.unquoted = Vec::new();
        }
    }

    /// The memory allocated for the parser's buffers.
    pub fn heap_bytes(&self) -> usize {
        self.spans.capacity() * size_of::<Span>() + self.unquoted.capacity()
    }
}

/// The number in the line whose type byte is at `at`, and the position after the line, if the number has one or two
/// digits. Nearly every length does, and needs no search.
#[inline(always)]
fn short_number_line(input: &[u8], at: usize) -> Option<(u8, usize)> {
    match *input.get(at..)?.first_chunk()? {
        [_, ones @ b'0'..=b'9', b'\r', b'\n', _] => Some((ones - b'0', at + 4)),
        [_, tens @ b'1'..=b'9', ones @ b'0'..=b'9', b'\r', b'\n'] => Some(((tens - b'0') * 10 + (ones - b'0'), at + 5)),
        _ => None,
    }
}

/// The argument whose length line is at `at`, if it is shorter than 100 bytes and has arrived in full.
#[cfg(feature = "fast-paths")]
#[inline(always)]
fn short_argument(input: &[u8], at: usize) -> Option<Span> {
    let (len, start) = short_number_line(input, at)?;
    let is_complete = input.len() >= start + len as usize + 2;
    (input[at] == b'$' && is_complete).then_some(Span { start: start as u32, len: len as u32 })
}

/// Splits a line into arguments at whitespace, as redis-cli and inline requests do. Double quotes allow the escapes `\n
/// \r \t \b \a \xHH`, and single quotes allow `\'`.
///
/// Appends the unquoted arguments to `bytes`, and their positions to `spans`. Returns false if a quote is not closed,
/// or if a closing quote is followed by anything but whitespace.
pub fn split_inline(line: &[u8], bytes: &mut Vec<u8>, spans: &mut Vec<Span>) -> bool {
    let is_blank = |byte: u8| matches!(byte, b' ' | b'\n' | b'\r' | b'\t' | 0x0b | 0x0c | 0);
    let mut at = 0;
    loop {
        while line.get(at).is_some_and(|&byte| is_blank(byte)) {
            at += 1;
        }
        if at >= line.len() {
            return true;
        }
        let start = bytes.len();
        let mut quote = 0u8;
        loop {
            let Some(&byte) = line.get(at) else {
                if quote != 0 {
                    return false;
                }
                break;
            };
            if quote == 0 {
                match byte {
                    b'"' | b'\'' => quote = byte,
                    _ if is_blank(byte) => break,
                    _ => bytes.push(byte),
                }
                at += 1;
            } else if byte == quote {
                at += 1;
                if line.get(at).is_some_and(|&next| !is_blank(next)) {
                    return false;
                }
                break;
            } else if byte == b'\\' && quote == b'\'' && line.get(at + 1) == Some(&b'\'') {
                bytes.push(b'\'');
                at += 2;
            } else if byte == b'\\' && quote == b'"' && at + 1 < line.len() {
                let hex = |index: usize| line.get(index).and_then(|&digit| (digit as char).to_digit(16));
                if line[at + 1] == b'x'
                    && let (Some(high), Some(low)) = (hex(at + 2), hex(at + 3))
                {
                    bytes.push((high * 16 + low) as u8);
                    at += 4;
                    continue;
                }
                bytes.push(match line[at + 1] {
                    b'n' => b'\n',
                    b'r' => b'\r',
                    b't' => b'\t',
                    b'b' => 8,
                    b'a' => 7,
                    other => other,
                });
                at += 2;
            } else {
                bytes.push(byte);
                at += 1;
            }
        }
        spans.push(Span { start: start as u32, len: (bytes.len() - start) as u32 });
    }
}

impl crate::memory::Relocate for Parser {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.spans);
        mover.vector(&mut self.unquoted);
    }
}

#[cfg(test)]
#[path = "request_tests.rs"]
mod tests;
