//! Parses JSON text that is complete. [`Splitter`] reads valid text, and serde_json describes the errors, as in RedisJSON.

use super::builder::Builder;
use super::{Error, Node, Result, Splitter, invalid};
use serde::de;

/// serde_json may copy a token of up to this many bytes, which the allocator's reserve covers.
const MAX_TOKEN: usize = 32 << 10;

/// Whether the text has a string or a run of digits that exceeds [`MAX_TOKEN`].
fn has_long_token(text: &[u8]) -> bool {
    // A quote without a backslash before it ends any token, and most documents have one every few bytes.
    let has_quote = |part: &[u8; MAX_TOKEN / 2]| part.windows(2).any(|pair| pair[1] == b'"' && pair[0] != b'\\');
    if text.as_chunks().0.iter().all(has_quote) {
        return false;
    }
    let (mut start, mut at, mut is_in_string) = (0, 0, false);
    while at < text.len() && at - start <= MAX_TOKEN {
        match text[at] {
            b'"' => (start, is_in_string) = (at, !is_in_string),
            b'\\' if is_in_string => at += 1,
            b'0'..=b'9' | b'.' => {}
            _ if is_in_string => {}
            _ => start = at,
        }
        at += 1;
    }
    at < text.len()
}

/// Parses one value. `seed` is for the indexes of large objects. O(bytes).
pub fn parse(text: &[u8], seed: u64) -> Result<Node> {
    Parser::new(seed).read(text).0
}

/// Parses consecutive values, which share its buffers.
pub struct Parser {
    splitter: Splitter,
    seed: u64,
}

impl Parser {
    /// `seed` is for the indexes of large objects.
    pub fn new(seed: u64) -> Self {
        Parser { splitter: Splitter::new(seed), seed }
    }

    /// Parses one value, and also returns how many bytes it has read, including the token of an error.
    pub fn read(&mut self, text: &[u8]) -> (Result<Node>, usize) {
        let mut at = 0;
        let error = match self.splitter.feed(text, &mut at, true).map(|()| self.splitter.finish()) {
            Ok(Some(value)) if at == text.len() => return (Ok(value), at),
            Ok(_) => invalid(),
            Err(error) => error,
        };
        at = text.len().min(at + self.splitter.failed_length());
        self.splitter = Splitter::new(self.seed);
        // serde_json copies strings with escapes, and long numbers, into a buffer whose growth cannot fail.
        if error == Error::NoMemory || has_long_token(text) {
            return (Err(error), at);
        }
        let mut builder = Builder::new(self.seed);
        (builder.parse(text).map(|()| builder.root), at)
    }

    /// Checks the syntax of a text without building its value.
    pub fn check_syntax(text: &[u8]) -> Result<()> {
        // The parser's stack has a byte for each open container. It doubles, and its growth cannot fail.
        let containers = text.iter().filter(|byte| matches!(byte, b'[' | b'{')).count();
        if !crate::memory::is_room_for(containers.saturating_mul(4)) {
            return Err(Error::NoMemory);
        }
        serde_json::from_slice(text).map(|de::IgnoredAny| ()).map_err(|_| invalid())
    }
}
