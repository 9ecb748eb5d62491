//! List commands. This file declares them, [`ends`] implements pushes, pops and moves, and [`inside`] the rest.

mod ends;
mod inside;
#[cfg(test)]
mod tests;

use super::estimate::packed_elements;
use super::{Context, DataHandler};
use crate::keyspace::Class;
use crate::resp::Fault;
use crate::structures::list::{End, List};
use ends::*;
use inside::*;

crate::commands! {
    /// The list commands.
    pub static TABLE: DataHandler, group "list";

    /// Adds elements one by one at the head of a list, creating it if needed.
    "lpush" {
        since "1.0.0", cost "O(1) per element", flags [DENYOOM FAST WRITE],
        args "key@RW.insert element...",
        reply "int",
        marks [OWN_EFFECT VALIDATES], stores packed_elements,
        run lpush,
    }
    /// Adds elements at the tail of a list, creating it if needed.
    "rpush" {
        since "1.0.0", cost "O(1) per element", flags [DENYOOM FAST WRITE],
        args "key@RW.insert element...",
        reply "int",
        marks [OWN_EFFECT VALIDATES], stores packed_elements,
        run rpush,
    }
    /// Adds elements at the head of a list that exists.
    "lpushx" {
        since "2.2.0", cost "O(1) per element", flags [DENYOOM FAST WRITE],
        args "key@RW.insert element...",
        reply "int",
        marks [OWN_EFFECT VALIDATES], stores packed_elements,
        run lpushx,
    }
    /// Adds elements at the tail of a list that exists.
    "rpushx" {
        since "2.2.0", cost "O(1) per element", flags [DENYOOM FAST WRITE],
        args "key@RW.insert element...",
        reply "int",
        marks [OWN_EFFECT VALIDATES], stores packed_elements,
        run rpushx,
    }
    /// Removes and returns the first element of a list, or the first `count` elements.
    "lpop" {
        since "1.0.0", cost "O(N) in the elements returned", flags [FAST WRITE],
        args "key@RW.access.delete [count:int]",
        reply "bytes? | count: [bytes]?",
        run lpop,
    }
    /// Removes and returns the last element of a list, or the last `count` elements.
    "rpop" {
        since "1.0.0", cost "O(N) in the elements returned", flags [FAST WRITE],
        args "key@RW.access.delete [count:int]",
        reply "bytes? | count: [bytes]?",
        run rpop,
    }
    /// Counts the elements of a list.
    "llen" {
        since "1.0.0", cost "O(1)", flags [FAST READONLY],
        args "key@RO",
        reply "int",
        marks [SCOPED],
        run llen,
    }
    /// Returns the element at an index; negative indexes count from the tail.
    "lindex" {
        since "1.0.0", cost "O(N) in the list's nodes up to the index, O(1) at both ends", flags [READONLY],
        args "key@RO.access index:int",
        reply "bytes?",
        marks [SCOPED],
        run lindex,
    }
    /// Replaces the element at an index.
    "lset" {
        since "1.0.0", cost "O(N) in the list's nodes up to the index, O(1) at both ends", flags [DENYOOM WRITE],
        args "key@RW.update index:int element",
        reply "ok",
        marks [OWN_EFFECT VALIDATES],
        run lset,
    }
    /// Returns the elements between two indexes, inclusive.
    "lrange" {
        since "1.0.0", cost "O(S+N) with S nodes up to the range and N elements in it", flags [READONLY],
        args "key@RO.access start:int stop:int",
        reply "[bytes]",
        marks [SCOPED],
        run lrange,
    }
    /// Keeps the elements between two indexes, inclusive, and removes all others.
    "ltrim" {
        since "1.0.0", cost "O(N) in the elements removed", flags [WRITE],
        args "key@RW.delete start:int stop:int",
        reply "ok",
        run ltrim,
    }
    /// Removes matching elements from a list: the first `count`, the last `-count`, or all if `count` is 0.
    "lrem" {
        since "1.0.0", cost "O(N) in the list's length", flags [WRITE],
        args "key@RW.delete count:int element",
        reply "int",
        marks [BUFFERS_REMOVALS],
        run lrem,
    }
    /// Inserts an element before or after the first one that equals the pivot.
    "linsert" {
        since "2.2.0", cost "O(N) in the elements up to the pivot", flags [DENYOOM WRITE],
        args "key@RW.insert where=(BEFORE | AFTER) pivot element",
        reply "int",
        marks [OWN_EFFECT VALIDATES],
        run linsert,
    }
    /// Finds the index of an element in a list.
    "lpos" {
        since "6.0.6", cost "O(N) in the elements compared", flags [READONLY],
        args "key@RO.access element [RANK rank:int] [COUNT num-matches:int] [MAXLEN len:int]",
        reply "int? | count: [int]",
        run lpos,
    }
    /// Atomically moves an element from either end of a list to either end of another.
    "lmove" {
        since "6.2.0", cost "O(1)", flags [DENYOOM WRITE],
        args "source@RW.access.delete destination@RW.insert wherefrom=(LEFT | RIGHT) whereto=(LEFT | RIGHT)",
        reply "bytes?",
        run lmove,
    }
    /// Atomically moves the last element of a list to the head of another.
    "rpoplpush" {
        since "1.2.0", cost "O(1)", flags [DENYOOM WRITE],
        args "source@RW.access.delete destination@RW.insert",
        reply "bytes?",
        run rpoplpush,
    }
    /// Removes and returns elements of the first non-empty list.
    "lmpop" {
        since "7.0.0", cost "O(N+M) for N keys and M elements returned", flags [MOVABLEKEYS WRITE],
        args "numkeys:int key@RW.access.delete... where=(LEFT | RIGHT) [COUNT count:int]",
        reply "[bytes [bytes]]?",
        run lmpop,
    }
    /// Pops the head of the first non-empty list. Blocks while all are empty.
    "blpop" {
        since "2.0.0", cost "O(N) in the keys", flags [BLOCKING WRITE],
        args "key@RW.access.delete... timeout:double",
        reply "[bytes bytes]?",
        run blpop,
    }
    /// Pops the tail of the first non-empty list. Blocks while all are empty.
    "brpop" {
        since "2.0.0", cost "O(N) in the keys", flags [BLOCKING WRITE],
        args "key@RW.access.delete... timeout:double",
        reply "[bytes bytes]?",
        run brpop,
    }
    /// Like LMOVE, but blocks while the source is empty.
    "blmove" {
        since "6.2.0", cost "O(1)", flags [BLOCKING DENYOOM WRITE],
        args "source@RW.access.delete destination@RW.insert wherefrom=(LEFT | RIGHT) whereto=(LEFT | RIGHT) timeout:double",
        reply "bytes?",
        run blmove,
    }
    /// Like RPOPLPUSH, but blocks while the source is empty.
    "brpoplpush" {
        since "2.2.0", cost "O(1)", flags [BLOCKING DENYOOM WRITE],
        args "source@RW.access.delete destination@RW.insert timeout:double",
        reply "bytes?",
        run brpoplpush,
    }
    /// Like LMPOP, but blocks while all lists are empty.
    "blmpop" {
        since "7.0.0", cost "O(N+M) for N keys and M elements returned", flags [BLOCKING MOVABLEKEYS WRITE],
        args "timeout:double numkeys:int key@RW.access.delete... where=(LEFT | RIGHT) [COUNT count:int]",
        reply "[bytes [bytes]]?",
        run blmpop,
    }
}

/// Parses LEFT or RIGHT.
fn end(word: &[u8]) -> Result<End, Fault> {
    if word.eq_ignore_ascii_case(b"left") {
        Ok(End::Front)
    } else if word.eq_ignore_ascii_case(b"right") {
        Ok(End::Back)
    } else {
        Err(Fault::Syntax)
    }
}

/// Sends the event and signals a write to the key, without counting a change.
fn written(ctx: &mut Context, key: &[u8], event: &'static str) {
    let db = ctx.keys.db();
    ctx.keys.notify(key, Class::LIST, event);
    ctx.keys.space().changes.touch(db, key);
}

/// Resolves an index, which counts from the end if negative. Returns `None` if it is out of range.
fn index_in(list: &List, index: i64) -> Option<usize> {
    let index = if index < 0 { index + list.len() as i64 } else { index };
    usize::try_from(index).ok().filter(|&index| index < list.len())
}

/// Resolves an inclusive range to its first index and its length. Negative indexes count from the end.
fn span(length: usize, start: i64, stop: i64) -> (usize, usize) {
    let length = length as i64;
    let from_front = |index: i64| if index < 0 { index + length } else { index };
    let (start, stop) = (from_front(start).max(0), from_front(stop).min(length - 1));
    if start > stop { (0, 0) } else { (start as usize, (stop - start + 1) as usize) }
}
