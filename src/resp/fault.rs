//! Error replies. The first word of a message is its error code, which clients match on and which must not change.

use super::Args;
use crate::bytes::c_text;
use std::borrow::Cow;

/// An error reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The key holds another type.
    WrongType,
    /// Options that do not fit the command's grammar.
    Syntax,
    /// Not an integer, or outside 64 bits.
    NotInteger,
    /// Not a floating point number.
    NotFloat,
    /// An integer outside the range that is allowed here.
    OutOfRange,
    /// The command needs an existing key.
    NoSuchKey,
    /// An index outside the list.
    IndexOutOfRange,
    /// The string would exceed `proto-max-bulk-len`.
    StringTooLong,
    /// An increment would overflow 64 bits.
    Overflow,
    /// A float operation gave NaN or infinity.
    NotFinite,
    /// A blocking timeout that is negative.
    NegativeTimeout,
    /// A blocking timeout that is not a number.
    BadTimeout,
    /// A database index that is out of range.
    DbIndex,
    /// Wrong number of arguments for the named command.
    Arity(&'static str),
    /// `invalid expire time in '<command>' command`.
    BadExpire(&'static str),
    /// A fixed message, including its error code, for errors that are defined next to their command.
    Text(&'static str),
    /// A message built at run time, which may quote client input. CR and LF are replaced when it is written.
    /// Unlike a `Text`, an `OOM` error of this kind is final: the engine does not make room and retry.
    Made(Box<[u8]>),
}

/// Truncates an argument for an error message as Redis does: at the first zero byte, and to at most 128 bytes.
pub fn quoted(word: &[u8]) -> &[u8] {
    let word = c_text(word);
    &word[..word.len().min(MAX_QUOTED_BYTES)]
}

/// The maximum length that [`quoted`] returns.
pub const MAX_QUOTED_BYTES: usize = 128;

impl Fault {
    /// The error for a command that needs more memory than the heap has.
    pub const NO_MEMORY: Fault = Fault::Text("OOM command not allowed when it needs more than 'memoryLimit' has free.");

    /// Redis' error for a write whose data does not fit below `maxmemory`.
    pub const OVER_MAXMEMORY: Fault = Fault::Text("OOM command not allowed when used memory > 'maxmemory'.");

    /// The error for a write that the store of a Durable Object has no space for.
    pub const STORAGE_FULL: Fault = Fault::Text("OOM command not allowed when storage is full.");

    /// The reply to a command that needs data which is not loaded yet.
    pub const LOADING: Fault = Fault::Text("LOADING Redis is loading the dataset in memory");

    /// The error that replaces a reply which does not fit in the remaining memory.
    pub const REPLY_LOST: Fault = Fault::Text("OOM the reply does not fit in memory");

    /// Whether this is a cluster routing error, which sends the client to another node or makes it retry.
    pub fn is_redirection(&self) -> bool {
        let text = self.bytes();
        ["MOVED ", "ASK ", "CROSSSLOT ", "TRYAGAIN ", "CLUSTERDOWN "]
            .iter()
            .any(|word| text.starts_with(word.as_bytes()))
    }

    /// Whether this is an out-of-memory error.
    pub fn is_out_of_memory(&self) -> bool {
        matches!(self, Fault::Text(text) if text.starts_with("OOM") || text.starts_with("ERR Insufficient memory"))
    }

    /// The refusal of a write that is over `maxmemory`, or with `is_storage` over `maxstorage`.
    pub fn lacking_room(is_storage: bool) -> Self {
        match is_storage {
            true => Fault::made("OOM command not allowed when stored values > 'maxstorage'."),
            false => Fault::OVER_MAXMEMORY,
        }
    }

    /// An error with a message built at run time. `text` must start with the error code.
    pub fn made(text: impl Into<Vec<u8>>) -> Self {
        Fault::Made(text.into().into())
    }

    /// An error that quotes an argument. As in Redis, the argument ends at its first zero byte, and may contain any
    /// other.
    pub fn naming(before: &str, word: &[u8], after: &str) -> Self {
        // Truncate a long argument if memory is short.
        let word = if crate::memory::is_room_for(word.len().saturating_mul(4)) { c_text(word) } else { quoted(word) };
        Fault::made([before.as_bytes(), word, after.as_bytes()].concat())
    }

    /// Redis' error for a known subcommand with invalid arguments.
    pub fn bad_subcommand(args: Args) -> Self {
        let container = String::from_utf8_lossy(args.at(0)).to_ascii_uppercase();
        let before = "ERR unknown subcommand or wrong number of arguments for '";
        Fault::naming(before, quoted(args.at(1)), &format!("'. Try {container} HELP."))
    }

    /// The message as a string. Invalid UTF-8 is replaced.
    pub fn text(&self) -> Cow<'_, str> {
        match self.bytes() {
            Cow::Borrowed(bytes) => String::from_utf8_lossy(bytes),
            Cow::Owned(bytes) => Cow::Owned(String::from_utf8_lossy(&bytes).into_owned()),
        }
    }

    /// The message as it follows the `-` in the reply.
    pub fn bytes(&self) -> Cow<'_, [u8]> {
        let text: &str = match self {
            Fault::WrongType => "WRONGTYPE Operation against a key holding the wrong kind of value",
            Fault::Syntax => "ERR syntax error",
            Fault::NotInteger => "ERR value is not an integer or out of range",
            Fault::NotFloat => "ERR value is not a valid float",
            Fault::OutOfRange => "ERR value is out of range",
            Fault::NoSuchKey => "ERR no such key",
            Fault::IndexOutOfRange => "ERR index out of range",
            Fault::StringTooLong => "ERR string exceeds maximum allowed size (proto-max-bulk-len)",
            Fault::Overflow => "ERR increment or decrement would overflow",
            Fault::NotFinite => "ERR increment would produce NaN or Infinity",
            Fault::NegativeTimeout => "ERR timeout is negative",
            Fault::BadTimeout => "ERR timeout is not a float or out of range",
            Fault::DbIndex => "ERR DB index is out of range",
            Fault::Arity(name) => {
                return Cow::Owned(format!("ERR wrong number of arguments for '{name}' command").into_bytes());
            }
            Fault::BadExpire(name) => {
                return Cow::Owned(format!("ERR invalid expire time in '{name}' command").into_bytes());
            }
            Fault::Text(text) => text,
            Fault::Made(text) => return Cow::Borrowed(text),
        };
        Cow::Borrowed(text.as_bytes())
    }

    /// The error code, such as `ERR`, `WRONGTYPE` or `NOAUTH`.
    pub fn code(&self) -> String {
        self.text().split([' ', '\r', '\n']).next().unwrap_or_default().to_owned()
    }
}
