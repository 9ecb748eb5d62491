//! JSON documents in RedisJSON's RDB format.
//!
//! ```text
//! type 7 | module ID: `ReJSON-RL`, version 3 | 5: a string follows | compact JSON | 0: end of the value
//! ```
//!
//! Neither direction holds the text of a large document. It is printed and parsed in pieces.

use super::damage::{Damage, Kind};
use super::read::{Read, Reader};
use super::text::Length;
use super::{Progress, UNIT, Writer, lzf};
use crate::bytes::number::I64_TEXT;
use crate::keyspace::{EncodingLimits, Value};
use crate::memory::missed;
use crate::structures::json::{Document, Error, MAX_TEXT, Node, Printer, Splitter, grow, parse};

/// The name `ReJSON-RL` as nine letters of six bits, followed by ten bits for the version.
const MODULE_ID: u64 = 0x45E2_5238_DF91_2C00;
const VERSION: u64 = 3;

const STRING: u8 = 5;
const END: u8 = 0;

/// How far back LZF can refer.
const WINDOW: usize = 8 << 10;

/// The input that one step reads. Compressed input can expand to `lzf::MAX_EXPANSION` times its size.
const PLAIN_STEP: usize = 16 << 10;
const COMPRESSED_STEP: usize = 256;

/// Continues to write a document until the writer holds `limit` bytes. Returns true when it is complete.
pub(super) fn encode(writer: &mut Writer, document: &Document, progress: &mut Progress, limit: usize) -> bool {
    let length = document.size().text;
    if progress.stage == 0 {
        if writer.out.len() >= limit {
            return false;
        }
        writer.length(MODULE_ID | VERSION);
        writer.byte(STRING);
        if length <= UNIT / 4 {
            // Only a whole string can be compressed in one pass.
            let mut text = Vec::with_capacity(length);
            Printer::piece(document.root(), &mut progress.json, &mut text, usize::MAX);
            writer.string(&text);
            writer.byte(END);
            return true;
        }
        writer.length(length as u64);
        progress.stage = 1;
    }
    let is_done = Printer::piece(document.root(), &mut progress.json, &mut writer.out, limit);
    if is_done {
        writer.byte(END);
    }
    is_done
}

/// Whether the module value at the reader's position is a document in the version that is supported.
pub(super) fn is_next(reader: &mut Reader) -> Read<bool> {
    let at = reader.position();
    let id = reader.length()?;
    reader.rewind(at);
    Ok(id == MODULE_ID | VERSION)
}

/// A document that is being decoded.
pub(super) struct JsonDecoder {
    /// The offset of the value, for errors.
    start: u64,
    /// The state of a long text, once its header has been read.
    long: Option<LongText>,
}

struct LongText {
    splitter: Splitter,
    /// Recent text. The part from `parsed` on has not been parsed.
    text: Vec<u8>,
    parsed: usize,
    is_compressed: bool,
    /// Bytes that are still to come, as stored and as text.
    input_left: usize,
    text_left: usize,
}

impl JsonDecoder {
    pub(super) fn new(start: u64) -> Self {
        JsonDecoder { start, long: None }
    }

    /// Reads a short document or one piece of a long one. It can be repeated after the input or the memory ran out.
    pub(super) fn step(&mut self, reader: &mut Reader, limits: &EncodingLimits) -> Read<Option<Value>> {
        let start = self.start;
        let Some(long) = &mut self.long else { return self.begin(reader, limits.hash.seed) };
        let before = long.parsed;
        let fed = long.splitter.feed(&long.text, &mut long.parsed, long.input_left == 0);
        reader.cost = reader.cost.saturating_add(long.parsed - before);
        check(fed, reader, start)?;
        if long.input_left > 0 {
            return long.read(reader, start).map(|()| None);
        }
        let is_whole = reader.byte()? == END && long.text_left == 0 && long.parsed == long.text.len();
        let root = long.splitter.finish().filter(|_| is_whole).ok_or_else(|| invalid(start))?;
        finish(root, reader, start)
    }

    fn begin(&mut self, reader: &mut Reader, seed: u64) -> Read<Option<Value>> {
        reader.length()?;
        if reader.byte()? != STRING {
            return Err(invalid(self.start));
        }
        let at = reader.position();
        let (size, length, is_compressed) = match reader.length_or_encoding()? {
            Length::Plain(length) => (length, length, false),
            Length::Encoding(3) => (reader.length()?, reader.length()?, true),
            Length::Encoding(_) => (0, 0, false),
        };
        if size.max(length) > MAX_TEXT as u64 {
            return reader.damage_at(at, Kind::TooLarge);
        }
        if length > UNIT as u64 / 4 {
            let (splitter, input_left, text_left) = (Splitter::new(seed), size as usize, length as usize);
            self.long = Some(LongText { splitter, text: Vec::new(), parsed: 0, is_compressed, input_left, text_left });
            return Ok(None);
        }
        reader.rewind(at);
        let text = reader.element()?;
        if reader.byte()? != END {
            return Err(invalid(self.start));
        }
        let root = check(parse(text.bytes(&mut [0; I64_TEXT]), seed), reader, self.start)?;
        finish(root, reader, self.start)
    }
}

impl LongText {
    /// Drops text that is no longer needed, and appends the next input.
    fn read(&mut self, reader: &mut Reader, start: u64) -> Read<()> {
        if self.parsed > 2 * WINDOW {
            self.text.drain(..self.parsed - WINDOW);
            self.parsed = WINDOW;
        }
        let (step, max_output) = match self.is_compressed {
            true => (COMPRESSED_STEP, COMPRESSED_STEP * lzf::MAX_EXPANSION as usize),
            false => (PLAIN_STEP, PLAIN_STEP),
        };
        check(grow(&mut self.text, max_output), reader, start)?;
        // The document's allocations fail safely, but others rely on the reader to leave some memory free.
        reader.reserve(0)?;
        let (input, before) = (reader.peek(self.input_left.min(step)), self.text.len());
        let used = if self.is_compressed {
            lzf::decompress_some(input, &mut self.text, before + self.text_left)
                .filter(|&used| used > 0 || input.len() < self.input_left)
                .ok_or_else(|| Damage::new(start, Kind::Compression))?
        } else {
            self.text.extend_from_slice(input);
            input.len()
        };
        // Without progress, this asks for more input.
        reader.raw(if used > 0 { used } else { input.len() + 1 } as u64)?;
        self.input_left -= used;
        self.text_left -= self.text.len() - before;
        Ok(())
    }
}

fn invalid(start: u64) -> Damage {
    Damage::new(start, Kind::Nested("JSON document"))
}

fn check<T>(result: Result<T, Error>, reader: &mut Reader, start: u64) -> Read<T> {
    result.or_else(|error| match error {
        Error::NoMemory => reader.out_of_memory(missed().max(UNIT)),
        _ => Err(invalid(start)),
    })
}

fn finish(root: Node, reader: &mut Reader, start: u64) -> Read<Option<Value>> {
    let document = check(Document::new(root), reader, start)?;
    // The length of the text has been counted already.
    reader.cost = reader.cost.saturating_add(document.size().heap.saturating_sub(document.size().text));
    Ok(Some(Value::Json(Box::new(document))))
}
