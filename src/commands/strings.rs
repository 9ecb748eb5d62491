//! Declares the string commands. They are implemented in submodules:
//!
//! - [`values`] has the SET and GET families.
//! - [`counters`] and [`mod@increx`] have the increments.
//! - [`ranges`] has APPEND, SETRANGE, GETRANGE and STRLEN.
//! - [`conditions`] has comparisons with the current value.
//! - [`mod@lcs`] has the longest common subsequence.

mod conditions;
mod counters;
mod increx;
mod lcs;
mod ranges;
mod values;

use super::estimate::paired_elements;
use super::{Context, DataHandler, Handled, Outcome};
use conditions::{delex, delifeq, digest};
use counters::{decr, decrby, incr, incrby, incrbyfloat};
use increx::increx;
use lcs::lcs;
pub(super) use ranges::grow;
use ranges::{append, getrange, setrange, strlen};
pub use values::{OldValue, reads_old_value, use_of_old_value};
use values::{get, getdel, getex, getset, mget, mset, msetex, msetnx, psetex, set, setex, setnx};

crate::commands! {
    /// The string commands.
    pub static TABLE: DataHandler, group "string";

    /// Appends to a string, creating it if needed, and returns the new length.
    "append" {
        since "2.0.0", cost "O(1) amortized, for the bytes appended", flags [WRITE DENYOOM FAST],
        args "key@RW.insert value",
        reply "int",
        marks [BUILDS],
        run append,
    }
    /// Decrements a counter by one and returns the new value. A missing key counts as 0.
    "decr" {
        since "1.0.0", cost "O(1)", flags [WRITE DENYOOM FAST],
        args "key@RW.access.update",
        reply "big",
        marks [VALIDATES],
        run decr,
    }
    /// Decrements a counter by an integer and returns the new value. A missing key counts as 0.
    "decrby" {
        since "1.0.0", cost "O(1)", flags [WRITE DENYOOM FAST],
        args "key@RW.access.update decrement:int",
        reply "big",
        marks [VALIDATES],
        run decrby,
    }
    /// Deletes a key, optionally only if its value or digest matches a condition.
    "delex" {
        since "8.4.0", cost "O(1), O(N) for the N bytes that are compared or digested", flags [WRITE FAST],
        args "key@RW.delete.variable_flags [condition=(IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE ifdne-digest)]",
        reply "int",
        run delex,
    }
    /// Deletes a key if it holds the given string. This is Valkey's form of DELEX IFEQ.
    "delifeq" {
        since "9.0.0", cost "O(N) for the N bytes that are compared", flags [WRITE FAST],
        args "key@RM.delete value",
        reply "int",
        run delifeq,
    }
    /// Returns the XXH3 digest of a string in hexadecimal.
    "digest" {
        since "8.4.0", cost "O(N) for N bytes", flags [READONLY FAST],
        args "key@RO.access",
        reply "bytes?",
        run digest,
    }
    /// Returns the value of a string key.
    "get" {
        since "1.0.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO.access",
        reply "bytes?",
        marks [SCOPED],
        run get,
    }
    /// Returns the value of a string key and deletes the key.
    "getdel" {
        since "6.2.0", cost "O(1)", flags [WRITE FAST],
        args "key@RW.access.delete",
        reply "bytes?",
        marks [EFFECT_IGNORES_VALUE],
        run getdel,
    }
    /// Returns the value of a string key and sets or removes its TTL.
    "getex" {
        since "6.2.0", cost "O(1)", flags [WRITE FAST],
        args "key@RW.access.update [expiration=(EX seconds:int | PX milliseconds:int | EXAT unix-time-seconds:time | PXAT unix-time-milliseconds:time | PERSIST)]",
        reply "bytes?",
        marks [KEEPS ONLY_TTL EFFECT_IGNORES_VALUE],
        run getex,
    }
    /// Returns the bytes of a string between two offsets, inclusive. Negative offsets count from the end.
    "getrange" {
        since "2.4.0", cost "O(N) for the N bytes returned", flags [READONLY],
        args "key@RO.access start:int end:int",
        reply "bytes",
        marks [SCOPED],
        run getrange,
    }
    /// Sets a key to a string and returns the previous value.
    "getset" {
        since "1.0.0", cost "O(1)", flags [WRITE DENYOOM FAST],
        args "key@RW.access.update value",
        reply "bytes?",
        marks [SETS_STRING VALIDATES],
        run getset,
    }
    /// Increments a counter by one and returns the new value. A missing key counts as 0.
    "incr" {
        since "1.0.0", cost "O(1)", flags [WRITE DENYOOM FAST],
        args "key@RW.access.update",
        reply "big",
        marks [VALIDATES],
        run incr,
    }
    /// Increments a counter by an integer and returns the new value. A missing key counts as 0.
    "incrby" {
        since "1.0.0", cost "O(1)", flags [WRITE DENYOOM FAST],
        args "key@RW.access.update increment:int",
        reply "big",
        marks [VALIDATES],
        run incrby,
    }
    /// Increments a counter by a floating point number and returns the new value. A missing key counts as 0.
    "incrbyfloat" {
        since "2.6.0", cost "O(1)", flags [WRITE DENYOOM FAST],
        args "key@RW.access.update increment:double",
        reply "bytes",
        marks [VALIDATES],
        run incrbyfloat,
    }
    /// Increments a counter within optional bounds and sets its TTL. Returns the value and the applied increment, which is 0 if a bound refuses it.
    "increx" {
        since "8.8.0", cost "O(1)", flags [WRITE DENYOOM FAST],
        args "key@RW.access.update [increment=(BYFLOAT float:double | BYINT integer:int)] [SATURATE] [LBOUND lowerbound] [UBOUND upperbound] [expiration=(EX seconds:int | PX milliseconds:int | EXAT unix-time-seconds:time | PXAT unix-time-milliseconds:time | PERSIST)] [ENX]",
        reply "[big big] | byfloat: [double double]",
        marks [VALIDATES],
        run increx,
    }
    /// Returns the longest common subsequence of two strings, its length or its match positions.
    "lcs" {
        since "7.0.0", cost "O(N*M) for strings of N and M bytes", flags [READONLY],
        args "key1@RO.access key2@RO.access [LEN] [IDX] [MINMATCHLEN min-match-len:int] [WITHMATCHLEN]",
        reply "bytes | len: int | idx: {any}",
        run lcs,
    }
    /// Returns the values of several keys, with null for each key that is missing or not a string.
    "mget" {
        since "1.0.0", cost "O(N) for N keys", flags [READONLY FAST],
        args "key@RO.access...",
        reply "[bytes?]",
        tips "request_policy:multi_shard",
        marks [SCOPED],
        run mget,
    }
    /// Sets several keys to strings, replacing their values.
    "mset" {
        since "1.0.1", cost "O(N) for N keys", flags [WRITE DENYOOM],
        args "data=(key@OW.update value)...",
        reply "ok",
        tips "request_policy:multi_shard response_policy:all_succeeded",
        marks [OWN_EFFECT VALIDATES], stores paired_elements,
        run mset,
    }
    /// Sets several keys to strings with a TTL, optionally only if all or none of them exist.
    "msetex" {
        since "8.4.0", cost "O(N) for N keys", flags [WRITE DENYOOM MOVABLEKEYS],
        args "numkeys:int data=(key@OW.update value)... [condition=(NX | XX)] [expiration=(EX seconds:int | PX milliseconds:int | EXAT unix-time-seconds:time | PXAT unix-time-milliseconds:time | KEEPTTL)]",
        reply "int",
        marks [VALIDATES], logs values::msetex_effects,
        run msetex,
    }
    /// Sets several keys to strings, only if none of them exist.
    "msetnx" {
        since "1.0.1", cost "O(N) for N keys", flags [WRITE DENYOOM],
        args "data=(key@OW.insert value)...",
        reply "int",
        marks [OWN_EFFECT VALIDATES], stores paired_elements,
        run msetnx,
    }
    /// Sets a key to a string with a TTL in milliseconds.
    "psetex" {
        since "2.6.0", cost "O(1)", flags [WRITE DENYOOM],
        args "key@OW.update milliseconds:int value",
        reply "ok",
        marks [SETS_STRING VALIDATES],
        run psetex,
    }
    /// Sets a key to a string, replacing any value. Options add a TTL or make the write conditional.
    "set" {
        since "1.0.0", cost "O(1)", flags [WRITE DENYOOM],
        args "key@RW.access.update.variable_flags value [condition=(NX | XX | IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE ifdne-digest)] [GET] [expiration=(EX seconds:int | PX milliseconds:int | EXAT unix-time-seconds:time | PXAT unix-time-milliseconds:time | KEEPTTL)]",
        reply "ok? | get: bytes?",
        marks [SETS_STRING VALIDATES],
        run set,
    }
    /// Sets a key to a string with a TTL in seconds.
    "setex" {
        since "2.0.0", cost "O(1)", flags [WRITE DENYOOM],
        args "key@OW.update seconds:int value",
        reply "ok",
        marks [SETS_STRING VALIDATES],
        run setex,
    }
    /// Sets a key to a string unless it exists.
    "setnx" {
        since "1.0.0", cost "O(1)", flags [WRITE DENYOOM FAST],
        args "key@OW.insert value",
        reply "int",
        marks [SETS_STRING VALIDATES],
        run setnx,
    }
    /// Overwrites a string from an offset, padding with zero bytes if needed, and returns the new length.
    "setrange" {
        since "2.2.0", cost "O(N) for the N bytes written, and for any zero padding", flags [WRITE DENYOOM],
        args "key@RW.update offset:int value",
        reply "int",
        marks [BUILDS],
        run setrange,
    }
    /// Returns the length of a string in bytes, or 0 if the key is missing.
    "strlen" {
        since "2.2.0", cost "O(1)", flags [READONLY FAST],
        args "key@RO",
        reply "int",
        marks [SCOPED],
        run strlen,
    }
    /// Alias of GETRANGE.
    "substr" {
        since "1.0.0", cost "O(N) for the N bytes returned", flags [READONLY],
        args "key@RO.access start:int end:int",
        reply "bytes",
        run getrange,
    }
}

#[cfg(test)]
mod conditions_tests;
#[cfg(test)]
mod tests;
