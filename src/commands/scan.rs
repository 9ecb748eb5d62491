//! Cursors, options and replies shared by SCAN, HSCAN, SSCAN and ZSCAN.

use super::{Handled, Options, Outcome, int};
use crate::bytes::number::parse_i64;
use crate::bytes::{c_text, glob};
use crate::resp::{Args, Fault, Mark, Reply};

/// The collection that a command of the SCAN family iterates over, which determines its options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scanned {
    Keys,
    Hash,
    Set,
    SortedSet,
}

/// The options of the SCAN family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScanOptions<'a> {
    /// COUNT: about how many elements to visit; at least 1.
    pub count: usize,
    /// MATCH: a glob pattern for names. `None` if it is absent or `*`.
    pub pattern: Option<&'a [u8]>,
    /// TYPE: only keys of this type.
    pub kind: Option<&'a [u8]>,
    /// NOVALUES, or Valkey's NOSCORES: fields without their values, members without their scores.
    pub no_values: bool,
    /// Upstash's WITHTYPE: each key is followed by its type.
    pub with_types: bool,
}

impl<'a> ScanOptions<'a> {
    /// Reads the options after the cursor.
    pub fn read(args: Args<'a>, scanned: Scanned) -> Result<Self, Fault> {
        let mut found = ScanOptions { count: 10, pattern: None, kind: None, no_values: false, with_types: false };
        let mut options = Options::new(args, if scanned == Scanned::Keys { 2 } else { 3 });
        while options.left() > 0 {
            if options.left() >= 2 && options.take("count") {
                let count = int(options.value()?)?;
                if count < 1 {
                    return Err(Fault::Syntax);
                }
                found.count = usize::try_from(count).unwrap_or(usize::MAX);
            } else if options.left() >= 2 && options.take("match") {
                found.pattern = Some(options.value()?).filter(|pattern| *pattern != b"*");
            } else if scanned == Scanned::Keys && options.left() >= 2 && options.take("type") {
                found.kind = Some(options.value()?);
            } else if scanned == Scanned::Keys && options.take("withtype") {
                found.with_types = true;
            } else if scanned == Scanned::SortedSet && options.take("noscores") {
                found.no_values = true;
            } else if options.take("novalues") {
                if scanned != Scanned::Hash {
                    return Err(Fault::Text("ERR NOVALUES option can only be used in HSCAN"));
                }
                found.no_values = true;
            } else {
                return Err(Fault::Syntax);
            }
        }
        Ok(found)
    }

    /// Whether `name` passes the MATCH filter.
    #[inline]
    pub fn wants(&self, name: &[u8]) -> bool {
        self.pattern.is_none_or(|pattern| glob::matches(pattern, name, false))
    }
}

/// Completes a reply whose `count` elements were written since the mark, by putting the cursor before them.
pub fn finish_reply(reply: &mut Reply, mark: Mark, next: u64, count: usize) -> Handled {
    reply.insert(mark, &mut |reply| {
        reply.array(2);
        reply.bulk(next.to_string().as_bytes());
        reply.array(count);
    });
    Ok(Outcome::Done)
}

/// Parses a cursor as `strtoull` does, except that a plain negative integer is an error.
pub fn cursor(text: &[u8]) -> Result<u64, Fault> {
    const INVALID: Fault = Fault::Text("ERR invalid cursor");
    let text = c_text(text);
    if let Some(number) = parse_i64(text) {
        return u64::try_from(number).map_err(|_| INVALID);
    }
    let blanks = text.iter().take_while(|byte| matches!(byte, b' ' | b'\t'..=b'\r')).count();
    let (negative, digits) = match &text[blanks..] {
        [b'-', rest @ ..] => (true, rest),
        [b'+', rest @ ..] => (false, rest),
        rest => (false, rest),
    };
    if digits.is_empty() {
        return Err(INVALID);
    }
    let mut number = 0u64;
    for digit in digits {
        let digit = digit.wrapping_sub(b'0');
        if digit > 9 {
            return Err(INVALID);
        }
        number = number.checked_mul(10).and_then(|number| number.checked_add(digit as u64)).ok_or(INVALID)?;
    }
    Ok(if negative { number.wrapping_neg() } else { number })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_are_parsed_like_strtoull() {
        for (text, number) in
            [("0", 0), ("007", 7), ("+5", 5), ("-0", 0), (" \t1", 1), ("1\0x", 1), ("18446744073709551615", u64::MAX)]
        {
            assert_eq!(cursor(text.as_bytes()), Ok(number), "{text}");
        }
        for text in ["", "-1", "a", "1a", " ", "1 ", "\x001", "18446744073709551616", "+", "1.0"] {
            assert_eq!(cursor(text.as_bytes()), Err(Fault::Text("ERR invalid cursor")), "{text}");
        }
    }
}
