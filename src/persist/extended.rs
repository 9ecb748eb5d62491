//! Decides which values and logged commands need storage format 6: JSON documents, and the stream features that earlier
//! releases lack.
//!
//! Earlier releases would call a new type or command corrupt, and would ignore the error of a new option in the log.
//! They refuse an unknown format cleanly, so only the frames that lead to such data carry the new number. These lists
//! describe what those releases lack. They do not grow: later additions need a later format.

use crate::rdb::types;

/// Whether this build can produce such data.
const IS_POSSIBLE: bool = cfg!(any(feature = "streams", feature = "json"));

/// Whether a value of this RDB type needs format 6. The only module values are JSON documents.
pub(super) fn is_extended_type(kind: u8) -> bool {
    IS_POSSIBLE && matches!(kind, types::MODULE_2 | types::STREAM_LISTPACKS_4 | types::STREAM_LISTPACKS_5)
}

/// Whether an effect of `count` words needs format 6.
#[inline]
pub(super) fn is_extended_effect<'w>(count: usize, word: impl Fn(usize) -> &'w [u8]) -> bool {
    // Most effects are ruled out by their first letter.
    let first = word(0).first().map(u8::to_ascii_lowercase);
    IS_POSSIBLE && matches!(first, Some(b'j' | b'r' | b'x')) && is_listed(count, &word)
}

fn is_listed<'w>(count: usize, word: &dyn Fn(usize) -> &'w [u8]) -> bool {
    let is = |at: usize, names: &[&str]| {
        at < count && names.iter().any(|name| word(at).eq_ignore_ascii_case(name.as_bytes()))
    };
    if is(0, &["restore", "restore-asking"]) {
        return count > 3 && word(3).first().is_some_and(|&kind| is_extended_type(kind));
    }
    if is(0, &["xadd", "xtrim"]) {
        // Their effects put these options first.
        return is(2, &["acked", "delref", "idmp", "idmpauto"]);
    }
    is(0, &["xnack", "xcfgset", "xidmprecord"])
        || word(0).get(..5).is_some_and(|start| start.eq_ignore_ascii_case(b"json."))
}
