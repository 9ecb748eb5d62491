//! The interface between the engine and the handlers of data commands: context, outcomes and argument parsing.

use crate::collections::Room;
use crate::keyspace::Keys;
use crate::memory::{Need, note_shortage};
use crate::resp::{Args, Fault, Reply};

/// Everything that a data command can access while it runs.
pub struct Context<'e> {
    /// The keys of the session's database.
    pub keys: Keys<'e>,
    /// The writer for the reply.
    pub reply: Reply<'e>,
    /// The declared name of the running command, for error messages.
    pub name: &'static str,
    /// The number of databases.
    pub databases: usize,
    /// Whether a script called the command.
    pub in_script: bool,
    /// Checks for memory beyond the command's arguments.
    pub room: &'e mut dyn Room,
    /// Whether the command may change data.
    pub pass: Pass,
}

/// The purpose for which a handler runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Pass {
    /// The command has been admitted.
    Execute,
    /// A dry run of a command marked `VALIDATES` or `BUILDS`, which must not change data. A refused command or a no-op
    /// ends with its usual reply, and a valid write states a shortage.
    Measure,
}

impl Pass {
    /// Whether this is a dry run.
    #[inline(always)]
    pub fn is_measuring(self) -> bool {
        self == Pass::Measure
    }

    /// Marks the point from which the command is certain to write. A dry run ends here.
    #[inline(always)]
    pub fn validated(self) -> Result<(), Fault> {
        if self.is_measuring() {
            request_admission();
            return Err(Fault::NO_MEMORY);
        }
        Ok(())
    }
}

/// States that the command needs only the memory that admission estimates for it.
#[cold]
#[inline(never)]
fn request_admission() {
    note_shortage(Need::default(), 0);
}

impl Context<'_> {
    /// Checks for the memory of a write that changes data while it writes a reply of up to `reply` bytes.
    pub fn reserve_with_reply(&mut self, need: &mut Need, reply: usize) -> Result<(), Fault> {
        if let Err(fault) = self.reply.reserve(reply) {
            note_shortage(need.clone(), 0);
            return Err(fault);
        }
        if self.room.reserve(need).is_err() {
            // The next attempt needs both at once.
            self.reply.release();
            note_shortage(need.piece(reply.saturating_add(256)).clone(), 0);
            return Err(Fault::NO_MEMORY);
        }
        Ok(())
    }
}

/// The result of a handler that succeeded.
#[derive(Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The command is complete, and its reply has been written.
    Done,
    /// The command blocks, and has not written a reply or changed data. The engine runs it again when one of the keys
    /// is written. The engine itself replies on a timeout, and where blocking is not allowed (MULTI, scripts).
    Wait(Box<Wait>),
}

/// The conditions under which a blocked command resumes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    /// The type that a key must have to unblock the command, as TYPE names it: `list`, `zset`, `stream`.
    pub kind: &'static str,
    /// Whether the command also runs again when a key is deleted or changes its type.
    pub any_change: bool,
    /// The keys to block on, in order of preference.
    pub keys: Vec<Box<[u8]>>,
    /// When the command times out, in Unix milliseconds. `None` means never.
    pub deadline: Option<i64>,
    /// When to run the command again even though no key was written.
    pub retry_at: Option<i64>,
    /// The reply on a timeout.
    pub on_timeout: TimeoutReply,
    /// Arguments that replace the client's when the command runs again. They fix values that depend on the time of the
    /// first run, such as `$` in XREAD.
    pub again: Option<Vec<Box<[u8]>>>,
}

impl Wait {
    /// Blocks until one of `keys` is written and has the type `kind`.
    pub fn new(kind: &'static str, keys: Vec<Box<[u8]>>, deadline: Option<i64>, on_timeout: TimeoutReply) -> Box<Self> {
        Box::new(Wait { kind, any_change: false, keys, deadline, retry_at: None, on_timeout, again: None })
    }

    /// The time of the timeout or of the next retry, whichever comes first.
    pub fn due(&self) -> Option<i64> {
        self.deadline.into_iter().chain(self.retry_at.filter(|_| cfg!(feature = "streams"))).min()
    }
}

/// The reply of a blocking command that times out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeoutReply {
    /// The null array.
    NullArray,
    /// The null bulk string.
    Null,
    /// Zero: WAIT.
    Zero,
    /// An error: MIGRATE.
    Unreachable,
    /// Two zeros: WAITAOF.
    ZeroZero,
    /// The null array, or the null bulk string where blocking is not allowed: BLMOVE and BRPOPLPUSH.
    NullArrayOrNull,
}

/// The return type of every handler. On an error, the engine discards any partial reply.
pub type Handled = Result<Outcome, Fault>;

/// The handler of a command that needs only the keyspace.
pub type DataHandler = fn(&mut Context, Args) -> Handled;

/// Parses a blocking timeout in seconds and returns the deadline. A timeout of 0 gives `None`, which blocks forever.
pub fn deadline(timeout: &[u8], now: i64) -> Result<Option<i64>, Fault> {
    let seconds = crate::bytes::number::parse_f64(timeout).ok_or(Fault::BadTimeout)?;
    if seconds < 0.0 {
        return Err(Fault::NegativeTimeout);
    }
    // Round up as Redis does, so that the command never times out early.
    let millis = (seconds * 1000.0).ceil();
    if millis > (i64::MAX - now) as f64 {
        return Err(Fault::Text("ERR timeout is out of range"));
    }
    Ok((millis > 0.0).then_some(now + millis as i64))
}

/// Parses an argument as an integer.
#[inline]
pub fn int(text: &[u8]) -> Result<i64, Fault> {
    crate::bytes::number::parse_i64(text).ok_or(Fault::NotInteger)
}

/// Parses an argument as an integer in `range`. Fails with `fault` if it is invalid or out of range.
pub fn int_in(text: &[u8], range: std::ops::RangeInclusive<i64>, fault: Fault) -> Result<i64, Fault> {
    match crate::bytes::number::parse_i64(text) {
        Some(number) if range.contains(&number) => Ok(number),
        _ => Err(fault),
    }
}

/// Parses an argument as a double. NaN is an error.
#[inline]
pub fn double(text: &[u8]) -> Result<f64, Fault> {
    crate::bytes::number::parse_f64(text).ok_or(Fault::NotFloat)
}

/// Parses a database index, which must be less than `databases`.
pub fn database(text: &[u8], databases: usize) -> Result<usize, Fault> {
    let index = int(text)?;
    usize::try_from(index).ok().filter(|&index| index < databases).ok_or(Fault::DbIndex)
}

/// A cursor over the options that follow a command's fixed arguments.
pub struct Options<'a> {
    args: Args<'a>,
    at: usize,
}

impl<'a> Options<'a> {
    /// Starts at argument `from`.
    #[inline]
    pub fn new(args: Args<'a>, from: usize) -> Self {
        Options { args, at: from }
    }

    /// Consumes and returns the next argument, if any.
    #[inline]
    #[allow(clippy::should_implement_trait)]
    pub fn next(&mut self) -> Option<&'a [u8]> {
        let word = self.args.get(self.at)?;
        self.at += 1;
        Some(word)
    }

    /// Consumes the next argument if it equals `token`, ignoring case. Returns whether it did.
    #[inline]
    pub fn take(&mut self, token: &str) -> bool {
        let found = self.args.is(self.at, token);
        self.at += found as usize;
        found
    }

    /// Consumes the value of an option. A missing value is a syntax error.
    #[inline]
    pub fn value(&mut self) -> Result<&'a [u8], Fault> {
        self.next().ok_or(Fault::Syntax)
    }

    /// The number of remaining arguments.
    #[inline]
    pub fn left(&self) -> usize {
        self.args.len() - self.at.min(self.args.len())
    }

    /// The index of the next argument.
    pub fn at(&self) -> usize {
        self.at
    }
}
