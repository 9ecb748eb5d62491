//! Parses RESP2 and RESP3 replies, from remote servers and from commands that a script calls. A reply is read as a flat
//! sequence of tokens ([`Piece`]), so nesting needs no stack here.

use crate::bytes::number::parse_i64;

/// One token of a reply: a scalar, or the header of an aggregate. A header is followed by its elements, two for each
/// pair of a map.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Piece<'a> {
    /// A simple string (`+`).
    Simple(&'a [u8]),
    /// A simple error (`-`) or a bulk error (`!`).
    Error(&'a [u8]),
    /// An integer (`:`).
    Int(i64),
    /// A bulk string (`$`).
    Bulk(&'a [u8]),
    /// A verbatim string (`=`): its three-letter format and its contents.
    Verbatim(&'a [u8], &'a [u8]),
    /// A double (`,`), unparsed.
    Double(&'a [u8]),
    /// A big number (`(`).
    Big(&'a [u8]),
    /// A boolean (`#`).
    Boolean(bool),
    /// Null (`_`), or RESP2's null bulk string or null array.
    Null,
    /// An array (`*`), with its length.
    Array(usize),
    /// A set (`~`), with its length.
    Set(usize),
    /// A map (`%`), with its number of pairs.
    Map(usize),
    /// A push message (`>`), with its length.
    Push(usize),
    /// An attribute (`|`), with its number of pairs. They describe the reply that follows them.
    Attribute(usize),
}

impl Piece<'_> {
    /// The number of nested replies that follow this token.
    pub fn holds(&self) -> usize {
        match *self {
            Piece::Array(count) | Piece::Set(count) | Piece::Push(count) => count,
            Piece::Map(pairs) => 2 * pairs,
            Piece::Attribute(pairs) => 2 * pairs + 1,
            _ => 0,
        }
    }
}

/// The error for input that is not valid RESP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidReply;

/// The maximum lengths of a line and of a bulk string in a reply.
const MAX_LINE: usize = 64 << 10;
const MAX_STRING: i64 = 512 << 20;

/// Parses the token at the start of `bytes`, and returns it with its length. Returns `None` if it is incomplete.
pub fn piece(bytes: &[u8]) -> Result<Option<(Piece<'_>, usize)>, InvalidReply> {
    piece_within(bytes, MAX_LINE, MAX_STRING)
}

/// Like [`piece`], without limits on length. For replies of this engine, whose errors may quote a long argument.
pub fn own_piece(bytes: &[u8]) -> Result<Option<(Piece<'_>, usize)>, InvalidReply> {
    piece_within(bytes, usize::MAX, i64::MAX)
}

fn piece_within(bytes: &[u8], max_line: usize, max_string: i64) -> Result<Option<(Piece<'_>, usize)>, InvalidReply> {
    let Some(&kind) = bytes.first() else { return Ok(None) };
    let Some(end) = bytes.iter().take(max_line).position(|&byte| byte == b'\n') else {
        return if bytes.len() < max_line { Ok(None) } else { Err(InvalidReply) };
    };
    let line = bytes[1..end.max(1)].strip_suffix(b"\r").ok_or(InvalidReply)?;
    let end = end + 1;
    let number = || parse_i64(line).ok_or(InvalidReply);
    let count =
        || number().and_then(|count| u32::try_from(count).map_err(|_| InvalidReply)).map(|count| count as usize);
    let piece = match kind {
        b'+' => Piece::Simple(line),
        b'-' => Piece::Error(line),
        b':' => Piece::Int(number()?),
        b',' => Piece::Double(line),
        b'(' => Piece::Big(line),
        b'#' => Piece::Boolean(line == b"t"),
        b'_' => Piece::Null,
        b'$' | b'*' if line == b"-1" => Piece::Null,
        b'*' => Piece::Array(count()?),
        b'~' => Piece::Set(count()?),
        b'%' => Piece::Map(count()?),
        b'>' => Piece::Push(count()?),
        b'|' => Piece::Attribute(count()?),
        b'$' | b'!' | b'=' => {
            let length = number().ok().filter(|length| (0..=max_string).contains(length)).ok_or(InvalidReply)? as usize;
            let Some(text) = bytes.get(end..end + length + 2) else { return Ok(None) };
            let text = text.strip_suffix(b"\r\n").ok_or(InvalidReply)?;
            let piece = match kind {
                b'$' => Piece::Bulk(text),
                b'!' => Piece::Error(text),
                _ if text.get(3) == Some(&b':') => Piece::Verbatim(&text[..3], &text[4..]),
                _ => return Err(InvalidReply),
            };
            return Ok(Some((piece, end + length + 2)));
        }
        _ => return Err(InvalidReply),
    };
    Ok(Some((piece, end)))
}

/// Finds the end of a reply that arrives in parts, without parsing any complete token twice.
#[derive(Debug)]
pub struct ReplyScanner {
    at: usize,
    open: usize,
}

impl Default for ReplyScanner {
    fn default() -> Self {
        ReplyScanner { at: 0, open: 1 }
    }
}

impl ReplyScanner {
    /// The length of the reply at the start of `bytes`, or `None` if it is incomplete. Each call must pass the bytes of
    /// the previous call, followed by any new ones.
    pub fn find(&mut self, bytes: &[u8]) -> Result<Option<usize>, InvalidReply> {
        while self.open > 0 {
            let Some((piece, length)) = piece(&bytes[self.at..])? else { return Ok(None) };
            self.at += length;
            self.open = (self.open - 1).checked_add(piece.holds()).ok_or(InvalidReply)?;
        }
        Ok(Some(self.at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bytes::Rng;
    use crate::resp::Reply;

    #[test]
    fn written_replies_parse_back() {
        let mut out = Vec::new();
        let mut reply = Reply::new(&mut out, true);
        reply.map(1);
        reply.bulk(b"a\r\nb");
        reply.set(2);
        reply.double(1.5);
        reply.verbatim("txt", b"hi");
        reply.null();
        let mut rest = &out[..];
        let mut pieces = Vec::new();
        while let Ok(Some((piece, length))) = piece(rest) {
            pieces.push(piece);
            rest = &rest[length..];
        }
        let whole = [
            Piece::Map(1),
            Piece::Bulk(b"a\r\nb"),
            Piece::Set(2),
            Piece::Double(b"1.5"),
            Piece::Verbatim(b"txt", b"hi"),
            Piece::Null,
        ];
        assert_eq!(pieces, whole);
    }

    #[test]
    fn the_end_is_found_wherever_the_input_is_split() {
        let bytes = b"*3\r\n$5\r\nhel\r\n\r\n*2\r\n:1\r\n%1\r\n+a\r\n*-1\r\n|1\r\n+k\r\n+v\r\n-ERR x\r\n:7\r\n";
        for cut in 0..bytes.len() {
            let mut ending = ReplyScanner::default();
            let first = ending.find(&bytes[..cut]).unwrap();
            assert_eq!(first.is_some(), cut >= bytes.len() - 4, "cut at {cut}");
            assert_eq!(ending.find(bytes).unwrap(), Some(bytes.len() - 4));
        }
    }

    #[test]
    fn invalid_replies_are_rejected_without_panicking() {
        for bad in [
            "x\r\n",
            "\n",
            "$-2\r\n",
            "*-7\r\n",
            "$3\r\nabcde\r\n",
            ":a\r\n",
            "=2\r\nab\r\n",
            "*99999999999\r\n",
            "+a\n",
        ] {
            assert_eq!(ReplyScanner::default().find(bad.as_bytes()), Err(InvalidReply), "{bad:?}");
        }
        let mut rng = Rng::new(7);
        for _ in 0..20_000 {
            let letters = b"$*%~|=!+-:#_,(0123\r\n\r\nab";
            let bytes: Vec<u8> = (0..rng.below(40)).map(|_| letters[rng.below(letters.len())]).collect();
            let _ = ReplyScanner::default().find(&bytes);
        }
    }
}
